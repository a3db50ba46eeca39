//! The slots that the search for a chain of moves must visit. Of several slots that offer the same move, a search
//! prefers the first, so it can skip the others. That leaves a few slots per node, and some of those that have changed.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec,
    vec::Vec,
};

use super::{Rank, Rebalancer};

/// An index of the unpinned slots.
pub(super) struct Candidates {
    /// The slots of each node that had not changed when the index was built.
    unchanged: Vec<Unchanged>,
    /// The slots that have changed or lack a replica, by their nodes now and before. All slots of a set offer the
    /// same moves. In a small cluster, the sets are far fewer than the slots.
    changed: BTreeMap<[Vec<Rank>; 2], BTreeSet<usize>>,
    /// Whether each slot is in `changed`, which it never leaves.
    is_changed: Vec<bool>,
}

/// Any move of such a slot costs 1, so the slots of a node differ only in the failure domains that are taken.
#[derive(Clone, Default)]
struct Unchanged {
    /// In ascending order.
    slots: Vec<usize>,
    /// All slots before this position have changed.
    first: usize,
    /// For some failure domains, the position before which no unchanged slot can move there.
    first_for_group: BTreeMap<u32, usize>,
}

impl Candidates {
    pub(super) fn new(balance: &Rebalancer) -> Self {
        let mut candidates = Self {
            unchanged: vec![Unchanged::default(); balance.want.len()],
            changed: BTreeMap::new(),
            is_changed: vec![false; balance.slots.len()],
        };

        for slot in (0..balance.slots.len()).filter(|&slot| !balance.is_pinned(slot)) {
            let replicas = balance.slots.of(slot);
            if replicas.len() < balance.copies || replicas != balance.before.of(slot) {
                candidates.after_move(balance, slot);
                continue;
            }

            for &rank in replicas {
                if let Some(unchanged) = candidates.unchanged.get_mut(rank as usize) {
                    unchanged.slots.push(slot);
                }
            }
        }
        candidates
    }

    /// The first slot for each possible move, in ascending order.
    pub(super) fn slots(&mut self, balance: &Rebalancer) -> Vec<usize> {
        let mut slots: Vec<usize> = self.changed.values().filter_map(BTreeSet::first).copied().collect();
        let is_unchanged = |slot: usize| self.is_changed.get(slot) == Some(&false);

        for (rank, node) in (0..).zip(&mut self.unchanged) {
            let Some(first) = advance(&node.slots, &mut node.first, is_unchanged) else { continue };
            slots.push(first);

            // That slot can move to any failure domain but those of its other replicas.
            for &other in balance.slots.of(first).iter().filter(|&&other| other != rank) {
                let group = balance.group_of(other);
                let can_move = |slot| is_unchanged(slot) && !balance.has_group(slot, group, Some(rank));
                let position = node.first_for_group.entry(group).or_insert(node.first);
                slots.extend(advance(&node.slots, position, can_move));
            }
        }

        slots.sort_unstable();
        slots.dedup();
        slots
    }

    /// Must be called before a replica of a slot moves.
    pub(super) fn before_move(&mut self, balance: &Rebalancer, slot: usize) {
        let key = key_of(balance, slot);
        let Some(slots) = self.changed.get_mut(&key) else { return };
        slots.remove(&slot);
        if slots.is_empty() {
            self.changed.remove(&key);
        }
    }

    /// Must be called after a replica of a slot has moved.
    pub(super) fn after_move(&mut self, balance: &Rebalancer, slot: usize) {
        self.changed.entry(key_of(balance, slot)).or_default().insert(slot);
        if let Some(is_changed) = self.is_changed.get_mut(slot) {
            *is_changed = true;
        }
    }
}

/// The nodes of a slot now and before, each sorted.
fn key_of(balance: &Rebalancer, slot: usize) -> [Vec<Rank>; 2] {
    let mut nodes = [balance.slots.of(slot).to_vec(), balance.before.of(slot).to_vec()];
    for list in &mut nodes {
        list.sort_unstable();
    }
    nodes
}

/// Advances a position to the next slot for which the condition holds, and returns that slot.
fn advance(slots: &[usize], position: &mut usize, condition: impl Fn(usize) -> bool) -> Option<usize> {
    loop {
        let slot = *slots.get(*position)?;
        if condition(slot) {
            return Some(slot);
        }
        *position += 1;
    }
}
