use hashbrown::{HashTable, hash_table::Entry};

/// The set of visited states, as 128-bit hashes.
///
/// Among a billion different states, the chance that two share a hash, so that the search misses one, is one
/// in 10²⁰.
pub(super) struct Names(HashTable<u128>);

impl Names {
    pub(super) const fn new() -> Self {
        Self(HashTable::new())
    }

    /// Adds a name. Returns whether it is new.
    pub(super) fn insert(&mut self, name: u128) -> bool {
        match self.0.entry(low(name), |other| *other == name, |other| low(*other)) {
            Entry::Vacant(vacant) => {
                vacant.insert(name);
                true
            }
            Entry::Occupied(_) => false,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}

/// The names are hashes already, so the table uses half of their bits.
#[expect(clippy::cast_possible_truncation, reason = "half of a hash is a hash")]
const fn low(name: u128) -> u64 {
    name as u64
}
