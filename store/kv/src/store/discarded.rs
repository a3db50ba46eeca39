//! Frees the memory of flushed or replaced items in small steps.

use core::hint;
use std::collections::{BTreeMap, BTreeSet};

use super::{Item, Slot, Store, snapshot_writer::IncrementalSnapshot};

/// glibc's allocator keeps small freed blocks apart, and merges them all when a block of 64 KiB or more is
/// freed. After a million keys this takes about a second. So free a large block after each step that frees
/// many small ones.
const MERGING_BLOCK_BYTES: usize = 96 << 10;

pub(super) fn merge_freed_blocks() {
    drop(hint::black_box(Vec::<u8>::with_capacity(MERGING_BLOCK_BYTES)));
}

/// Memory that the store no longer uses, but has not freed yet. Freeing a million keys in one step would
/// block the node.
#[derive(Clone, Default)]
pub(super) struct Discarded {
    items: Vec<BTreeMap<Slot, Item>>,
    expiries: Vec<BTreeSet<(u64, Slot)>>,
}

impl Discarded {
    pub(super) const fn new() -> Self {
        Self { items: Vec::new(), expiries: Vec::new() }
    }

    pub(super) fn add_items(&mut self, items: BTreeMap<Slot, Item>) {
        if !items.is_empty() {
            self.items.push(items);
        }
    }

    pub(super) fn add_expiries(&mut self, expiries: BTreeSet<(u64, Slot)>) {
        if !expiries.is_empty() {
            self.expiries.push(expiries);
        }
    }

    fn is_empty(&self) -> bool {
        self.items.is_empty() && self.expiries.is_empty()
    }

    fn free(&mut self, keys_max: usize) {
        for _ in 0..keys_max {
            if let Some(expiries) = self.expiries.last_mut() {
                if expiries.pop_first().is_none() {
                    self.expiries.pop();
                }
            } else if let Some(items) = self.items.last_mut()
                && items.pop_first().is_none()
            {
                self.items.pop();
            }
        }
    }
}

impl Store {
    /// Whether there is memory to free.
    pub fn has_discarded(&self) -> bool {
        !self.discarded.is_empty()
    }

    /// Frees at most `keys_max` discarded keys. Freeing them all in one step would block the node.
    pub fn give_back(&mut self, keys_max: usize) {
        if self.has_discarded() {
            self.discarded.free(keys_max);
            merge_freed_blocks();
        }
    }

    /// Replaces the state by that of `other`, which was restored, and discards the old one.
    pub(super) fn replace_by(&mut self, other: Self) {
        let before = core::mem::replace(self, other);
        self.operations = before.operations;
        self.discarded = before.discarded;
        self.discarded.add_items(before.items);
        self.discarded.add_expiries(before.expiries);

        let snapshot = before.snapshot.into_inner();
        if let Some(items) = snapshot.and_then(IncrementalSnapshot::into_flushed_items) {
            self.discarded.add_items(items);
        }
    }
}
