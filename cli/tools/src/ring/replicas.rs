//! The options for the replicas of a key.

use clap::Args;
use quorate_hashring::{Rule, RuleError};

use crate::problem::Problem;

/// The replication factor, and rules for failure domains.
#[derive(Debug, Args)]
pub(super) struct Replicas {
    /// Replication factor: the number of replicas of each key, on different nodes
    #[arg(long = "copies", value_name = "N", default_value_t = 1)]
    pub(super) count: u16,
    /// Spread replicas evenly over the failure domains of this level; 0 is the widest
    #[arg(long, value_name = "LEVEL")]
    even: Vec<usize>,
    /// Never place two replicas in the same failure domain of this level; 0 is the widest
    #[arg(long, value_name = "LEVEL")]
    strict: Vec<usize>,
}

impl Replicas {
    pub(super) fn rule(&self) -> Rule {
        let mut rule = Rule::copies(self.count);
        for level in &self.even {
            rule = rule.even(*level);
        }
        for level in &self.strict {
            rule = rule.strict(*level);
        }
        rule
    }

    /// The widest level at which each domain has at most one replica.
    pub(super) fn separation_level(&self) -> Option<u32> {
        self.strict.iter().min().and_then(|&level| u32::try_from(level).ok())
    }
}

/// Explains why a table rejects the rule, in terms of the options.
pub(super) fn rule_problem(error: RuleError) -> Problem {
    match error {
        RuleError::NotSeparated { level } => {
            let hint = format!(
                "omit --even to keep each key's owner; --strict {level} or --by ring spreads the replicas, but moves most keys"
            );
            Problem::new(format!("--even {level}: slots cannot spread their replicas evenly")).hint(hint)
        }
        other => Problem::new(other),
    }
}
