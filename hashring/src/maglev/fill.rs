//! Assigns slots to nodes (section 3.4 of the paper).

use alloc::{collections::BinaryHeap, vec, vec::Vec};
use core::cmp::Reverse;

use super::size::MaglevSize;

/// A node's permutation of the slots: start at `offset` and advance by `skip`, wrapping around. The weight
/// determines how often the node claims a slot.
#[derive(Clone, Copy, Debug)]
pub(super) struct Permutation {
    pub(super) node: u32,
    pub(super) offset: u32,
    pub(super) skip: u32,
    pub(super) weight: u32,
}

/// Marks a free slot. No node has this number.
pub(super) const VACANT: u32 = u32::MAX;

/// The node of each slot. Requires at least as many slots as nodes; otherwise some nodes would find none.
pub(super) fn fill(size: MaglevSize, mut permutations: Vec<Permutation>) -> Vec<u32> {
    let mut slots = Slots { size: size.get(), taken: vec![VACANT; size.get() as usize] };
    let mut free = slots.taken.len();
    let heaviest = permutations.iter().map(|permutation| permutation.weight).max().unwrap_or(0);

    // With equal weights, the nodes simply take turns.
    if permutations.iter().all(|permutation| permutation.weight == heaviest) {
        while free > 0 && !permutations.is_empty() {
            for permutation in permutations.iter_mut().take(free) {
                slots.claim_next(permutation);
            }
            free = free.saturating_sub(permutations.len());
        }
        return slots.taken;
    }

    // In each round, a node takes a slot if `rounds · weight ≥ slots taken · heaviest weight`. So the next
    // round of each node is known in advance, and a heap of these rounds avoids asking every node in every
    // round.
    let first_turn = |index| Reverse(Turn { round: 1, index, claimed: 0 });
    let mut turns: BinaryHeap<_> = (0..permutations.len()).map(first_turn).collect();
    while free > 0 {
        let Some(Reverse(turn)) = turns.pop() else { break };
        let Some(permutation) = permutations.get_mut(turn.index) else { break };
        slots.claim_next(permutation);
        free -= 1;

        let claimed = turn.claimed + 1;
        let due = (claimed * u64::from(heaviest)).div_ceil(u64::from(permutation.weight));
        turns.push(Reverse(Turn { round: due.max(turn.round + 1), index: turn.index, claimed }));
    }
    slots.taken
}

/// When a node claims its next slot.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    round: u64,
    /// The position of the node's permutation.
    index: usize,
    /// The number of slots that the node has so far.
    claimed: u64,
}

/// Like [`fill`], but with sums and products of floats as Envoy computes them: rounding gives some nodes
/// their turn a round later, which moves a few slots.
#[cfg(feature = "compat")]
pub(super) fn fill_as_envoy(size: MaglevSize, mut permutations: Vec<Permutation>) -> Vec<u32> {
    let mut slots = Slots { size: size.get(), taken: vec![VACANT; size.get() as usize] };
    let total: f64 = permutations.iter().map(|permutation| f64::from(permutation.weight)).sum();
    let share = |permutation: &Permutation| f64::from(permutation.weight) / total;
    let heaviest = permutations.iter().map(share).fold(0.0, f64::max);

    // The share of a node times the round must reach this before it takes its next slot.
    let mut due = vec![0.0; permutations.len()];
    let mut free = slots.taken.len();
    for round in 1_u32.. {
        for (permutation, due) in permutations.iter_mut().zip(&mut due) {
            if free == 0 {
                return slots.taken;
            }
            if f64::from(round) * share(permutation) >= *due {
                *due += heaviest;
                slots.claim_next(permutation);
                free -= 1;
            }
        }
    }
    slots.taken
}

struct Slots {
    size: u32,
    taken: Vec<u32>,
}

impl Slots {
    /// Claims the first free slot in the node's permutation. Over all calls it visits each slot at most once,
    /// because the slots that it has passed are taken.
    fn claim_next(&mut self, permutation: &mut Permutation) {
        for _ in 0..self.size {
            let slot = permutation.offset as usize;
            permutation.offset += permutation.skip;
            if permutation.offset >= self.size {
                permutation.offset -= self.size;
            }

            if let Some(taken @ &mut VACANT) = self.taken.get_mut(slot) {
                *taken = permutation.node;
                return;
            }
        }
    }
}
