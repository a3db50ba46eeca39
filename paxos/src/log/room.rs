//! What a node holds in memory at most, and what it says when that is not enough.

use super::{
    catch_up::Partial,
    config::Config,
    entry::Entry,
    event::Refusal,
    id::Index,
    record::Record,
    state::{Log, State},
};
use crate::shared::retention::compaction_bytes;

impl Log {
    /// Whether the log is full, and this node has refused a proposal or ignored entries for that reason. Only a snapshot makes room: pass the
    /// application's state to [`Command::Compact`](super::Command::Compact) once it has applied everything that was delivered.
    pub fn needs_snapshot(&self) -> bool {
        // One snapshot should include all. So a leader waits until its whole log is delivered, and others until a replay has ended.
        let leads = matches!(self.state, State::Leader(_));
        let waits =
            self.delivered < if leads { self.slots.last_index() } else { self.committed.min(self.disk.log) };
        self.refused_bytes > 0
            && self.log_bytes().saturating_add(self.refused_bytes) > self.config.log_bytes_max
            && !waits
    }

    /// Whether to pass the application's state to [`Command::Compact`](super::Command::Compact) now. Ask after you have applied what was delivered.
    ///
    /// A snapshot costs as much as the state is large. So this waits for as much delivered log as the latest snapshot has, for 64 MiB at least, and for half of
    /// `log_bytes_max` at most. Nodes with other ids wait a little shorter, so that not all write their snapshots at the same time.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use quorate_paxos::{Lab, NodeId, Voters, log::{Command, Config, Log}};
    /// # let (id, mut lab) = (NodeId(1), Lab::<Log>::new());
    /// lab.start(id, Config { log_bytes_max: 1000, ..Config::new(id, Voters::majority([id])?) })?;
    /// lab.submit(id, Command::Propose(vec![0; 600].into()));
    /// lab.run(Duration::from_secs(1));
    ///
    /// let log = lab.node(id).unwrap();
    /// assert!(log.should_compact());
    /// lab.submit(id, Command::Compact { upto: log.status().delivered, parts: vec!["the state".into()] });
    /// lab.run(Duration::from_secs(1));
    /// assert!(!lab.node(id).unwrap().should_compact());
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn should_compact(&self) -> bool {
        let last = self.snapshot.as_ref().map_or(Index::ZERO, |snapshot| snapshot.last.index);
        let enough = compaction_bytes(self.config.id, self.snapshot_bytes, self.config.log_bytes_max);
        let is_long = self.delivered_bytes.min(self.log_bytes()) > enough;
        last < self.delivered && (is_long || self.needs_snapshot())
    }

    /// Whether this node needs a snapshot that is larger than `snapshot_parts_max` × `snapshot_part_bytes_max` allow. The refusal has the size so
    /// far and the limit. The node gets no further entries until it is restarted with higher limits.
    pub fn refuses_snapshot(&self) -> Option<Refusal> {
        let max = self.config.snapshot_bytes_max();
        let bytes = self.partial.as_ref().map_or(0, Partial::bytes);
        (bytes > max).then_some(Refusal::TooLarge { bytes, max })
    }

    #[inline]
    pub(crate) fn has_room_for(&mut self, bytes: usize) -> Result<(), Refusal> {
        let held = self.log_bytes() + self.proposals.queued_bytes;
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
        self.slots.bytes().saturating_sub(self.kept_bytes)
    }

    /// There is a new snapshot, up to `last`, and the log is compacted.
    pub(crate) fn measure_log(&mut self, last: Index) {
        let later: usize = self.slots.entries_from(last.next()).map(Entry::bytes_bound).sum();
        self.kept_bytes = self.slots.bytes() - later;
        let delivered = usize::try_from(self.delivered.distance_from(last)).unwrap_or(usize::MAX);
        self.delivered_bytes =
            self.slots.entries_from(last.next()).take(delivered).map(Entry::bytes_bound).sum();
        self.refused_bytes = 0;
    }
}

impl Config {
    /// How much of another node's snapshot a node holds at most, with what each part takes beside its content. One part more may exceed it.
    pub(crate) const fn snapshot_bytes_max(&self) -> usize {
        let part = self.snapshot_part_bytes_max.saturating_add(Record::OVERHEAD_BYTES);
        part.saturating_mul(self.snapshot_parts_max as usize)
    }
}
