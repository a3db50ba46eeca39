//! Anti-entropy. Each node goes through its keys again and again, and sends each to its owners.
//!
//! This one rule replaces the copies of a dead node, returns the writes that another node has taken in place of an
//! owner, and merges the two sides of a partition.

use quorate_machine::{NodeId, OutboxOf};

use super::{
    super::message::{Message, Values},
    Store,
};

const KEYS_PER_TICK: usize = 32;

impl Store {
    pub(super) fn repair_next_keys(&mut self, out: &mut OutboxOf<Self>) {
        for key in self.replica.begin_repairs(KEYS_PER_TICK) {
            for owner in self.peers.owners(&key) {
                if owner != self.id {
                    out.send(owner, Message::Repair { key: key.clone(), values: self.replica.get(&key) });
                }
            }
        }
    }

    pub(super) fn on_repair(&mut self, from: NodeId, key: String, values: &Values, out: &mut OutboxOf<Self>) {
        self.replica.merge(&key, values);
        let values = self.replica.get(&key);
        out.send(from, Message::Repaired { key, values });
    }

    /// Even if their rings differ, two nodes cannot hand a key off to each other. All rings have the nodes in the
    /// same order, and a key is handed off only to nodes that come earlier.
    pub(super) fn on_repaired(&mut self, from: NodeId, key: &str, values: &Values) {
        self.replica.confirm(key, from, values, &self.peers.owners(key));
    }
}
