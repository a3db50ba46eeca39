//! After a conflict, the transactions of a node retry one at a time for each key, oldest first. If hundreds
//! retried concurrently, they would mostly abort each other.

use std::collections::BTreeSet;

use super::command::Call;
use crate::small_bytes::SmallBytes;

/// The keys of the queued transactions, each with the number of its call.
#[derive(Clone, Default, Hash)]
pub(super) struct RetryQueue(BTreeSet<(SmallBytes, u64)>);

impl RetryQueue {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn join(&mut self, number: u64, call: &Call) {
        self.0.extend(keys(call).map(|key| (key.clone(), number)));
    }

    /// Whether an older call is queued for one of this call's keys.
    pub(super) fn must_wait(&self, number: u64, call: &Call) -> bool {
        keys(call).any(|key| self.first(key).is_some_and(|first| first < number))
    }

    /// Removes a call from the queue, and returns the calls that may be next.
    pub(super) fn leave(&mut self, number: u64, call: &Call) -> Vec<u64> {
        let mut successors = Vec::new();
        for key in keys(call) {
            if self.0.remove(&(key.clone(), number)) {
                successors.extend(self.first(key));
            }
        }
        successors
    }

    /// The oldest call that is queued for a key.
    fn first(&self, key: &SmallBytes) -> Option<u64> {
        self.0.range((key.clone(), 0)..=(key.clone(), u64::MAX)).next().map(|(_, number)| *number)
    }
}

/// The keys that a call may lock. Reads and single writes take no locks.
fn keys(call: &Call) -> impl Iterator<Item = &SmallBytes> {
    let changes = match call {
        Call::Write(changes) if changes.len() > 1 => &changes[..],
        Call::Write(_) | Call::Read { .. } | Call::Edit(_) | Call::Refresh | Call::Export(..) => &[],
    };
    changes.iter().map(|change| &change.key)
}
