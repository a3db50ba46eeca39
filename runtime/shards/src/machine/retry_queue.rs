//! Queues the transactions of one node that had a conflict by key, oldest first. If hundreds retried
//! concurrently, they would mostly abort each other.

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

    pub(super) fn must_wait(&self, number: u64, call: &Call) -> bool {
        keys(call).any(|key| self.first(key).is_some_and(|first| first < number))
    }

    /// Returns the calls that may be next.
    pub(super) fn leave(&mut self, number: u64, call: &Call) -> Vec<u64> {
        keys(call).filter_map(|key| self.0.remove(&(key.clone(), number)).then(|| self.first(key))?).collect()
    }

    fn first(&self, key: &SmallBytes) -> Option<u64> {
        self.0.range((key.clone(), 0)..=(key.clone(), u64::MAX)).next().map(|(_, number)| *number)
    }
}

/// Empty for reads and single writes, which take no locks.
fn keys(call: &Call) -> impl Iterator<Item = &SmallBytes> {
    let changes = if let Call::Write(changes) = call { &changes[..] } else { &[] };
    changes.iter().filter(move |_| changes.len() > 1).map(|change| &change.key)
}
