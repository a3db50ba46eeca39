//! The hidden methods for our crates that embed a [`RaftNode`]: `quorate-replica` and the lessons of `quorate-play`.
//! They are not part of the public API.
//!
//! Two more are beside their rules, because this crate needs them too: `missing_upto` in `replication/follower.rs`,
//! and `knows_own_removal` in `membership/removal.rs`. Those of the cluster version are in `membership/cluster_version.rs`.

mod replay;

use quorate_machine::Tag;

use crate::{id::Index, state::RaftNode};

impl RaftNode {
    /// Sets whether this leader rejects forwarded proposals as busy, except for membership changes.
    #[doc(hidden)]
    pub fn reject_forwarded(&mut self, rejects: bool) {
        if let Some(leading) = self.leading_mut() {
            leading.rejects_forwarded = rejects;
        }
    }

    /// Keeps the initial membership out of the log until a change, for an application that cannot remove a voter. With the
    /// id zero, it is only this node's configured list, so a recorded typo would be permanent.
    #[doc(hidden)]
    pub const fn leave_members_unrecorded(&mut self) {
        self.membership.is_unrecorded = true;
    }

    /// Whether the record of this start is on disk.
    #[doc(hidden)]
    pub const fn is_start_durable(&self) -> bool {
        self.disk.is_incarnation_durable
    }

    /// The number of the request that a read would join now.
    #[doc(hidden)]
    pub const fn next_read_sequence(&self) -> u64 {
        self.reads.next_sequence()
    }

    /// Whether this read of the request `sequence` has its read index, and waits for the entries up to there.
    #[doc(hidden)]
    pub fn has_read_index(&self, sequence: u64, tag: Tag) -> bool {
        self.reads.has_read_index(sequence, tag)
    }

    /// The size of the entries after `index`.
    #[doc(hidden)]
    pub fn log_bytes_after(&self, index: Index) -> usize {
        self.log.bytes_after(index)
    }

    /// Removes the trailing entries up to `upto` that a compaction has kept.
    #[doc(hidden)]
    pub fn trim_log(&mut self, upto: Index) {
        let upto = upto.min(self.status().snapshot.index).min(self.delivered);
        if upto > self.log.base().index {
            self.log.compact(upto);
            self.measure_log();
        }
    }

    /// Replaces the random election timeout with this one, and restarts the timer.
    #[cfg(feature = "_lessons")]
    #[doc(hidden)]
    pub fn fix_election_timeout(&mut self, now: quorate_machine::Time, timeout: core::time::Duration) {
        self.election_timer.fix(timeout);
        self.election_timer.restart_randomized(now);
    }
}
