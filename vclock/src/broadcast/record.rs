use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};

use thiserror::Error;

use super::entry::{Entry, Origin, Snapshot};
use crate::{Dot, VClock};

/// A record for stable storage.
#[derive(Clone, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record {
    /// The node's id and incarnation.
    Birth(Origin),
    /// Messages, in any order.
    Entries(Vec<Arc<Entry>>),
    /// A snapshot, this node's own or another's.
    Snapshot {
        /// The snapshot.
        snapshot: Arc<Snapshot>,
        /// Messages stored with it, including those that only the previous snapshot contained.
        entries: Vec<Arc<Entry>>,
    },
    /// The messages up to this clock have been dropped.
    Pruned(VClock<Origin>),
}

/// The durable state of a node: the result of applying all its records.
#[derive(Clone, Debug, Default, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Image {
    pub(super) origin: Option<Origin>,
    pub(super) snapshot: Option<Arc<Snapshot>>,
    /// Messages up to this clock have been dropped. Never beyond the snapshot.
    pub(super) base: VClock<Origin>,
    #[cfg_attr(feature = "serde", serde(with = "crate::serial::tree"))]
    pub(super) entries: BTreeMap<Dot<Origin>, Arc<Entry>>,
}

impl Image {
    /// The node's id and incarnation, if it has ever run.
    pub const fn origin(&self) -> Option<Origin> {
        self.origin
    }

    /// Whether the image holds the message, as an entry or in the snapshot.
    pub fn holds(&self, dot: &Dot<Origin>) -> bool {
        self.entries.contains_key(dot)
            || self.snapshot.as_ref().is_some_and(|snapshot| snapshot.cut.contains(dot))
    }

    /// The messages that are stored as entries.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.values().map(|entry| &**entry)
    }

    pub(super) fn absorb(&mut self, record: Record) -> Result<(), RecordError> {
        match record {
            Record::Birth(origin) => match self.origin {
                Some(before) if before != origin => return Err(RecordError::Reborn { before, origin }),
                Some(_) | None => self.origin = Some(origin),
            },
            Record::Entries(entries) => self.insert(entries),
            Record::Snapshot { snapshot, entries } => {
                // If another node's snapshot does not include some dropped messages, nothing covers them any
                // more.
                self.base.meet(&snapshot.cut);
                self.snapshot = Some(snapshot);
                self.insert(entries);
            }
            Record::Pruned(base) => {
                if !self.snapshot_includes(&base) {
                    return Err(RecordError::PrunedTooMuch);
                }
                self.entries.retain(|dot, _| !base.contains(dot));
                self.base = base;
            }
        }
        Ok(())
    }

    /// Whether the snapshot includes all messages of the clock.
    pub(super) fn snapshot_includes(&self, clock: &VClock<Origin>) -> bool {
        match &self.snapshot {
            Some(snapshot) => snapshot.cut.descends(clock),
            None => clock.is_empty(),
        }
    }

    fn insert(&mut self, entries: Vec<Arc<Entry>>) {
        for entry in entries.into_iter().filter(|entry| !self.base.contains(&entry.dot)) {
            self.entries.entry(entry.dot).or_insert(entry);
        }
    }
}

/// Why a record cannot be applied: the write-ahead log is corrupt, or belongs to another node.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RecordError {
    /// The record names a different node or incarnation.
    #[error("a record of {origin} follows records of {before}")]
    Reborn {
        /// The origin in the earlier records.
        before: Origin,
        /// The origin in this record.
        origin: Origin,
    },
    /// The record drops messages that no snapshot includes.
    #[error("messages were dropped that the snapshot does not include")]
    PrunedTooMuch,
}
