//! Replaces the caller's keys and values by indexes.

use core::hash::{BuildHasherDefault, Hash};

use hashbrown::HashMap;
use siphasher::sip::SipHasher13;
use thiserror::Error;

use super::history::TxnId;
use crate::index::{IndexVec, index_type};

type Table<K, V> = HashMap<K, V, BuildHasherDefault<SipHasher13>>;

/// The same value is written to a key twice, so reads cannot distinguish the two writes. Such a history
/// cannot be checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("{first} and {second} write the same value to the same key, but writes must be unique")]
pub struct Ambiguous {
    /// The first writer.
    pub first: TxnId,
    /// The second writer.
    pub second: TxnId,
}

index_type! {
    /// A key. Keys are numbered in the order in which they first occur.
    pub(super) struct KeyId;
}

index_type! {
    /// A write or an append. Its key and value identify it, because writes must be unique.
    pub(super) struct WriteId;
}

/// Finds the ids of keys and of writes.
#[derive(Debug)]
pub(super) struct Interner<'a, K, V> {
    pub(super) keys: IndexVec<KeyId, &'a K>,
    key_ids: Table<&'a K, KeyId>,
    write_ids: Table<(KeyId, &'a V), WriteId>,
}

impl<'a, K: Hash + Eq, V: Hash + Eq> Interner<'a, K, V> {
    pub(super) fn new() -> Self {
        Self { keys: IndexVec::new(), key_ids: Table::default(), write_ids: Table::default() }
    }

    pub(super) fn reserve_writes(&mut self, count: usize) {
        self.write_ids.reserve(count);
    }

    /// Returns the id of a key, and assigns one if the key is new.
    pub(super) fn intern_key(&mut self, key: &'a K) -> KeyId {
        *self.key_ids.entry(key).or_insert_with(|| self.keys.push(key))
    }

    pub(super) fn find_key(&self, key: &K) -> Option<KeyId> {
        self.key_ids.get(key).copied()
    }

    /// Records a write. If the value was already written to the key, it keeps that write and returns it.
    pub(super) fn insert_write(&mut self, key: KeyId, value: &'a V, write: WriteId) -> Option<WriteId> {
        let stored = *self.write_ids.entry((key, value)).or_insert(write);
        (stored != write).then_some(stored)
    }

    pub(super) fn find_write(&self, key: KeyId, value: &'a V) -> Option<WriteId> {
        self.write_ids.get(&(key, value)).copied()
    }
}
