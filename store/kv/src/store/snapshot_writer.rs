//! Writes a snapshot in steps while the store changes, by copy-on-write: an item that changes before it is
//! written is preserved with its old value.

use core::{fmt, ops::Bound};
use std::collections::BTreeMap;

use bytes::Bytes;

use super::{Item, Slot, Store, image::ChunkWriter};

/// The fixed work of writing or reading an item, counted in bytes. It stands for the lookup of its position.
pub(super) const ITEM_WORK_BYTES: usize = 128;

/// A partly written snapshot of the store as it was when the snapshot began.
#[derive(Clone)]
pub(super) struct IncrementalSnapshot {
    parts: ChunkWriter,
    /// The last position that is written.
    cursor: Option<Slot>,
    /// Changed items that are not written yet, with their old values; `None` if they did not exist.
    preserved: BTreeMap<Slot, Option<Item>>,
    /// All items at the moment at which the store was emptied.
    flushed_items: Option<BTreeMap<Slot, Item>>,
}

impl Store {
    /// Begins an incremental snapshot of the current store, in chunks of at most `part_bytes_max`. Later
    /// changes are not included. Cancels a snapshot in progress.
    pub fn begin_image(&mut self, part_bytes_max: usize) {
        let snapshot = IncrementalSnapshot::of(self, part_bytes_max);
        let abandoned = self.snapshot.replace(snapshot).and_then(IncrementalSnapshot::into_flushed_items);
        self.discarded.add_items(abandoned.unwrap_or_default());
    }

    /// Writes about `bytes_max` more of the snapshot from [`begin_image`](Self::begin_image). Returns the
    /// chunks when it is complete, and `None` before that or if none was begun.
    pub fn continue_image(&mut self, bytes_max: usize) -> Option<Vec<Bytes>> {
        let Self { items, snapshot, .. } = self;
        let is_complete = snapshot.as_mut()?.write(items, bytes_max);
        if !is_complete {
            return None;
        }

        let IncrementalSnapshot { parts, flushed_items, .. } = snapshot.take()?;
        self.discarded.add_items(flushed_items.unwrap_or_default());
        Some(parts.finish())
    }

    /// Encodes the store as a snapshot, in chunks of at most `part_bytes_max`. An item may span several
    /// chunks.
    pub fn parts(&self, part_bytes_max: usize) -> Vec<Bytes> {
        let mut snapshot = IncrementalSnapshot::of(self, part_bytes_max);
        snapshot.write(&self.items, usize::MAX);
        snapshot.parts.finish()
    }

    /// Preserves an item for the snapshot in progress. It must be called before the item changes.
    pub(super) fn preserve_for_snapshot(&mut self, slot: &Slot) {
        let Some(snapshot) = self.snapshot.as_mut() else { return };
        if snapshot.needs(slot) {
            snapshot.preserved.insert(slot.clone(), self.items.get(slot).cloned());
        }
    }

    /// Takes all items out, to keep them for the snapshot or to free them in steps.
    pub(super) fn empty_items(&mut self) {
        let items = core::mem::take(&mut self.items);
        match self.snapshot.as_mut() {
            Some(snapshot) if snapshot.flushed_items.is_none() => snapshot.flushed_items = Some(items),
            _ => self.discarded.add_items(items),
        }
    }
}

impl IncrementalSnapshot {
    fn of(store: &Store, part_bytes_max: usize) -> Self {
        Self {
            parts: ChunkWriter::begin(part_bytes_max, store),
            cursor: None,
            preserved: BTreeMap::new(),
            flushed_items: None,
        }
    }

    pub(super) fn into_flushed_items(self) -> Option<BTreeMap<Slot, Item>> {
        self.flushed_items
    }

    fn needs(&self, slot: &Slot) -> bool {
        let is_ahead_of_cursor = self.cursor.as_ref().is_none_or(|cursor| cursor < slot);
        is_ahead_of_cursor && self.flushed_items.is_none() && !self.preserved.contains_key(slot)
    }

    /// Writes about `bytes_max` more, by merging the current items with the preserved ones in the order of
    /// their slots. Returns whether everything is written.
    fn write(&mut self, items: &BTreeMap<Slot, Item>, bytes_max: usize) -> bool {
        let Self { parts, cursor, preserved, flushed_items } = self;
        let from = cursor.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
        let mut current = flushed_items.as_ref().unwrap_or(items).range((from, Bound::Unbounded)).peekable();
        let mut work_bytes = 0_usize;
        let mut last = None;

        let is_complete = loop {
            if work_bytes >= bytes_max {
                break false;
            }

            // A preserved item comes next if its slot is not after that of the next current item. If the
            // slots are equal, it replaces that item.
            let old_entry = preserved
                .first_entry()
                .filter(|old_entry| current.peek().is_none_or(|(slot, _)| old_entry.key() <= *slot));
            let (slot, item) = if let Some(old_entry) = old_entry {
                let (slot, item) = old_entry.remove_entry();
                current.next_if(|(same, _)| **same == slot);
                (slot, item)
            } else {
                let Some((slot, item)) = current.next() else { break true };
                (slot.clone(), Some(item.clone()))
            };

            work_bytes += ITEM_WORK_BYTES;
            if let Some(item) = item {
                work_bytes += slot.key.len() + item.value.len();
                parts.put_item(&slot, &item);
            }
            last = Some(slot);
        };

        if last.is_some() {
            *cursor = last;
        }
        is_complete
    }
}

impl fmt::Debug for IncrementalSnapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("IncrementalSnapshot")
            .field("preserved", &self.preserved.len())
            .finish_non_exhaustive()
    }
}
