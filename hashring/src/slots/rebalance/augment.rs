//! Chains of moves, for replicas that no single move can place: one node gives a replica to a second, which
//! gives a replica of another slot to a third.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec,
    vec::Vec,
};
use core::cmp::Reverse;

use super::{Rank, Rebalancer};

/// The cheapest way to reach a node: how many more replicas end up on nodes that did not have them before,
/// the number of moves, and the previous node.
#[derive(Clone, Copy, Debug)]
struct Reached {
    cost: i64,
    moves: u32,
    by: Option<Hop>,
}

/// The move that gives a node a replica.
#[derive(Clone, Copy, Debug)]
struct Hop {
    /// `None` if the replica was missing.
    from: Option<Rank>,
    slot: usize,
}

/// The unpinned slots, grouped by their nodes now and before. All slots of a group offer the same moves, and a search
/// prefers the first, so it can skip the others. In a small cluster, the groups are far fewer than the slots.
type Groups = BTreeMap<[Vec<Rank>; 2], BTreeSet<usize>>;

impl Reached {
    const START: Self = Self { cost: 0, moves: 0, by: None };

    fn is_better_than(self, other: Option<Self>) -> bool {
        other.is_none_or(|other| (self.cost, self.moves) < (other.cost, other.moves))
    }
}

impl Rebalancer {
    /// Sends replicas along shortest paths from nodes with an excess to nodes with a deficit until there is
    /// no such path. Among paths of equal cost it takes the one with the fewest moves, which never moves two
    /// replicas of a slot where one move is enough.
    pub(super) fn chains(&mut self) {
        // Each round places one replica.
        let lacking: u64 = (0..).take(self.want.len()).map(|rank| self.deficit_of(rank)).sum();
        if lacking == 0 {
            return;
        }

        let mut groups = Groups::new();
        for slot in (0..self.slots.len()).filter(|&slot| !self.is_pinned(slot)) {
            self.group_of_slot(&mut groups, slot).insert(slot);
        }

        for _ in 0..lacking {
            let mut slots: Vec<usize> = groups.values().filter_map(BTreeSet::first).copied().collect();
            slots.sort_unstable();

            let reached = self.reach(&slots);
            let Some(end) = self.cheapest_end(&reached) else { return };
            self.walk_back(&reached, end, &mut groups);
        }
    }

    fn group_of_slot<'a>(&self, groups: &'a mut Groups, slot: usize) -> &'a mut BTreeSet<usize> {
        let mut nodes = [self.slots.of(slot).to_vec(), self.before.of(slot).to_vec()];
        for list in &mut nodes {
            list.sort_unstable();
        }
        groups.entry(nodes).or_default()
    }

    /// The node with a deficit that has the cheapest path. Ties go to the fewest moves, then to the first
    /// name.
    fn cheapest_end(&self, reached: &[Option<Reached>]) -> Option<Rank> {
        let lacking = (0..).zip(reached).filter(|&(rank, _)| self.deficit_of(rank) > 0);
        let paths = lacking.filter_map(|(rank, path)| path.map(|path| (path.cost, path.moves, rank)));
        let (_cost, _moves, end) = paths.min()?;
        Some(end)
    }

    /// The cheapest path to each node (Bellman 1958). No cycle has a negative cost, so a path has at most as
    /// many moves as there are nodes.
    fn reach(&self, slots: &[usize]) -> Vec<Option<Reached>> {
        let mut reached: Vec<Option<Reached>> = vec![None; self.want.len()];
        for (rank, place) in (0..).zip(&mut reached) {
            if self.has_excess(rank) {
                *place = Some(Reached::START);
            }
        }

        for _ in 0..=self.want.len() {
            // Nodes with the highest cost, or without a path, come first.
            let before = reached.clone();
            let mut order: Vec<Rank> = (0..).take(before.len()).collect();
            order.sort_by_key(|&rank| path_to(&before, rank).map(|path| Reverse((path.cost, path.moves))));

            let mut has_changed = false;
            for &slot in slots {
                has_changed |= self.relax(slot, &mut reached, &before, &order);
            }
            if !has_changed {
                break;
            }
        }
        reached
    }

    /// Tries the moves of one slot that could shorten a path: to nodes that had the slot before, and to nodes
    /// whose current path costs more than a move to a new node. Returns whether any path got shorter.
    fn relax(
        &self,
        slot: usize,
        reached: &mut [Option<Reached>],
        before: &[Option<Reached>],
        order: &[Rank],
    ) -> bool {
        // A move starts at a missing replica, or at a node that has the slot and was reached before.
        let replicas = self.slots.of(slot);
        let missing = if replicas.len() < self.copies { Some((None, Reached::START)) } else { None };
        let held = replicas.iter().filter_map(|&rank| Some((Some(rank), path_to(before, rank)?)));

        let mut has_changed = false;
        for (from, path) in missing.into_iter().chain(held) {
            // Taking a replica away from a node refunds what it cost to put it there.
            let cost = path.cost - from.map_or(0, |rank| self.cost_on(slot, rank));
            let to_new_node = Reached { cost: cost + 1, moves: path.moves + 1, by: Some(Hop { from, slot }) };
            let worse = order.iter().take_while(|&&to| to_new_node.is_better_than(path_to(before, to)));

            for &to in self.before.of(slot).iter().chain(worse) {
                let shares_domain = self.has_group(slot, self.group_of(to), from);
                if shares_domain || Some(to) == from || self.is_draining(to) {
                    continue;
                }

                let Some(known) = reached.get_mut(to as usize) else { continue };
                let candidate = Reached { cost: cost + self.cost_on(slot, to), ..to_new_node };
                if candidate.is_better_than(*known) {
                    *known = Some(candidate);
                    has_changed = true;
                }
            }
        }
        has_changed
    }

    /// A node whose target is 0 is not used as an intermediate step either.
    fn is_draining(&self, rank: Rank) -> bool {
        super::get(&self.want, rank) == 0
    }

    /// The cost of a replica on a node: 0 if the node had it before, and otherwise 1.
    fn cost_on(&self, slot: usize, rank: Rank) -> i64 {
        i64::from(!self.before.of(slot).contains(&rank))
    }

    /// Makes the moves of the path to `end`, the last one first.
    fn walk_back(&mut self, reached: &[Option<Reached>], end: Rank, groups: &mut Groups) {
        self.adjust(end, 1);
        let mut to = end;
        for _ in 0..=reached.len() {
            let Some(Hop { from, slot }) = path_to(reached, to).and_then(|path| path.by) else {
                self.adjust(to, -1);
                return;
            };
            self.group_of_slot(groups, slot).remove(&slot);
            self.slots.put(slot, from, to);
            self.group_of_slot(groups, slot).insert(slot);

            let Some(from) = from else { return };
            to = from;
        }
    }
}

fn path_to(reached: &[Option<Reached>], rank: Rank) -> Option<Reached> {
    reached.get(rank as usize).copied().flatten()
}
