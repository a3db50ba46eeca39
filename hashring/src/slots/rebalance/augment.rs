//! Chains of moves, for replicas that no single move can place: one node gives a replica to a second, which
//! gives a replica of another slot to a third.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use super::{Rank, Rebalancer, candidates::Candidates};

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

/// One round of a search, which extends the paths that the last round has found by one move.
struct Round<'a> {
    /// The number of moves of those paths.
    moves: u32,
    before: &'a [Option<Reached>],
    reached: &'a mut [Option<Reached>],
    /// For each cost, the failure domains to which this round has found no move of that cost yet. These are
    /// all domains if the cost has no entry.
    blocked: BTreeMap<i64, Vec<u32>>,
    has_changed: bool,
}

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

        let mut candidates = Candidates::new(self);
        for _ in 0..lacking {
            let reached = self.reach(&candidates.slots(self));
            let Some(end) = self.cheapest_end(&reached) else { return };
            self.walk_back(&reached, end, &mut candidates);
        }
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

        for moves in (0..).take(self.want.len() + 1) {
            let before = reached.clone();
            let blocked = BTreeMap::new();
            let mut round =
                Round { moves, before: &before, reached: &mut reached, blocked, has_changed: false };
            for &slot in slots {
                self.relax(slot, &mut round);
            }
            if !round.has_changed {
                break;
            }
        }
        reached
    }

    /// Tries the moves of one slot. A move starts at a missing replica, or at a node that the last round has reached.
    fn relax(&self, slot: usize, round: &mut Round<'_>) {
        let replicas = self.slots.of(slot);
        if round.moves == 0 && replicas.len() < self.copies {
            self.extend_path(Reached::START, Hop { from: None, slot }, round);
        }

        for &rank in replicas {
            if let Some(path) = path_to(round.before, rank)
                && path.moves == round.moves
            {
                self.extend_path(path, Hop { from: Some(rank), slot }, round);
            }
        }
    }

    /// Tries to move one replica to the nodes that had its slot before, and to all others.
    fn extend_path(&self, path: Reached, hop: Hop, round: &mut Round<'_>) {
        // Taking a replica away from a node refunds what it cost to put it there.
        let cost = path.cost - hop.from.map_or(0, |rank| self.cost_on(hop.slot, rank));

        let to_old_node = Reached { cost, moves: path.moves + 1, by: Some(hop) };
        for &to in self.before.of(hop.slot) {
            self.try_move(to, to_old_node, hop, round);
        }

        let to_new_node = Reached { cost: cost + 1, ..to_old_node };
        if self.unblocks_a_group(to_new_node.cost, hop, round) {
            for to in (0..).take(self.want.len()) {
                self.try_move(to, to_new_node, hop, round);
            }
        }
    }

    /// Notes the failure domains to which a replica can move, and returns whether the round had no move of this cost
    /// to one of them. That happens at most once per replica of a slot, since each time fewer domains stay blocked.
    fn unblocks_a_group(&self, cost: i64, Hop { from, slot }: Hop, round: &mut Round<'_>) -> bool {
        let Some(blocked) = round.blocked.get_mut(&cost) else {
            let others = self.slots.of(slot).iter().filter(|&&rank| Some(rank) != from);
            round.blocked.insert(cost, others.map(|&rank| self.group_of(rank)).collect());
            return true;
        };

        let count = blocked.len();
        blocked.retain(|&group| self.has_group(slot, group, from));
        blocked.len() < count
    }

    /// Records a path to a node if it is the cheapest so far, and if its last move is allowed.
    fn try_move(&self, to: Rank, path: Reached, Hop { from, slot }: Hop, round: &mut Round<'_>) {
        let Some(known) = round.reached.get_mut(to as usize) else { return };
        if !path.is_better_than(*known) {
            return;
        }

        let shares_domain = self.has_group(slot, self.group_of(to), from);
        if shares_domain || Some(to) == from || self.is_draining(to) {
            return;
        }

        *known = Some(path);
        round.has_changed = true;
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
    fn walk_back(&mut self, reached: &[Option<Reached>], end: Rank, candidates: &mut Candidates) {
        self.adjust(end, 1);
        let mut to = end;
        for _ in 0..=reached.len() {
            let Some(Hop { from, slot }) = path_to(reached, to).and_then(|path| path.by) else {
                self.adjust(to, -1);
                return;
            };
            candidates.before_move(self, slot);
            self.slots.put(slot, from, to);
            candidates.after_move(self, slot);

            let Some(from) = from else { return };
            to = from;
        }
    }
}

fn path_to(reached: &[Option<Reached>], rank: Rank) -> Option<Reached> {
    reached.get(rank as usize).copied().flatten()
}
