//! Key versions, for optimistic transactions.
//!
//! The store numbers its batches from the first [`Transaction`](crate::Transaction) on. Before that, its
//! snapshots have to be readable for nodes of an earlier version, and those know no such numbers.

use bytes::Bytes;

use super::{Slot, Store};
use crate::transaction::Version;

/// The groups of keys whose removals are counted together.
pub(super) const GROUPS: usize = 1_024;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Versions {
    /// The number of the current batch; 0 as long as they are not counted.
    pub(super) batch: u64,
    /// The last batch that removed a key of each group. A transaction uses it to detect that a missing key
    /// has existed in the meantime, without a record of every removed key. Rarely, the removal of another key
    /// causes a false conflict.
    pub(super) removed: Vec<u64>,
}

impl Versions {
    pub(super) const fn new() -> Self {
        Self { batch: 0, removed: Vec::new() }
    }

    pub(super) const fn are_counted(&self) -> bool {
        self.batch > 0
    }

    pub(super) fn begin(&mut self) {
        if !self.are_counted() {
            *self = Self { batch: 1, removed: vec![0; GROUPS] };
        }
    }

    pub(super) const fn next_batch(&mut self) {
        if self.are_counted() {
            self.batch += 1;
        }
    }

    pub(super) fn on_removed(&mut self, slot: &Slot) {
        if let Some(batch) = self.removed.get_mut(group(slot)) {
            *batch = self.batch;
        }
    }

    pub(super) fn on_cleared(&mut self) {
        self.removed.fill(self.batch);
    }
}

fn group(slot: &Slot) -> usize {
    usize::try_from(slot.position % GROUPS as u64).unwrap_or_default()
}

impl Store {
    /// The version of a key, which changes with each write to it. Only useful if [changes are
    /// counted](Self::counts_changes).
    pub fn version(&self, key: &Bytes) -> Version {
        let slot = Slot::of(key);
        if let Some(item) = self.get(&slot) {
            return Version { exists: true, batch: item.batch };
        }
        let batch = self.versions.removed.get(group(&slot)).copied().unwrap_or_default();
        Version { exists: false, batch }
    }

    /// Whether the store counts changes, which it does from the first [`Transaction`](crate::Transaction) on.
    pub const fn counts_changes(&self) -> bool {
        self.versions.are_counted()
    }
}
