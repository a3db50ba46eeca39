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
    let mut turns: BinaryHeap<_> =
        (0..permutations.len()).map(|permutation| Reverse((1_u64, permutation, 0_u64))).collect();
    while free > 0 {
        let Some(Reverse((round, index, had))) = turns.pop() else { break };
        let Some(permutation) = permutations.get_mut(index) else { break };
        slots.claim_next(permutation);
        free -= 1;
        let due = ((had + 1) * u64::from(heaviest)).div_ceil(u64::from(permutation.weight));
        turns.push(Reverse((due.max(round + 1), index, had + 1)));
    }
    slots.taken
}

/// Like [`fill`], but with sums and products of floats as Envoy computes them: rounding gives some nodes
/// their turn a round later, which moves a few slots.
#[cfg(feature = "compat")]
pub(super) fn fill_as_envoy(size: MaglevSize, mut permutations: Vec<Permutation>) -> Vec<u32> {
    let mut slots = Slots { size: size.get(), taken: vec![VACANT; size.get() as usize] };
    let total: f64 = permutations.iter().map(|permutation| f64::from(permutation.weight)).sum();
    let heaviest =
        permutations.iter().map(|permutation| f64::from(permutation.weight) / total).fold(0.0, f64::max);
    // The share of a node times the round must reach this before it takes its next slot.
    let mut due = vec![0.0; permutations.len()];
    let mut free = slots.taken.len();
    for round in 1_u32.. {
        for (permutation, due) in permutations.iter_mut().zip(&mut due) {
            if free == 0 {
                return slots.taken;
            }
            if f64::from(round) * (f64::from(permutation.weight) / total) >= *due {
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

#[cfg(test)]
mod tests {
    #[cfg(feature = "compat")]
    use super::fill_as_envoy;
    use super::{MaglevSize, Permutation, Vec, fill};

    fn filled(size: u32, permutations: &[(u32, u32, u32)]) -> Vec<u32> {
        let permutation = |(node, &(offset, skip, weight))| Permutation { node, offset, skip, weight };
        fill(MaglevSize::new(size).expect("a prime"), (0..).zip(permutations).map(permutation).collect())
    }

    /// Permutations and results of a Go implementation that hashes with SipHash: three nodes, and then two of
    /// them.
    #[test]
    fn permutations_of_go_maglev_fill_as_there() {
        assert_eq!(filled(7, &[(2, 4, 1), (0, 5, 1), (1, 2, 1)]), [1, 2, 0, 2, 0, 1, 0]);
        assert_eq!(filled(7, &[(2, 4, 1), (1, 2, 1)]), [0, 1, 0, 1, 0, 1, 0]);
        assert_eq!(filled(7, &[]), [super::VACANT; 7], "terminates without nodes");
    }

    /// The naive algorithm, which visits every node in every round.
    fn by_rounds(size: u32, permutations: &[(u32, u32, u32)]) -> Vec<u32> {
        let heaviest = permutations.iter().map(|&(_, _, weight)| u64::from(weight)).max().expect("some");
        let mut taken = alloc::vec![super::VACANT; size as usize];
        let mut had = alloc::vec![0_u64; permutations.len()];
        for round in 1_u64.. {
            for (node, &(offset, skip, weight)) in permutations.iter().enumerate() {
                if round * u64::from(weight) < had[node] * heaviest {
                    continue;
                }
                let slot = |step| (u64::from(offset) + step * u64::from(skip)) % u64::from(size);
                let free = |&slot: &usize| taken[slot] == super::VACANT;
                let permutations =
                    (0..u64::from(size)).map(|step| usize::try_from(slot(step)).expect("small"));
                let Some(slot) = permutations.into_iter().find(free) else { return taken };
                taken[slot] = u32::try_from(node).expect("few");
                had[node] += 1;
            }
        }
        taken
    }

    /// A share of 5 of 21 is not exact, and neither are sums of shares.
    #[cfg(feature = "compat")]
    #[test]
    fn floats_change_few_slots_and_none_of_equal_nodes() {
        let size = MaglevSize::new(1009).expect("a prime");
        let tables = |weights: &[u32]| {
            let permutation = |(node, &weight): (u32, &u32)| Permutation {
                node,
                offset: 7 * node,
                skip: 1 + 31 * node,
                weight,
            };
            let permutations: Vec<_> = (0..).zip(weights).map(permutation).collect();
            (fill(size, permutations.clone()), fill_as_envoy(size, permutations))
        };
        let (exact, rounded) = tables(&[1, 1, 1, 1, 1, 1, 1]);
        assert_eq!(exact, rounded);
        let (exact, rounded) = tables(&[5, 7, 9]);
        let differ = exact.iter().zip(&rounded).filter(|(one, other)| one != other).count();
        assert_eq!(differ, 2);
    }

    #[test]
    fn weighted_turns_are_the_rounds_of_the_rule() {
        let mut state = 1_u64;
        let mut below = |bound: u64| {
            state = state.wrapping_add(crate::hash::GOLDEN);
            u32::try_from((u128::from(crate::hash::mix(state)) * u128::from(bound)) >> 64).expect("small")
        };
        for size in [2, 7, 31, 101, 1009] {
            for weights in [1, 2, 3, 10, 1_000_000] {
                let count = 1 + below(u64::from(size.min(12)));
                let permutations: Vec<_> = (0..count)
                    .map(|_| (below(size.into()), 1 + below(u64::from(size) - 1), 1 + below(weights)))
                    .collect();
                assert_eq!(
                    filled(size, &permutations),
                    by_rounds(size, &permutations),
                    "{size}: {permutations:?}"
                );
            }
        }
    }
}
