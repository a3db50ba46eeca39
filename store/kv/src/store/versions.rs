//! Key versions, for optimistic transactions.
//!
//! The version of an existing key is the number of the batch that last changed it. The store starts to count
//! batches at its first [`Transaction`]. Until then its snapshots contain no batch
//! numbers. Stored logs and snapshots have this form, and the versions in their transactions depend on it.

use bytes::Bytes;

use super::{Slot, Store};
use crate::transaction::{Transaction, Version};

/// The number of groups into which keys are hashed. The keys of a group share one version while they are
/// missing.
pub(super) const GROUPS: usize = 1_024;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Versions {
    /// The number of the current batch, or 0 until the store starts to count batches.
    pub(super) batch: u64,
    /// The last batch that removed a key of each group. A transaction uses it to detect that a missing key
    /// has existed in the meantime, without a record of every removed key. Rarely, the removal of another key
    /// causes a false conflict. The vector is empty until batches are counted.
    pub(super) removed: Vec<u64>,
}

impl Versions {
    pub(super) const fn new() -> Self {
        Self { batch: 0, removed: Vec::new() }
    }

    /// Whether the store has started to count batches.
    pub(super) const fn are_counted(&self) -> bool {
        self.batch > 0
    }

    /// Starts to count batches, unless the store does so already.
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

    /// Records that the current batch has removed this key. Does nothing until batches are counted.
    pub(super) fn on_removed(&mut self, slot: &Slot) {
        if let Some(batch) = self.removed.get_mut(group(slot)) {
            *batch = self.batch;
        }
    }

    pub(super) fn on_cleared(&mut self) {
        self.removed.fill(self.batch);
    }
}

/// The index of the key's group in [`Versions::removed`].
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

    /// The number of the last applied batch, or 0 until [changes are counted](Self::counts_changes).
    pub const fn batch(&self) -> u64 {
        self.versions.batch
    }

    /// Whether a watched key that was missing is stored now, and was written after `missing_since`. If it has expired but
    /// is not removed yet, its [version](Self::version) does not show that write, and stored logs depend on that.
    pub fn has_appeared(&self, transaction: &Transaction) -> bool {
        let Some(batch) = transaction.missing_since else { return false };
        let mut missing = transaction.unchanged.iter().filter(|(_, version)| !version.exists);
        missing.any(|(key, _)| self.items.get(&Slot::of(key)).is_some_and(|item| item.batch > batch))
    }

    /// Whether the store counts changes, which it does from the first [`Transaction`] on.
    pub const fn counts_changes(&self) -> bool {
        self.versions.are_counted()
    }
}
