//! Combines the writes of concurrent clients into shared log entries. Replicating and storing an entry costs
//! more than applying a small write.

use std::time::Duration;

use quorate_machine::Time;
use quorate_raft::{Index, Role};
use tokio::sync::oneshot;

use super::desk::Outcome;
use crate::{core::Core, operation::Operation};

/// An entry is applied in one step, so combined ones stay small. They also cannot add more expiring keys
/// than the 1,000 that an entry removes.
const COMBINED_BYTES_MAX: usize = 32 << 10;
/// The most that is deferred to the end of a turn, where the host's time budget for a turn does not apply.
pub(super) const DEFERRED_BYTES_MAX: usize = 256 << 10;
/// After this time, the next turn submits the deferred writes even if the leader is still syncing.
const SYNC_WAIT_MAX: Duration = Duration::from_millis(5);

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
    /// All clients but the last, each with its number of replies.
    earlier: Vec<(oneshot::Sender<Outcome>, usize)>,
    /// The last client, which gets the remaining replies.
    last: oneshot::Sender<Outcome>,
}

/// When deferred writes were submitted, and where the log ended then.
#[derive(Debug)]
pub(super) struct Submission {
    pub(super) at: Time,
    pub(super) upto: Index,
}

impl Submission {
    /// Whether to collect more writes. While the leader syncs these entries, the next one could not be
    /// written anyway, and would only cost its own messages. A commit also ends the wait, so that a leader
    /// with a slow disk keeps the pace of its followers. So does any later entry, such as a follower's: its
    /// sync begins without a pause, and the deferred writes would miss it.
    pub(super) fn delays_next(&self, now: Time, core: &Core) -> bool {
        let raft = core.raft().status();
        let is_syncing = raft.last.index == self.upto && raft.durable.max(raft.committed) < self.upto;
        raft.role == Role::Leader && is_syncing && now.since(self.at) < SYNC_WAIT_MAX
    }
}

/// Combines consecutive writes. The operations of one client always stay together.
pub(super) fn combine(
    writes: impl Iterator<Item = (Vec<Operation>, oneshot::Sender<Outcome>)>,
    core: &Core,
) -> Vec<Writes> {
    // On a full disk, the core rejects a whole entry if one of its operations needs space.
    let bytes_max = if core.is_disk_full() { 0 } else { core.combined_bytes_max().min(COMBINED_BYTES_MAX) };
    let mut entries = Vec::<Writes>::new();
    let mut last_replies = 0;
    for (mut operations, caller) in writes {
        let bytes = bytes_bound(&operations);
        let replies = operations.len();
        match entries.last_mut() {
            Some(entry) if entry.bytes + bytes <= bytes_max => {
                let previous = core::mem::replace(&mut entry.callers.last, caller);
                entry.callers.earlier.push((previous, last_replies));
                entry.operations.append(&mut operations);
                entry.bytes += bytes;
            }
            _ => entries.push(Writes { operations, callers: Callers::one(caller), bytes }),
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

#[cfg(test)]
mod tests {
    use quorate_machine::{Lab, NodeId};
    use quorate_quorum::Voters;

    use super::*;
    use crate::core::{Command, Config};

    /// Submits a write on each of the `writers`, while the nodes in `slow` have slow disks. Returns which
    /// nodes then delay their next writes. Node 0 is the leader, and the [`Submission`] is the first write.
    fn waiting(writers: &[usize], slow: &[usize], since_submission: Duration) -> [bool; 3] {
        let mut lab = Lab::<Core>::new();
        let mut ids = [1, 2, 3].map(NodeId);
        for id in ids {
            let raft = quorate_raft::Config::new(id, Voters::majority(ids).unwrap());
            lab.start(id, Config::new(raft)).unwrap();
        }
        lab.submit(ids[0], Command::NewCluster);
        lab.run(Duration::from_secs(5));

        ids.sort_by_key(|id| lab.node(*id).unwrap().raft().status().role != Role::Leader);
        for node in slow {
            lab.delay_disk(ids[*node], Duration::from_secs(1));
        }

        let upto = lab.node(ids[0]).unwrap().raft().status().last.index.next();
        for writer in writers {
            let operations = vec![Operation::Increment { key: "key".into(), by: 1 }];
            lab.submit(ids[*writer], Command::Write { at_ms: 1, operations });
            lab.run(Duration::from_millis(40));
        }

        let submission = Submission { at: Time::ZERO, upto };
        let now = Time::ZERO + since_submission;
        ids.map(|id| submission.delays_next(now, lab.node(id).unwrap()))
    }

    #[test]
    fn only_a_leader_waits_and_only_for_an_entry_that_is_neither_synced_nor_committed() {
        assert_eq!(waiting(&[0], &[0, 1, 2], Duration::ZERO), [true, false, false]);
        assert_eq!(waiting(&[0], &[0, 1, 2], SYNC_WAIT_MAX), [false; 3]);
        assert_eq!(waiting(&[0], &[0], Duration::ZERO), [false; 3], "committed by the followers");
        assert_eq!(waiting(&[0], &[1, 2], Duration::ZERO), [false; 3], "synced by the leader");
    }

    /// The leader is always syncing while the clients of its followers keep writing.
    #[test]
    fn the_leaders_clients_do_not_wait_for_the_writes_of_a_follower() {
        assert_eq!(waiting(&[0, 1], &[0, 1, 2], Duration::ZERO), [false; 3]);
    }
}
