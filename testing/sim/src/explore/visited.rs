use hashbrown::{HashTable, hash_table::Entry};

/// The set of visited states, as 128-bit hashes.
///
/// Among a billion different states, the chance that two share a hash, so that the search misses one, is one
/// in 10²⁰.
pub(super) struct VisitedSet(HashTable<u128>);

impl VisitedSet {
    pub(super) const fn new() -> Self {
        Self(HashTable::new())
    }

    /// Adds the hash of a state. Returns whether it is new.
    pub(super) fn insert(&mut self, hash: u128) -> bool {
        match self.0.entry(low_bits(hash), |other| *other == hash, |other| low_bits(*other)) {
            Entry::Vacant(vacant) => {
                vacant.insert(hash);
                true
            }
            Entry::Occupied(_) => false,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}

/// The entries are hashes already, so the table uses half of their bits.
#[expect(clippy::cast_possible_truncation, reason = "half of a hash is a hash")]
const fn low_bits(hash: u128) -> u64 {
    hash as u64
}
