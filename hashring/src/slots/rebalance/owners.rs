//! Selects the owner (primary) of each slot among its replicas. This moves no data, but balances the extra
//! work of owners.

use alloc::{vec, vec::Vec};
use core::cmp::Reverse;

use super::{Rank, Rebalancer, add, get};
use crate::slots::apportion::{Claim, apportion};

/// How the search reached a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reached {
    Not,
    /// It owns too many slots; paths start here.
    Start,
    /// It takes over this slot from this node.
    By {
        from: Rank,
        slot: usize,
    },
}

impl Rebalancer {
    /// Gives each node its share of owned slots, as closely as its replicas permit: first by direct changes
    /// between two replicas, then along chains of slots. A slot keeps its owner unless that owns too many.
    pub(super) fn owners(&mut self) {
        let mut owners = self.count_owners();
        self.promote_directly(&mut owners);
        self.promote_along_chains(&mut owners);
    }

    /// Passes each slot whose owner has too many to the replica with the largest deficit.
    fn promote_directly(&mut self, owners: &mut Owners) {
        for slot in 0..self.slots.len() {
            let Some(from) = self.at(slot, 0) else { continue };
            if !owners.owns_too_many(from) || self.is_pinned(slot) {
                continue;
            }

            let replicas = self.slots.of(slot).iter().copied();
            let neediest = replicas.max_by_key(|&rank| (owners.deficit_of(rank), Reverse(rank)));
            if let Some(to) = neediest.filter(|&rank| owners.deficit_of(rank) > 0) {
                self.slots.promote(slot, to);
                owners.transfer(from, to);
            }
        }
    }

    /// Fills each remaining deficit along a chain of nodes, each of which passes one slot to the next.
    fn promote_along_chains(&mut self, owners: &mut Owners) {
        let lacking: u64 = (0..).take(owners.want.len()).map(|rank| owners.deficit_of(rank)).sum();
        let mut owned = self.owned_slots();

        for _ in 0..lacking {
            let Some((reached, end)) = self.nearest(owners, &owned) else { return };

            // Follow the path backwards. Only its two ends change their number of slots.
            let mut to = end;
            for _ in 0..reached.len() {
                let Some(&Reached::By { from, slot }) = reached.get(to as usize) else { break };
                self.slots.promote(slot, to);
                give(&mut owned, slot, from, to);
                to = from;
            }
            owners.transfer(to, end);
        }
    }

    /// The unpinned slots that each node owns.
    fn owned_slots(&self) -> Vec<Vec<usize>> {
        let mut owned = vec![vec![]; self.want.len()];
        for slot in (0..self.slots.len()).filter(|&slot| !self.is_pinned(slot)) {
            if let Some(list) = self.at(slot, 0).and_then(|rank| owned.get_mut(rank as usize)) {
                list.push(slot);
            }
        }
        owned
    }

    /// Counts the slots that each node owns, and decides how many it should own.
    fn count_owners(&self) -> Owners {
        let nodes = self.want.len();
        let mut have = vec![0; nodes];
        let mut fixed = vec![0; nodes];
        let mut copies = vec![0; nodes];
        for (slot, replicas) in self.slots.iter().enumerate() {
            let Some(&owner) = replicas.first() else { continue };
            add(&mut have, owner, 1);
            if self.is_pinned(slot) {
                add(&mut fixed, owner, 1);
            } else {
                for &rank in replicas {
                    add(&mut copies, rank, 1);
                }
            }
        }

        // A node owns at least its pinned slots, and at most those and the others of which it has a replica.
        let claim = |(rank, &weight): (Rank, &u64)| {
            let min = get(&fixed, rank);
            Claim { weight, min, max: min + get(&copies, rank), have: get(&have, rank) }
        };
        let claims: Vec<Claim> = (0..).zip(&self.weights).map(claim).collect();
        let want = apportion(have.iter().sum(), &claims);
        Owners { have, want }
    }

    /// A breadth-first search from the nodes that own too many slots to the nearest one that owns too few.
    fn nearest(&self, owners: &Owners, owned: &[Vec<usize>]) -> Option<(Vec<Reached>, Rank)> {
        let mut reached = vec![Reached::Not; owners.want.len()];
        let mut queue: Vec<Rank> =
            (0..).take(reached.len()).filter(|&rank| owners.owns_too_many(rank)).collect();
        for &rank in &queue {
            if let Some(place) = reached.get_mut(rank as usize) {
                *place = Reached::Start;
            }
        }

        // Each node enters the queue once.
        let mut next = 0;
        while let Some(&from) = queue.get(next) {
            next += 1;
            for &slot in owned.get(from as usize)? {
                for &to in self.slots.of(slot) {
                    let Some(place @ Reached::Not) = reached.get_mut(to as usize) else { continue };
                    *place = Reached::By { from, slot };
                    if owners.deficit_of(to) > 0 {
                        return Some((reached, to));
                    }
                    queue.push(to);
                }
            }
        }
        None
    }
}

/// Moves a slot from one node's list to another's.
fn give(owned: &mut [Vec<usize>], slot: usize, from: Rank, to: Rank) {
    if let Some(list) = owned.get_mut(from as usize) {
        list.retain(|&other| other != slot);
    }
    if let Some(list) = owned.get_mut(to as usize) {
        list.push(slot);
    }
}

/// The number of slots that each node owns, and its target.
struct Owners {
    have: Vec<u64>,
    want: Vec<u64>,
}

impl Owners {
    fn owns_too_many(&self, rank: Rank) -> bool {
        get(&self.have, rank) > get(&self.want, rank)
    }

    fn deficit_of(&self, rank: Rank) -> u64 {
        get(&self.want, rank).saturating_sub(get(&self.have, rank))
    }

    fn transfer(&mut self, from: Rank, to: Rank) {
        add(&mut self.have, from, -1);
        add(&mut self.have, to, 1);
    }
}
