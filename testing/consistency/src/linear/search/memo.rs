use alloc::vec::Vec;
use core::hash::{Hash, Hasher as _};

use hashbrown::HashTable;
use siphasher::sip128::{Hasher128 as _, SipHasher13};

use super::bits::Bits;
use crate::linear::Options;

/// The configurations that were tried: a position, the open calls that are ordered, and the state. For each
/// of them, the memo stores which sets of pending calls were ordered.
pub(crate) struct Memo<T, const N: usize> {
    prints: Prints<N>,
    /// In exact mode, the configurations behind the fingerprints.
    keys: Option<Vec<(u32, Bits<N>, T)>>,
    options: Options,
}

/// The memo's answer about a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Remembered {
    New,
    Known,
    Full,
}

impl<T: Clone + Eq + Hash, const N: usize> Memo<T, N> {
    /// Creates a memo that compares the pending calls in these slots by inclusion.
    pub(crate) fn new(pending: Bits<N>, options: Options) -> Self {
        let entries_max = options.memo_entries_max;
        let prints = Prints { tables: Vec::new(), len: 0, sets: Vec::new(), pending, entries_max };
        Self { prints, keys: options.exact.then(Vec::new), options }
    }

    /// Removes everything.
    pub(crate) fn clear(&mut self) {
        *self = Self::new(self.prints.pending, self.options);
    }

    /// Adds a configuration. Says whether an earlier one makes it superfluous.
    pub(crate) fn insert(&mut self, place: u32, mask: &Bits<N>, state: &T) -> Remembered {
        let rest = mask.without(&self.prints.pending);
        let mut hasher = SipHasher13::new();
        rest.hash(&mut hasher);
        hasher.write_u32(place);
        state.hash(&mut hasher);
        let print = hasher.finish128();
        let keys = self.keys.as_ref();
        let is_same = |key: u32| {
            let key = keys.map(|keys| &keys[key as usize]);
            key.is_none_or(|key| key.0 == place && key.1 == rest && key.2 == *state)
        };
        let known = self.prints.len;
        let remembered = self.prints.insert([print.h1, print.h2], place, mask, &is_same);
        if let Some(keys) = self.keys.as_mut().filter(|_| self.prints.len > known) {
            keys.push((place, rest, state.clone()));
        }
        remembered
    }
}

/// The fingerprints of configurations. They don't depend on the type of the state, so this is compiled only
/// once.
struct Prints<const N: usize> {
    /// One table for every [`PLACES`] positions. The search goes back by few positions at a time, so it uses
    /// tables that are still in the processor's caches.
    tables: Vec<HashTable<Entry>>,
    /// The number of entries in all tables.
    len: usize,
    /// Linked lists of sets, each with the index of the next.
    sets: Vec<(Bits<N>, u32)>,
    /// The slots of pending calls that are compared by inclusion.
    pending: Bits<N>,
    entries_max: usize,
}

struct Entry {
    print: [u64; 2],
    key: u32,
    sets: u32,
}

const NONE: u32 = u32::MAX;
const PLACES: usize = 64;

impl<const N: usize> Prints<N> {
    /// `is_same` compares the configuration with that of an entry, which is given by its number.
    fn insert(
        &mut self,
        print: [u64; 2],
        place: u32,
        mask: &Bits<N>,
        is_same: &dyn Fn(u32) -> bool,
    ) -> Remembered {
        let taken = mask.and(&self.pending);
        let table = place as usize / PLACES;
        if table >= self.tables.len() {
            self.tables.resize_with(table + 1, HashTable::new);
        }
        let is_same = |entry: &Entry| entry.print == print && is_same(entry.key);
        if let Some(entry) = self.tables[table].find_mut(print[0], is_same) {
            let mut next = entry.sets;
            while let Some((set, after)) = self.sets.get(next as usize) {
                if set.is_subset(&taken) {
                    return Remembered::Known;
                }
                next = *after;
            }
            if self.pending == Bits::NONE {
                return Remembered::Known;
            }
            let Some(at) = room(self.sets.len(), self.entries_max) else { return Remembered::Full };
            self.sets.push((taken, entry.sets));
            entry.sets = at;
            return Remembered::New;
        }
        let Some(key) = room(self.len, self.entries_max) else { return Remembered::Full };
        let mut sets = NONE;
        if self.pending != Bits::NONE {
            let Some(at) = room(self.sets.len(), self.entries_max) else { return Remembered::Full };
            self.sets.push((taken, NONE));
            sets = at;
        }
        self.len += 1;
        self.tables[table].insert_unique(print[0], Entry { print, key, sets }, |entry| entry.print[0]);
        Remembered::New
    }
}

/// The index for a new entry, if the limit allows one.
fn room(len: usize, entries_max: usize) -> Option<u32> {
    u32::try_from(len).ok().filter(|at| *at != NONE && len < entries_max)
}
