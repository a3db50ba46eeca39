//! Spares the executor a second check of a result that a script has just read back.

use alloc::sync::Arc;
use core::{
    fmt,
    hash::{BuildHasher, Hash, Hasher},
    sync::atomic::{AtomicUsize, Ordering},
};

use foldhash::quality::FixedState;

/// A later result can take the slot of an earlier one, which is then checked again.
const SLOTS: usize = 256;

/// The hashes of recent results that have the type of a step. A script shares them with its plans.
///
/// This only caches a pure function, so it does not affect what an executor does, and all instances are equal. A flag in the
/// report would not do: it could come from a script with another type.
#[derive(Clone)]
pub(super) struct CheckedResults(Option<Arc<[AtomicUsize; SLOTS]>>);

impl CheckedResults {
    /// For a step without a type.
    pub(super) const NONE: Self = Self(None);

    #[cfg(feature = "serde")]
    pub(super) fn new() -> Self {
        Self(Some(Arc::new([const { AtomicUsize::new(0) }; SLOTS])))
    }

    #[cfg(feature = "serde")]
    pub(super) fn insert(&self, result: &[u8]) {
        if let Some((slot, hash)) = self.slot_of(result) {
            slot.store(hash, Ordering::Relaxed);
        }
    }

    pub(super) fn contains(&self, result: &[u8]) -> bool {
        self.slot_of(result).is_some_and(|(slot, hash)| slot.load(Ordering::Relaxed) == hash)
    }

    #[expect(clippy::cast_possible_truncation, reason = "any bits of a hash will do")]
    fn slot_of(&self, result: &[u8]) -> Option<(&AtomicUsize, usize)> {
        let slots = self.0.as_ref()?;
        let hash = FixedState::default().hash_one(result);
        Some((&slots[(hash >> 32) as usize % SLOTS], hash as usize))
    }
}

impl PartialEq for CheckedResults {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for CheckedResults {}

impl Hash for CheckedResults {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl fmt::Debug for CheckedResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}
