//! Combines the writes of concurrent clients into shared log entries. Replicating and storing an entry costs
//! more than applying a small write.

use tokio::sync::oneshot;

use super::desk::Outcome;
use crate::{core::Core, operation::Operation};

/// An entry is applied in one step, so combined ones stay small. They also cannot add more expiring keys
/// than the 1,000 that an entry removes.
const COMBINED_BYTES_MAX: usize = 32 << 10;
/// The most that is deferred to the end of a turn, where the host's time budget for a turn does not apply.
pub(super) const DEFERRED_BYTES_MAX: usize = 256 << 10;

/// The operations of one log entry, and the clients that wait for them.
#[derive(Debug)]
pub(super) struct Writes {
    pub(super) operations: Vec<Operation>,
    pub(super) callers: Callers,
    bytes: usize,
}

/// The clients that wait for the outcome of one command, in the order of their operations.
#[derive(Debug)]
pub(super) struct Callers {
    /// Each with its number of replies.
    earlier: Vec<(oneshot::Sender<Outcome>, usize)>,
    /// Gets the remaining replies.
    last: oneshot::Sender<Outcome>,
}

/// Combines consecutive writes. The operations of one client always stay together.
pub(super) fn combine(
    writes: impl Iterator<Item = (Vec<Operation>, oneshot::Sender<Outcome>)>,
    core: &Core,
) -> Vec<Writes> {
    // On a full disk, the core rejects a whole entry if one of its operations needs space.
    let bytes_max = if core.is_disk_full() { 0 } else { core.combined_bytes_max().min(COMBINED_BYTES_MAX) };
    let (mut entries, mut last_replies) = (Vec::<Writes>::new(), 0);
    for (mut operations, caller) in writes {
        let (bytes, replies) = (bytes_bound(&operations), operations.len());
        match entries.last_mut().filter(|entry| entry.bytes + bytes <= bytes_max) {
            Some(entry) => {
                let previous = core::mem::replace(&mut entry.callers.last, caller);
                entry.callers.earlier.push((previous, last_replies));
                entry.operations.append(&mut operations);
                entry.bytes += bytes;
            }
            None => entries.push(Writes { operations, callers: Callers::one(caller), bytes }),
        }
        last_replies = replies;
    }
    entries
}

pub(super) fn bytes_bound(operations: &[Operation]) -> usize {
    operations.iter().map(Operation::bytes_bound).sum()
}

impl Callers {
    pub(super) const fn one(caller: oneshot::Sender<Outcome>) -> Self {
        Self { earlier: Vec::new(), last: caller }
    }

    /// Sends each client its replies, or all of them the failure. Ignores clients that have gone.
    pub(super) fn respond(self, outcome: Outcome) {
        let mut outcome = outcome.map(Vec::into_iter);
        for (caller, count) in self.earlier {
            let own = outcome.as_mut().map(|replies| replies.take(count).collect());
            let _ = caller.send(own.map_err(|failure| *failure));
        }
        let _ = self.last.send(outcome.map(Iterator::collect));
    }
}
