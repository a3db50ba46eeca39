//! Compacts a long log before the node starts.
//!
//! A driver with checkpoints lets the WAL grow as long as the snapshot, and recovery holds all of it in
//! memory. A running node must keep that log and its snapshot until the next snapshot is complete. A node
//! that has not started can free both first.

use alloc::vec::Vec;

use bytes::Bytes;

use crate::{
    entry::Entries,
    id::Index,
    membership::members::{Members, has_membership_prefix},
    snapshot::Snapshot,
    state::RaftNode,
};

impl RaftNode {
    /// If both the snapshot and the committed entries after it exceed `log_bytes_max`, moves them into
    /// `replay`, which returns the chunks of the resulting state. The entries then count as delivered.
    ///
    /// Nothing is written: as after any compaction, the WAL stays valid until the next checkpoint.
    ///
    /// # Errors
    /// That of `replay`. The node has then lost its snapshot, and must be dropped without a checkpoint.
    #[doc(hidden)]
    pub fn compact_before_start<E>(
        &mut self,
        replay: impl FnOnce(Snapshot, Vec<Entries>) -> Result<Vec<Bytes>, E>,
    ) -> Result<(), E> {
        if !self.has_long_replay() {
            return Ok(());
        }
        let Some(last) = self.log.id_at(self.committed) else { return Ok(()) };
        let Some(old) = self.snapshots.take_latest() else { return Ok(()) };

        let batches = self.committed_batches_after(old.last.index);
        let removable = self.removable_upto(&Snapshot { last, ..old.clone() });
        self.log.compact(removable);

        let mut parts = replay(old, batches)?;
        if parts.last().is_some_and(|part| has_membership_prefix(part)) {
            // The application's last chunk must not be mistaken for a membership.
            parts.push(Bytes::new());
        }
        parts.extend(self.membership.as_of(last.index).map(Members::encode));

        self.delivered = last.index;
        self.snapshots.discard_incoming();
        self.shorten_log(Snapshot::from_raw(last, parts));
        Ok(())
    }

    fn has_long_replay(&self) -> bool {
        if self.started || self.delivered > Index::ZERO || !self.snapshots.expects_checkpoints() {
            return false;
        }

        let Some(snapshot) = self.snapshots.latest() else { return false };
        let replay_bytes = self.log.bytes_after(snapshot.last.index) - self.log.bytes_after(self.committed);
        replay_bytes.min(snapshot.bytes()) > self.config.log_bytes_max
    }

    fn committed_batches_after(&self, mut index: Index) -> Vec<Entries> {
        let mut batches = Vec::new();
        while index < self.committed {
            let entries = Entries(self.log.slice(index.next(), self.committed));
            index = index.plus(entries.count());
            batches.push(entries);
        }
        batches
    }
}
