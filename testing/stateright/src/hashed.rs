//! Stateright sorts and hashes messages in each step, and those of a state machine have no order.

use std::{
    cmp::Ordering,
    fmt::{self, Debug},
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

/// A hash that is the same in each run of a program.
pub fn fingerprint(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// A value that is compared by its fingerprint.
#[derive(Clone)]
pub struct Hashed<T> {
    pub(crate) fingerprint: u64,
    /// How many messages the sender has sent before this one. No comparison uses it.
    pub(crate) sequence: u64,
    value: Arc<T>,
}

impl<T: Clone + Hash> Hashed<T> {
    pub(crate) fn new(value: T) -> Self {
        Self { fingerprint: fingerprint(&value), sequence: 0, value: Arc::new(value) }
    }

    pub(crate) fn numbered(value: T, sequence: u64) -> Self {
        Self { sequence, ..Self::new(value) }
    }

    pub(crate) fn value(&self) -> T {
        T::clone(&self.value)
    }
}

impl<T> Ord for Hashed<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.fingerprint.cmp(&other.fingerprint)
    }
}

impl<T> PartialOrd for Hashed<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> PartialEq for Hashed<T> {
    fn eq(&self, other: &Self) -> bool {
        self.fingerprint == other.fingerprint
    }
}

impl<T> Eq for Hashed<T> {}

impl<T> Hash for Hashed<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.fingerprint.hash(hasher);
    }
}

impl<T: Debug> Debug for Hashed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.value.fmt(f)
    }
}
