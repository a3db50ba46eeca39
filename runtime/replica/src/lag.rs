//! Distinguishes a follower that has missed entries from one whose entries are on their way. Under load, the
//! leader's commit index often arrives before them.

use core::time::Duration;

use quorate_machine::Time;
use quorate_raft::Index;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Lag {
    /// The highest commit index that the log has lacked.
    leader_committed: Index,
    /// The node is catching up until it has applied this index.
    missed: Index,
    /// A commit index that the log lacks or has lacked, and since when.
    awaited: Index,
    awaited_since: Time,
    leader_changed_at: Time,
}

impl Lag {
    /// For a node that starts, and must replay its log up to `committed`.
    pub(crate) const fn new(now: Time, committed: Index) -> Self {
        Self {
            leader_committed: committed,
            missed: committed,
            awaited: Index::ZERO,
            awaited_since: now,
            leader_changed_at: now,
        }
    }

    pub(crate) const fn on_leader_change(&mut self, now: Time) {
        self.leader_changed_at = now;
    }

    /// The log has the committed entries up to `own`, and lacks those up to `leaders`. They count as missed
    /// if the node has only just found its leader, or has waited an election timeout for one of them.
    pub(crate) fn on_gap(&mut self, now: Time, own: Index, leaders: Index, election_timeout: Duration) {
        self.leader_committed = self.leader_committed.max(leaders);
        let has_waited = now.since(self.awaited_since) >= election_timeout && own < self.awaited;
        if has_waited || now.since(self.leader_changed_at) < election_timeout {
            self.missed = self.leader_committed;
        }

        if own >= self.awaited {
            self.awaited = leaders;
            self.awaited_since = now;
        }
    }

    pub(crate) const fn leader_committed(&self) -> Index {
        self.leader_committed
    }

    pub(crate) fn is_catching_up(&self, applied: Index) -> bool {
        applied < self.missed
    }
}
