//! The message store. A message is *pending* from its arrival until it is on disk, and then *stored* until it
//! is dropped.

use alloc::{
    collections::{BTreeMap, btree_map},
    sync::Arc,
    vec::Vec,
};
use core::hash::{Hash, Hasher};

use super::entry::{Entry, Origin, bounds, entry_bytes};
use crate::{Dot, DotRange, VClock};

pub(super) type Entries = BTreeMap<Dot<Origin>, Arc<Entry>>;

/// The messages that a node holds, and their size.
#[derive(Clone, Debug)]
pub(super) struct Store {
    /// The messages that are on disk, delivered or not.
    stored: Entries,
    /// The messages that are not on disk yet. Each is in `batched`, or in a record that is being written.
    pending: Entries,
    /// The pending messages that are not in a record yet, in order of arrival. A flush is due while there
    /// are any.
    batched: Vec<Dot<Origin>>,
    /// The size of the stored and pending messages.
    bytes: usize,
}

impl Store {
    pub(super) fn new(stored: Entries) -> Self {
        let bytes = stored.values().map(|entry| entry_bytes(entry)).sum();
        Self { stored, pending: BTreeMap::new(), batched: Vec::new(), bytes }
    }

    pub(super) fn stored(&self) -> &Entries {
        &self.stored
    }

    pub(super) fn pending(&self) -> &Entries {
        &self.pending
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The message, if it is stored or pending.
    pub(super) fn get(&self, dot: &Dot<Origin>) -> Option<&Arc<Entry>> {
        self.stored.get(dot).or_else(|| self.pending.get(dot))
    }

    /// The parts of the range that are not stored.
    pub(super) fn not_stored(&self, range: DotRange<Origin>) -> Vec<DotRange<Origin>> {
        gaps(range, &self.stored)
    }

    /// The parts of the range that are neither stored nor pending.
    pub(super) fn not_held(&self, range: DotRange<Origin>) -> Vec<DotRange<Origin>> {
        let not_stored = self.not_stored(range).into_iter();
        not_stored.flat_map(|range| gaps(range, &self.pending)).collect()
    }

    /// Adds a message of this size to the next record.
    pub(super) fn add_to_batch(&mut self, entry: Arc<Entry>, bytes: usize) {
        self.bytes += bytes;
        self.batched.push(entry.dot);
        self.pending.insert(entry.dot, entry);
    }

    pub(super) fn has_batch(&self) -> bool {
        !self.batched.is_empty()
    }

    /// Returns the dots for the next record. Their messages stay pending.
    pub(super) fn take_batch(&mut self) -> Vec<Dot<Origin>> {
        core::mem::take(&mut self.batched)
    }

    /// The message, unless it has arrived with a snapshot or has been dropped since it was added to a batch.
    pub(super) fn unwritten(&self, dot: &Dot<Origin>) -> Option<&Arc<Entry>> {
        if self.stored.contains_key(dot) {
            return None;
        }
        self.pending.get(dot)
    }

    /// Marks a pending message as durable, by itself or as part of a snapshot. Returns it unless it already was.
    pub(super) fn mark_durable(&mut self, dot: Dot<Origin>) -> Option<&Entry> {
        let entry = self.pending.remove(&dot)?;
        match self.stored.entry(dot) {
            btree_map::Entry::Vacant(slot) => Some(slot.insert(entry)),
            btree_map::Entry::Occupied(_) => {
                self.bytes = self.bytes.saturating_sub(entry_bytes(&entry));
                None
            }
        }
    }

    /// Stores a message that has become durable with a snapshot, unless it is stored already.
    pub(super) fn insert_attached(&mut self, entry: Arc<Entry>) {
        if let btree_map::Entry::Vacant(slot) = self.stored.entry(entry.dot) {
            self.bytes += entry_bytes(&entry);
            slot.insert(entry);
        }
    }

    /// Drops the messages up to this clock.
    pub(super) fn prune(&mut self, base: &VClock<Origin>) {
        let mut freed = 0;
        for entries in [&mut self.stored, &mut self.pending] {
            entries.retain(|dot, entry| {
                let is_pruned = base.contains(dot);
                if is_pruned {
                    freed += entry_bytes(entry);
                }
                !is_pruned
            });
        }
        self.bytes = self.bytes.saturating_sub(freed);
    }

    pub(super) fn digest(&self, mut hasher: &mut dyn Hasher) {
        for dot in self.stored.keys().chain(self.pending.keys()) {
            dot.hash(&mut hasher);
        }
        (&self.batched, self.bytes).hash(&mut hasher);
    }
}

/// The parts of the range that are not in `held`.
fn gaps(range: DotRange<Origin>, held: &Entries) -> Vec<DotRange<Origin>> {
    let (first, last) = bounds(range);
    let mut gaps = Vec::new();
    let mut from = Some(range.first.get());
    for (dot, _) in held.range(first..=last) {
        let before = from.and_then(|from| DotRange::new(range.actor, from, dot.counter.get() - 1));
        gaps.extend(before);
        from = dot.counter.get().checked_add(1);
    }
    gaps.extend(from.and_then(|from| DotRange::new(range.actor, from, range.last.get())));
    gaps
}
