//! The cache of visited configurations (Lowe, *Testing for linearizability*, 2017).
//!
//! A configuration consists of a position, the open calls that are linearized, and the state. The memo stores
//! a 128-bit fingerprint of all that, except for the pending calls. For each fingerprint, it lists the sets
//! of linearized pending calls. A new configuration is *dominated* if one of these sets is a subset of its
//! own: see [`Reduction::Domination`](crate::Reduction::Domination).

use alloc::vec::Vec;
use core::hash::{Hash, Hasher as _};

use hashbrown::HashTable;
use siphasher::sip128::{Hasher128 as _, SipHasher13};

use super::slots::SlotSet;
use crate::{
    index::{Idx, IndexVec, index_type},
    linear::Options,
};

/// How many consecutive positions share a hash table.
const POSITIONS_PER_TABLE: usize = 64;

index_type! {
    /// An [`Entry`]. The entries are numbered in the order of their insertion.
    struct EntryId;
}

index_type! {
    /// A [`PendingSet`].
    struct PendingSetId;
}

/// Ends a list of pending sets. An `Option` would make each entry larger.
const END_OF_LIST: PendingSetId = PendingSetId(u32::MAX);

pub(crate) struct Memo<T, const N: usize> {
    fingerprints: Fingerprints<N>,
    /// In exact mode, this has what each fingerprint was computed from.
    exact_keys: Option<IndexVec<EntryId, ExactKey<T, N>>>,
    options: Options,
}

struct ExactKey<T, const N: usize> {
    position: u32,
    returning_later: SlotSet<N>,
    state: T,
}

/// The result of an insertion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Insertion {
    New,
    /// An earlier configuration is equal to this one, or dominates it.
    Visited,
    /// The configuration is new, but the memo has reached its limit.
    Full,
}

impl<T: Clone + Eq + Hash, const N: usize> Memo<T, N> {
    /// Creates a memo that compares the calls in `pending_slots` by inclusion.
    pub(crate) fn new(pending_slots: SlotSet<N>, options: Options) -> Self {
        let fingerprints = Fingerprints {
            tables: Vec::new(),
            entry_count: 0,
            entries_max: options.memo_entries_max,
            pending_slots,
            pending_sets: IndexVec::new(),
        };
        Self { fingerprints, exact_keys: options.exact.then(IndexVec::new), options }
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::new(self.fingerprints.pending_slots, self.options);
    }

    pub(crate) fn insert(&mut self, position: u32, linearized: &SlotSet<N>, state: &T) -> Insertion {
        let returning_later = linearized.difference(&self.fingerprints.pending_slots);
        let mut hasher = SipHasher13::new();
        returning_later.hash(&mut hasher);
        hasher.write_u32(position);
        state.hash(&mut hasher);
        let hash = hasher.finish128();

        let has_same_key = |entry: EntryId| {
            let Some(keys) = &self.exact_keys else { return true };
            let key = &keys[entry];
            key.position == position && key.returning_later == returning_later && key.state == *state
        };
        let insertion = self.fingerprints.insert([hash.h1, hash.h2], position, linearized, &has_same_key);

        if let Some(keys) = &mut self.exact_keys
            && keys.len() < self.fingerprints.entry_count
        {
            keys.push(ExactKey { position, returning_later, state: state.clone() });
        }
        insertion
    }
}

/// The part of the memo that does not depend on the type of the state, and is therefore compiled only once.
struct Fingerprints<const N: usize> {
    /// The search goes back by few positions at a time. With a table for each range of positions, it uses
    /// memory that is still in the processor's caches.
    tables: Vec<HashTable<Entry>>,
    entry_count: usize,
    /// This limits both the entries and the pending sets.
    entries_max: usize,
    pending_slots: SlotSet<N>,
    pending_sets: IndexVec<PendingSetId, PendingSet<N>>,
}

struct Entry {
    fingerprint: [u64; 2],
    id: EntryId,
    /// The head of the list of its pending sets. The list is empty if there are no pending slots.
    pending_sets: PendingSetId,
}

/// The pending calls that were linearized in a visited configuration.
struct PendingSet<const N: usize> {
    slots: SlotSet<N>,
    next: PendingSetId,
}

impl<const N: usize> Fingerprints<N> {
    /// `has_same_key` decides whether an entry with an equal fingerprint belongs to this configuration.
    fn insert(
        &mut self,
        fingerprint: [u64; 2],
        position: u32,
        linearized: &SlotSet<N>,
        has_same_key: &dyn Fn(EntryId) -> bool,
    ) -> Insertion {
        let has_pending_slots = self.pending_slots != SlotSet::EMPTY;
        let linearized_pending = linearized.intersection(&self.pending_slots);

        let table_index = position as usize / POSITIONS_PER_TABLE;
        if table_index >= self.tables.len() {
            self.tables.resize_with(table_index + 1, HashTable::new);
        }
        let table = &mut self.tables[table_index];

        let is_match = |entry: &Entry| entry.fingerprint == fingerprint && has_same_key(entry.id);
        if let Some(entry) = table.find_mut(fingerprint[0], is_match) {
            if !has_pending_slots {
                return Insertion::Visited;
            }

            let mut next = entry.pending_sets;
            while let Some(visited) = self.pending_sets.get(next) {
                if visited.slots.is_subset(&linearized_pending) {
                    return Insertion::Visited;
                }
                next = visited.next;
            }

            if is_full(self.pending_sets.len(), self.entries_max) {
                return Insertion::Full;
            }
            entry.pending_sets =
                self.pending_sets.push(PendingSet { slots: linearized_pending, next: entry.pending_sets });
            return Insertion::New;
        }

        if is_full(self.entry_count, self.entries_max) || is_full(self.pending_sets.len(), self.entries_max) {
            return Insertion::Full;
        }
        let mut entry = Entry { fingerprint, id: EntryId::new(self.entry_count), pending_sets: END_OF_LIST };
        if has_pending_slots {
            entry.pending_sets =
                self.pending_sets.push(PendingSet { slots: linearized_pending, next: END_OF_LIST });
        }
        table.insert_unique(fingerprint[0], entry, |entry| entry.fingerprint[0]);
        self.entry_count += 1;
        Insertion::New
    }
}

/// Whether a table with `len` items has reached the limit, or has run out of 32-bit indexes.
const fn is_full(len: usize, limit: usize) -> bool {
    len >= limit || len >= u32::MAX as usize
}
