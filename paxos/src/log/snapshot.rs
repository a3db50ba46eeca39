//! Snapshots: the application takes them to compact the log, and a node that needs compacted entries fetches them.

use alloc::{sync::Arc, vec::Vec};
use core::fmt;

use bytes::Bytes;
use quorate_machine::{Aside, OutboxOf, Tag};

use super::{
    disk::Mark,
    epoch::Epoch,
    event::{Command, Refusal},
    id::{Index, LogId},
    record::Record,
    state::{Log, Slots},
};

/// The chunks of a snapshot that is being received.
pub(crate) type Assembly = crate::shared::snapshot::Assembly<Bytes, { Record::OVERHEAD_BYTES }>;

/// The application's state after the entry `last`, in parts. Cheap to clone.
#[derive(Clone, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Snapshot {
    /// The last entry that the state includes.
    pub last: LogId,
    /// The voters that decide the entry after that. Before the first membership change, a joining node has its contacts here.
    pub epoch: Epoch,
    parts: Arc<[Bytes]>,
}

impl Snapshot {
    /// A snapshot of the application's state after the entry `last`.
    pub fn new(last: LogId, epoch: Epoch, parts: Vec<Bytes>) -> Self {
        Self { last, epoch, parts: parts.into() }
    }

    /// The parts, in order.
    pub fn parts(&self) -> &[Bytes] {
        &self.parts
    }

    /// The total size of the parts, in bytes.
    pub fn bytes(&self) -> usize {
        self.parts.iter().map(Bytes::len).sum()
    }

    pub(crate) fn count(&self) -> u32 {
        u32::try_from(self.parts.len()).unwrap_or(u32::MAX)
    }

    fn record_parts(&self, record: &mut dyn FnMut(Record)) {
        for (part, bytes) in (0..).zip(self.parts()) {
            record(Record::Part { part, bytes: bytes.clone() });
        }
    }

    pub(crate) fn record(&self, base: LogId, keep: bool) -> Record {
        Record::Snapshot { last: self.last, epoch: self.epoch.clone(), parts: self.count(), base, keep }
    }
}

impl fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "snapshot {:?} of {} parts, {} B", self.last, self.parts.len(), self.bytes())
    }
}

impl Log {
    /// Takes the application's state as of `upto` as the new snapshot, and removes the log up to there, except for what others may
    /// still need.
    pub(crate) fn compact(
        &mut self,
        tag: Tag,
        upto: Index,
        parts: Vec<Bytes>,
        out: &mut OutboxOf<Self>,
    ) -> Result<(), (Command, Refusal)> {
        let last = match self.check_snapshot(upto, &parts) {
            Ok(last) => last,
            Err(refusal) => return Err((Command::Compact { upto, parts }, refusal)),
        };
        self.trim_log(upto, parts.iter().map(Bytes::len).sum());
        self.epochs.compact(upto);
        let snapshot = Snapshot::new(last, self.epochs.at(upto).clone(), parts);
        let mark = Mark::Compacted { tag: Aside::new(tag), last };
        self.replace_snapshot(snapshot, true, mark, out);
        Ok(())
    }

    fn check_snapshot(&self, upto: Index, parts: &[Bytes]) -> Result<LogId, Refusal> {
        let out_of_range = Refusal::OutOfRange { upto, delivered: self.delivered };
        let before = self.snapshot.as_ref().map_or(Index::ZERO, |snapshot| snapshot.last.index);
        if upto <= before || upto > self.delivered || parts.is_empty() {
            return Err(out_of_range);
        }
        let max = self.config.snapshot_part_bytes_max;
        if let Some(bytes) = parts.iter().map(Bytes::len).find(|bytes| *bytes > max) {
            return Err(Refusal::TooLarge { bytes, max });
        }
        self.slots.id_at(upto).ok_or(out_of_range)
    }

    fn replace_snapshot(&mut self, snapshot: Snapshot, keep: bool, mark: Mark, out: &mut OutboxOf<Self>) {
        snapshot.record_parts(&mut |record| out.note(record));
        self.disk.note_commit(snapshot.last.index);
        self.persist(snapshot.record(self.slots.base(), keep), mark, out);
        self.serving.prune(self.slots.base().index);
        self.snapshot = Some(snapshot);
        self.measure_log();
    }

    /// Installs a snapshot fetched from another node. If the log holds the snapshot's last entry, the entries after it stay:
    /// they may be part of a vote that counts. The application receives the snapshot once it is on disk.
    pub(crate) fn install(&mut self, snapshot: Snapshot, out: &mut OutboxOf<Self>) {
        let last = snapshot.last;
        let keep = self.slots.contains(last);
        if keep {
            self.slots.compact(last.index);
        } else {
            self.truncate(self.slots.base().index.next(), out);
            self.slots = Slots::new(last, [], self.slots.limits());
        }
        self.epochs.restart(last.index, snapshot.epoch.clone());
        self.counters.installs += 1;
        self.replace_snapshot(snapshot, keep, Mark::Installed(last.index), out);
    }

    pub(crate) fn checkpoint_snapshot(&self, record: &mut dyn FnMut(Record)) {
        if let Some(snapshot) = &self.snapshot {
            snapshot.record_parts(record);
            record(snapshot.record(self.slots.base(), false));
        }
    }
}
