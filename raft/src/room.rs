//! What a node holds in memory at most, and what it says when that is not enough.

use bytes::Bytes;

use crate::{
    config::Config,
    event::Refusal,
    id::Index,
    record::Record,
    shared::retention,
    state::{Raft, State},
};

impl Raft {
    /// Whether the log is full, and this node has refused a proposal or ignored entries for that reason. Only a snapshot makes room: pass the
    /// application's state to [`Command::Compact`](crate::Command::Compact) once it has applied everything that was delivered.
    pub fn needs_snapshot(&self) -> bool {
        // A leader waits until all of its log is delivered, so that one snapshot can include all.
        let waits = matches!(self.state, State::Leader(_)) && self.delivered < self.log.last_index();
        self.refused_bytes > 0
            && self.log_bytes().saturating_add(self.refused_bytes) > self.config.log_bytes_max
            && !waits
    }

    /// Whether to pass the application's state to [`Command::Compact`](crate::Command::Compact) now. Ask after you have applied what was delivered.
    ///
    /// A snapshot costs as much as the state is large. So this waits for as much delivered log as the latest snapshot has, for 64 MiB at least, and for half of
    /// `log_bytes_max` at most. Nodes with other ids wait a little shorter, so that not all write their snapshots at the same time.
    pub fn should_compact(&self) -> bool {
        let (last, bytes) = self.snapshot.as_ref().map_or((Index::ZERO, 0), |it| (it.last.index, it.bytes()));
        let enough = retention::compaction_bytes(self.config.id, bytes, self.config.log_bytes_max);
        // During a replay, one snapshot near its end does what many on the way would do.
        let replays = self.delivered < self.committed.min(self.disk.log);
        let rest = self.log_bytes().saturating_sub(self.delivered_bytes);
        let is_long = self.delivered_bytes > enough && !(replays && rest > enough);
        self.compaction.is_none() && last < self.delivered && (is_long || (self.needs_snapshot() && !replays))
    }

    /// Whether this node needs the snapshot of its leader, and that is larger than `snapshot_parts_max` × `snapshot_part_bytes_max` allow.
    /// The refusal has the size so far and the limit. The node gets no further entries until it is restarted with higher limits.
    pub fn refuses_snapshot(&self) -> Option<Refusal> {
        let (bytes, max) = (self.received_bytes, self.config.snapshot_bytes_max());
        (bytes > max && self.leader.is_some()).then_some(Refusal::TooLarge { bytes, max })
    }

    #[inline]
    pub(crate) fn has_room_for(&mut self, bytes: usize) -> Result<(), Refusal> {
        let held = self.log_bytes().saturating_sub(self.recovered_bytes) + self.proposals.queued_bytes;
        if held.saturating_add(bytes) > self.config.log_bytes_max {
            return Err(self.refuse(bytes));
        }
        if self.outstanding() >= self.config.outstanding_max { Err(Refusal::Busy) } else { Ok(()) }
    }

    #[cold]
    fn refuse(&mut self, bytes: usize) -> Refusal {
        let max = self.config.log_bytes_max;
        if bytes > max {
            return Refusal::TooLarge { bytes, max }; // an empty log has no room for it either
        }
        self.refused_bytes = self.refused_bytes.max(bytes);
        Refusal::Busy
    }

    /// The size of the log without what the snapshot includes. No new snapshot can remove that, so it must not be in the way.
    #[inline]
    pub(crate) const fn log_bytes(&self) -> usize {
        self.log.bytes().saturating_sub(self.kept_bytes)
    }

    /// There is a new snapshot, up to `last`, and the log is compacted.
    pub(crate) fn measure_log(&mut self, last: Index) {
        self.kept_bytes = self.log.bytes_upto(last);
        self.delivered_bytes = self.log.bytes_upto(self.delivered).saturating_sub(self.kept_bytes);
        (self.recovered_bytes, self.refused_bytes) = (0, 0);
    }
}

/// What a part of a snapshot takes in memory, at most.
pub(crate) fn part_bytes(part: &Bytes) -> usize {
    Record::OVERHEAD_BYTES + part.len()
}

impl Config {
    /// How much of a leader's snapshot a node holds at most, with what each part takes beside its content. One part more may exceed it.
    pub(crate) const fn snapshot_bytes_max(&self) -> usize {
        let part = self.snapshot_part_bytes_max.saturating_add(Record::OVERHEAD_BYTES);
        part.saturating_mul(self.snapshot_parts_max as usize)
    }
}
