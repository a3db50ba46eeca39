//! A publisher that the search plays. It keeps each of its states, since a stale member can still serve any of them.

use std::collections::BTreeMap;

use quorate_gossip::{
    Bytes, NodeId,
    message::{Body, Entry, Incarnation, Status, Update},
};

pub(super) const PUBLISHER: NodeId = NodeId(2);
const LIFE: u32 = 1;
/// The most bytes that an entry takes besides its key and value.
const ENTRY_OVERHEAD_MAX: usize = 10;

#[derive(Clone)]
pub(super) struct State {
    pub(super) update: Update,
    /// The version of the latest expired tombstone.
    pub(super) watermark: u64,
    /// The latest change of each key.
    pub(super) changes: BTreeMap<Bytes, Entry>,
}

impl State {
    pub(super) fn new() -> Self {
        let version = Incarnation { number: 1, life: LIFE };
        let update = Update {
            node: PUBLISHER,
            version,
            status: Status::Up,
            by: NodeId(0),
            keys: 0,
            address: "2".into(),
        };
        Self { update, watermark: 0, changes: BTreeMap::new() }
    }

    /// A value begins with the process id and its version, so later ones are greater.
    pub(super) fn set(&mut self, key: Bytes, size: Option<usize>) {
        let version = self.update.version.number + 1;
        let value =
            size.map(|size| [&LIFE.to_be_bytes()[..], &version.to_be_bytes(), &vec![0; size]].concat());
        self.write(key, value.map(Bytes::from));
    }

    fn write(&mut self, key: Bytes, value: Option<Bytes>) {
        self.refute();
        self.update.keys = self.update.version.number;
        self.changes.insert(key.clone(), Entry { at: self.update.keys, key, value });
    }

    pub(super) const fn refute(&mut self) {
        self.update.version.number += 1;
    }

    /// Drops the oldest tombstone, and writes the values before it again.
    pub(super) fn expire(&mut self) {
        let changes = self.changes_after(0);
        let Some(tombstone) = changes.iter().find(|entry| entry.value.is_none()) else { return };
        self.watermark = tombstone.at;
        self.changes.remove(&tombstone.key);

        for entry in changes.iter().take_while(|entry| entry.at < tombstone.at) {
            self.write(entry.key.clone(), entry.value.clone());
        }
    }

    /// An upper bound of the size that counts towards `state_bytes_max`.
    pub(super) fn bytes(&self) -> usize {
        let bytes = |entry: &Entry| entry.key.len() + entry.value.as_ref().map_or(0, Bytes::len);
        self.changes.values().map(|entry| bytes(entry) + ENTRY_OVERHEAD_MAX).sum()
    }

    pub(super) fn values(&self) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        self.changes.values().filter_map(|entry| Some((&entry.key, entry.value.as_ref()?)))
    }

    /// Oldest first.
    pub(super) fn changes_after(&self, after: u64) -> Vec<Entry> {
        let mut changes: Vec<_> = self.changes.values().filter(|entry| entry.at > after).cloned().collect();
        changes.sort_by_key(|entry| entry.at);
        changes
    }

    /// The response to a request, if this state has later changes. It has at most `count` of them.
    pub(super) fn page(&self, after: u64, count: usize) -> Option<Body> {
        if after >= self.update.keys {
            return None;
        }

        let after = after.max(self.watermark);
        let mut entries = self.changes_after(after);
        let mut upto = self.update.keys;
        if entries.len() > count {
            entries.truncate(count);
            upto = entries[count - 1].at;
        }

        if self.watermark > 0 {
            entries.insert(0, Entry { at: self.watermark, key: Bytes::new(), value: None });
        }
        Some(Body::Keys { node: PUBLISHER, life: LIFE, after, upto, entries })
    }
}
