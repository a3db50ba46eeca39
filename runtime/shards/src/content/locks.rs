use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_txn::commit::Txn;
use serde::{Deserialize, Serialize};

use crate::request::Share;

/// The transactions that have passed their check in a shard and have not ended there.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Locks {
    shares: BTreeMap<Txn, Share>,
    /// The holder of each locked key.
    keys: BTreeMap<Bytes, Txn>,
}

impl Locks {
    pub(crate) fn is_empty(&self) -> bool {
        self.shares.is_empty()
    }

    pub(crate) fn has(&self, key: &Bytes) -> bool {
        self.keys.contains_key(key)
    }

    pub(crate) fn holder(&self, key: &Bytes) -> Option<Txn> {
        self.keys.get(key).copied()
    }

    /// The transactions that hold a lock on this key or a later one.
    pub(crate) fn holders_from(&self, key: &Bytes) -> impl Iterator<Item = Txn> {
        self.keys.range::<Bytes, _>(key..).map(|(_, txn)| *txn)
    }

    pub(crate) fn has_any_from(&self, key: &Bytes) -> bool {
        self.keys.last_key_value().is_some_and(|(last, _)| last >= key)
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
            *self = Self::default(); // an emptied map keeps a kilobyte
        }
        Some(share)
    }

    pub(super) fn retain(&mut self, keep: impl Fn(Txn) -> bool) {
        self.shares.retain(|txn, _| keep(*txn));
        self.keys.retain(|_, txn| keep(*txn));
    }
}
