//! The operator of both saga simulations, who does the work of stuck calls by hand and settles them.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::Tag;
use quorate_sim::Plan;
use quorate_txn::saga::Key;

pub(super) const SETTLED: &str = "a call was settled";

/// The services fail at random even after the faults have ended. Without an operator, an unlucky call would outlast
/// the run.
const ATTEMPTS_MAX: u32 = 7;

/// It survives the crashes of its node.
#[derive(Clone, Debug, Default)]
pub(super) struct Operator {
    /// Whether it settles a stuck call at its next attempt, or only after [`ATTEMPTS_MAX`].
    is_prompt: bool,
    stuck: BTreeSet<Key>,
    unconfirmed: BTreeMap<Tag, Key>,
    settled: BTreeSet<Key>,
}

impl Operator {
    pub(super) fn new(plan: &Plan) -> Self {
        Self { is_prompt: plan.seed % 8 == 4, ..Self::default() }
    }

    pub(super) fn on_stuck(&mut self, key: Key) {
        self.stuck.insert(key);
    }

    /// Whether the operator handles this attempt instead of its service.
    pub(super) fn takes_over(&self, key: Key, attempt: u32) -> bool {
        assert!(!self.settled.contains(&key), "{key} is called after its settlement was confirmed");
        self.stuck.contains(&key) && (self.is_prompt || attempt > ATTEMPTS_MAX)
    }

    /// After a restart, the node may reject the command. The service then gets the next attempt.
    pub(super) fn on_submitted(&mut self, tag: Tag, key: Key) {
        self.stuck.remove(&key);
        self.unconfirmed.insert(tag, key);
    }

    pub(super) fn on_noted(&mut self, tag: Tag) {
        if let Some(key) = self.unconfirmed.remove(&tag) {
            self.settled.insert(key);
        }
    }

    pub(super) fn has_settled(&self) -> bool {
        !self.settled.is_empty()
    }
}
