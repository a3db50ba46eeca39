//! Writes an image of the store in steps while the store changes. Keeps replaced items until they are
//! written.

use core::{fmt, ops::Bound};
use std::collections::BTreeMap;

use bytes::Bytes;

use super::{Item, Slot, Store, image::Parts};

/// The cost of an item besides its bytes, in bytes. It stands for the search for its position.
pub(super) const ITEM_EFFORT_BYTES: usize = 128;

/// The store of one moment, partly written.
#[derive(Clone)]
pub(super) struct Imaging {
    parts: Parts,
    /// The last position that is written.
    written: Option<Slot>,
    /// Changed items that are not written yet, with their old values; `None` if they did not exist.
    before: BTreeMap<Slot, Option<Item>>,
    /// All items at the moment at which the store was emptied.
    emptied: Option<BTreeMap<Slot, Item>>,
}

impl Store {
    /// Begins an incremental snapshot of the current store, in chunks of at most `part_bytes_max`. Later
    /// changes are not included. Cancels a snapshot in progress.
    pub fn begin_image(&mut self, part_bytes_max: usize) {
        let imaging = Imaging::of(self, part_bytes_max);
        let given_up = self.imaging.replace(imaging).and_then(Imaging::into_emptied);
        self.discarded.add_items(given_up.unwrap_or_default());
    }

    /// Writes about `bytes_max` more of the snapshot from [`begin_image`](Self::begin_image). Returns the
    /// chunks when it is complete, and `None` before that or if none was begun.
    pub fn continue_image(&mut self, bytes_max: usize) -> Option<Vec<Bytes>> {
        let Self { items, imaging, .. } = self;
        if !imaging.as_mut()?.write(items, bytes_max) {
            return None;
        }
        let Imaging { parts, emptied, .. } = imaging.take()?;
        self.discarded.add_items(emptied.unwrap_or_default());
        Some(parts.finish())
    }

    /// Encodes the store as a snapshot, in chunks of at most `part_bytes_max`. An item may span several
    /// chunks.
    pub fn parts(&self, part_bytes_max: usize) -> Vec<Bytes> {
        let mut imaging = Imaging::of(self, part_bytes_max);
        imaging.write(&self.items, usize::MAX);
        imaging.parts.finish()
    }

    /// Must be called before an item changes.
    pub(super) fn keep_for_image(&mut self, slot: &Slot) {
        let Some(imaging) = self.imaging.as_mut() else { return };
        if imaging.needs(slot) {
            imaging.before.insert(slot.clone(), self.items.get(slot).cloned());
        }
    }

    /// Takes all items out, to keep them for the image or to free them in steps.
    pub(super) fn empty_items(&mut self) {
        let items = core::mem::take(&mut self.items);
        match self.imaging.as_mut() {
            Some(imaging) if imaging.emptied.is_none() => imaging.emptied = Some(items),
            _ => self.discarded.add_items(items),
        }
    }
}

impl Imaging {
    fn of(store: &Store, part_bytes_max: usize) -> Self {
        Self {
            parts: Parts::begin(part_bytes_max, store),
            written: None,
            before: BTreeMap::new(),
            emptied: None,
        }
    }

    pub(super) fn into_emptied(self) -> Option<BTreeMap<Slot, Item>> {
        self.emptied
    }

    fn needs(&self, slot: &Slot) -> bool {
        let ahead = self.written.as_ref().is_none_or(|written| written < slot);
        ahead && self.emptied.is_none() && !self.before.contains_key(slot)
    }

    /// Returns whether everything is written.
    fn write(&mut self, items: &BTreeMap<Slot, Item>, bytes_max: usize) -> bool {
        let Self { parts, written, before, emptied } = self;
        let from = written.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
        let mut now = emptied.as_ref().unwrap_or(items).range((from, Bound::Unbounded)).peekable();
        let (mut effort, mut last) = (0_usize, None);
        let complete = loop {
            if effort >= bytes_max {
                break false;
            }
            // The old item replaces the current one.
            let kept =
                before.first_entry().filter(|kept| now.peek().is_none_or(|(slot, _)| kept.key() <= *slot));
            let (slot, item) = if let Some(kept) = kept {
                let (slot, item) = kept.remove_entry();
                now.next_if(|(same, _)| **same == slot);
                (slot, item)
            } else {
                let Some((slot, item)) = now.next() else { break true };
                (slot.clone(), Some(item.clone()))
            };
            effort += ITEM_EFFORT_BYTES;
            if let Some(item) = item {
                effort += slot.key.len() + item.value.len();
                parts.put_item(&slot, &item);
            }
            last = Some(slot);
        };
        *written = last.or(written.take());
        complete
    }
}

impl fmt::Debug for Imaging {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Imaging").field("before", &self.before.len()).finish_non_exhaustive()
    }
}
