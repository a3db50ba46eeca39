//! Rules for replicas: how many there are, and which failure domains they may share.

use alloc::{sync::Arc, vec::Vec};

/// A placement rule: the replication factor, and which failure domains the replicas of a key may share.
///
/// Levels are those of [`Node::within`](crate::Node::within), where 0 is the widest. A domain is identified
/// by its whole path: two racks with the same name in different zones are different domains.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Rule {
    pub(crate) copies: u16,
    /// The widest level first.
    pub(crate) limits: Vec<(usize, Limit)>,
    pub(crate) positional: bool,
}

/// How replicas may share the domains of a level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Limit {
    /// Divide the replicas as evenly as possible. If there are fewer domains than replicas, some share a
    /// domain.
    Even,
    /// At most one replica per domain. If there are fewer domains than replicas, some replicas are not
    /// placed.
    Strict,
}

impl Rule {
    /// A rule with this replication factor, which only requires distinct nodes.
    #[doc(alias = "replication_factor")]
    pub const fn copies(copies: u16) -> Self {
        Self { copies, limits: Vec::new(), positional: false }
    }

    /// Spreads the replicas evenly over the domains of a level.
    #[must_use]
    pub fn even(self, level: usize) -> Self {
        self.limit(level, Limit::Even)
    }

    /// Allows at most one replica in each domain of a level.
    #[must_use]
    pub fn strict(self, level: usize) -> Self {
        self.limit(level, Limit::Strict)
    }

    fn limit(mut self, level: usize, limit: Limit) -> Self {
        let place = self.limits.partition_point(|(other, _)| *other <= level);
        self.limits.insert(place, (level, limit));
        self
    }

    /// Keeps each replica in its position while other nodes are down. Replacements fill the gaps from the
    /// left, and a position without a node stays empty. Use this for erasure coding, where each node stores a
    /// different fragment. By default, later replicas move up, which suits primary-backup replication. (Both
    /// are modes of CRUSH, Weil et al. 2006, section 3.2.2.)
    ///
    /// **Store each fragment with its number**, and do not infer that from the position. A replacement may
    /// get another position when a second node goes down or returns. Adding or removing a node shifts the
    /// later positions, but a [`Plan`](crate::Plan) moves only the fragment of the node that loses the key.
    #[must_use]
    pub const fn positional(mut self) -> Self {
        self.positional = true;
        self
    }

    /// The replication factor.
    pub const fn count(&self) -> u16 {
        self.copies
    }

    /// Checks what does not depend on the nodes.
    pub(crate) fn check(&self) -> Result<(), RuleError> {
        if self.copies == 0 {
            return Err(RuleError::NoCopies);
        }

        for (&(level, _), &(next, _)) in self.limits.iter().zip(self.limits.iter().skip(1)) {
            if level == next {
                return Err(RuleError::LevelTwice { level });
            }
        }
        Ok(())
    }
}

/// The rule cannot be applied to this table.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RuleError {
    /// The rule asks for 0 replicas.
    #[error("the replication factor must be at least 1")]
    NoCopies,
    /// The rule names a level twice.
    #[error("the rule names level {level} twice")]
    LevelTwice {
        /// The level.
        level: usize,
    },
    /// A node has no domain at a level that the rule names.
    #[error("the node {node:?} has no failure domain at level {level}")]
    NoSuchLevel {
        /// The name of the node.
        node: Arc<str>,
        /// The level.
        level: usize,
    },
    /// The rule asks for more replicas than a slot has.
    #[error("the rule asks for {copies} replicas, but a slot has only {max}; raise `SlotSpec::copies`")]
    TooManyCopies {
        /// The replication factor of the rule.
        copies: u16,
        /// The replication factor of the table.
        max: u32,
    },
    /// The replicas of a slot can share a failure domain at a level that the rule names.
    #[error(
        "the replicas of a slot can share a failure domain at level {level}; set `SlotSpec::apart` to that level"
    )]
    NotSeparated {
        /// The widest level of the rule.
        level: usize,
    },
    /// The rule is even, but all slots lack replicas: the table has too few failure domains, or is not rebalanced yet.
    #[error(
        "the rule asks for {copies} replicas, but no slot has more than {placed}, and each can have only one per failure \
         domain; add domains and rebalance the table, or accept fewer replicas with `strict({level})` instead of \
         `even({level})`"
    )]
    #[non_exhaustive]
    MissingReplicas {
        /// The widest level of the rule.
        level: usize,
        /// The replication factor of the rule.
        copies: u16,
        /// The most replicas that a slot has.
        placed: usize,
    },
}
