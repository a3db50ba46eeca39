//! The keys that one node holds.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

use quorate_machine::{NodeId, Rng};

use super::message::{Actor, Values, Write};

#[derive(Clone, Debug, Hash)]
pub(crate) struct Replica {
    id: NodeId,
    epochs: Rng,
    entries: BTreeMap<String, Entry>,
    /// The keys that the current round of repairs has not reached yet.
    unrepaired: Vec<String>,
}

#[derive(Clone, Debug, Hash)]
struct Entry {
    values: Values,
    /// The name under which this replica numbers its writes of the key. After a crash or a handoff it has forgotten
    /// those numbers. If it used them again, the others would take new writes for old ones. So each entry has a new name.
    actor: Actor,
    /// The nodes that have confirmed these values since the key's latest repair began.
    confirmed: BTreeSet<NodeId>,
    /// The latest owners that have all had these values. The key may have other owners by now.
    repaired_on: Vec<NodeId>,
}

impl Replica {
    pub(super) const fn new(id: NodeId, epochs: Rng) -> Self {
        Self { id, epochs, entries: BTreeMap::new(), unrepaired: Vec::new() }
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &String> {
        self.entries.keys()
    }

    pub(super) fn keys_after(&self, after: Option<&str>) -> impl Iterator<Item = &String> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.entries.range::<str, _>((start, Bound::Unbounded)).map(|(key, _)| key)
    }

    pub(crate) fn get(&self, key: &str) -> Values {
        self.entries.get(key).map_or_default(|entry| entry.values.clone())
    }

    /// Returns whether the write is stored. It fails only if its context names writes that this replica has never made.
    pub(super) fn write(&mut self, key: &str, write: Write) -> bool {
        let entry = self.entry_to_change(key);
        entry.values.update(&write.context, entry.actor, write.value).is_ok()
    }

    pub(super) fn merge(&mut self, key: &str, values: &Values) {
        if !self.get(key).descends(values) {
            self.entry_to_change(key).values.sync(values);
        }
    }

    /// Returns the next keys to repair. New keys wait for the next round, so that they cannot starve the old ones.
    pub(super) fn begin_repairs(&mut self, count: usize) -> Vec<String> {
        if self.unrepaired.is_empty() {
            self.unrepaired = self.entries.keys().cloned().collect();
        }

        let mut keys = Vec::new();
        for key in self.unrepaired.split_off(self.unrepaired.len().saturating_sub(count)) {
            if let Some(entry) = self.entries.get_mut(&key) {
                entry.confirmed.clear();
                keys.push(key);
            }
        }
        keys
    }

    pub(super) fn is_repaired(&self, key: &str, owners: &[NodeId]) -> bool {
        self.entries.get(key).is_some_and(|entry| entry.repaired_on == owners)
    }

    /// Notes that a node has these values, and drops the key once all its owners have what this replica has (a handoff).
    /// An owner never drops it, because no node confirms to itself.
    pub(super) fn confirm(&mut self, key: &str, node: NodeId, values: &Values, owners: &[NodeId]) {
        let Some(entry) = self.entries.get_mut(key) else { return };
        if values.descends(&entry.values) {
            entry.confirmed.insert(node);
        }

        if owners.iter().all(|owner| *owner == self.id || entry.confirmed.contains(owner)) {
            entry.repaired_on = owners.to_vec();
        }
        if owners.iter().all(|owner| entry.confirmed.contains(owner)) {
            self.entries.remove(key);
        }
    }

    fn entry_to_change(&mut self, key: &str) -> &mut Entry {
        let entry = self.entries.entry(key.to_owned()).or_insert_with(|| Entry {
            values: Values::new(),
            actor: (self.id, self.epochs.draw()),
            confirmed: BTreeSet::new(),
            repaired_on: Vec::new(),
        });
        entry.confirmed.clear();
        entry.repaired_on.clear();
        entry
    }
}
