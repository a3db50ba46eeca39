//! The locks that transactions hold on the keys of a shard.

use std::{collections::BTreeMap, ops::Bound};

use quorate_txn::commit::Txn;
use serde::{Deserialize, Serialize};

use crate::{request::Share, small_bytes::SmallBytes};

/// The transactions that have passed their check in a shard and have not ended there.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Locks {
    /// The changes that each transaction makes in this shard.
    shares: BTreeMap<Txn, Share>,
    /// The holder of each locked key.
    keys: BTreeMap<SmallBytes, Txn>,
}

impl Locks {
    pub(crate) fn is_empty(&self) -> bool {
        self.shares.is_empty()
    }

    pub(crate) fn has(&self, key: &[u8]) -> bool {
        self.keys.contains_key(key)
    }

    pub(crate) fn holder(&self, key: &[u8]) -> Option<Txn> {
        self.keys.get(key).copied()
    }

    /// The transactions that hold a lock on this key or a later one.
    pub(crate) fn holders_from(&self, key: &[u8]) -> impl Iterator<Item = Txn> {
        self.keys.range::<[u8], _>((Bound::Included(key), Bound::Unbounded)).map(|(_, txn)| *txn)
    }

    /// Whether this key or a later one is locked.
    pub(crate) fn has_any_from(&self, key: &[u8]) -> bool {
        self.keys.last_key_value().is_some_and(|(last, _)| **last >= *key)
    }

    /// The transactions that hold a lock on one of this share's keys.
    pub(crate) fn holders(&self, share: &Share) -> impl Iterator<Item = (Txn, &Share)> {
        share
            .keys()
            .filter_map(|key| self.keys.get(key))
            .filter_map(|txn| Some((*txn, self.shares.get(txn)?)))
    }

    pub(super) fn lock(&mut self, txn: Txn, share: Share) {
        self.keys.extend(share.keys().map(|key| (key.clone(), txn)));
        self.shares.insert(txn, share);
    }

    pub(super) fn unlock(&mut self, txn: Txn) -> Option<Share> {
        let share = self.shares.remove(&txn)?;
        for key in share.keys() {
            self.keys.remove(key);
        }

        if self.is_empty() {
            *self = Self::default(); // frees the kilobyte that an emptied `BTreeMap` keeps
        }
        Some(share)
    }

    pub(super) fn retain(&mut self, keep: impl Fn(Txn) -> bool) {
        self.shares.retain(|txn, _| keep(*txn));
        self.keys.retain(|_, txn| keep(*txn));
    }
}
