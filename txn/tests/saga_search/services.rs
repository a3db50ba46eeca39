//! The services that the steps call. They act once for each key, and never after its compensation.

use std::collections::BTreeMap;

use quorate_machine::Rng;
use quorate_txn::saga::executor::Key;

use super::{design::Kind, one_in};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    Done,
    Failed,
    Unknown,
    Pending,
}

/// What has become of an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Applied,
    Refused,
    /// It was compensated, perhaps before it arrived.
    Undone,
}

/// A fault of one service that lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outage {
    Hangs,
    Errors,
    /// It acts, but each call ends in an error.
    ErrorsAfterActing,
    /// Each call is pending, and never gets a result.
    NeverDecides,
    CompensationsFail,
}

#[derive(Debug, Default)]
pub(super) struct Services {
    /// By the key of the action.
    fates: BTreeMap<Key, Fate>,
    /// By the name of the step.
    pub(super) outages: BTreeMap<&'static str, Outage>,
    /// One in this many calls has a fault of its own. `None` once those faults have ended.
    pub(super) fault_odds: Option<u64>,
    /// Whether most undecided actions are pending.
    pub(super) has_approvals: bool,
}

impl Services {
    pub(super) fn fate(&self, key: Key) -> Option<Fate> {
        self.fates.get(&Key { undo: false, ..key }).copied()
    }

    /// Handles a request. `None` if it gets no response.
    pub(super) fn call(&mut self, key: Key, step: &str, kind: Kind, rng: &mut Rng) -> Option<Answer> {
        match self.outages.get(step) {
            Some(Outage::Hangs) => return None,
            Some(Outage::Errors) => return Some(Answer::Unknown),
            Some(Outage::NeverDecides) => return Some(Answer::Pending),
            Some(Outage::CompensationsFail) if key.undo => return Some(Answer::Failed),
            Some(Outage::ErrorsAfterActing) => {
                self.perform(key);
                return Some(Answer::Unknown);
            }
            Some(Outage::CompensationsFail) | None => {}
        }

        if self.has_approvals && !key.undo && self.fate(key).is_none() && !one_in(rng, 3) {
            return Some(Answer::Pending);
        }

        let has_fault = self.fault_odds.is_some_and(|odds| one_in(rng, odds));
        Some(if has_fault { self.call_with_fault(key, kind, rng) } else { self.perform(key) })
    }

    fn call_with_fault(&mut self, key: Key, kind: Kind, rng: &mut Rng) -> Answer {
        let is_retried_after_failure = key.undo || kind == Kind::Surely;
        match rng.below(7) {
            0 => Answer::Unknown,
            1 => {
                self.perform(key);
                Answer::Unknown
            }
            2..5 => Answer::Pending,
            _ if is_retried_after_failure => Answer::Failed,
            _ => self.refuse(key),
        }
    }

    /// Does the work of a call, unless its action can no longer take effect.
    pub(super) fn perform(&mut self, key: Key) -> Answer {
        if key.undo {
            self.fates.insert(Key { undo: false, ..key }, Fate::Undone);
            return Answer::Done;
        }
        self.decide(key, Fate::Applied)
    }

    /// Rejects an action permanently, unless it has taken effect.
    pub(super) fn refuse(&mut self, key: Key) -> Answer {
        self.decide(key, Fate::Refused)
    }

    fn decide(&mut self, key: Key, fate: Fate) -> Answer {
        match self.fates.entry(key).or_insert(fate) {
            Fate::Applied => Answer::Done,
            Fate::Refused | Fate::Undone => Answer::Failed,
        }
    }
}
