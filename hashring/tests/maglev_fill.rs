//! How Maglev fills its table from given permutations. The public API cannot choose these.

#[path = "../src/maglev/fill.rs"]
mod fill;

// `fill.rs` imports `MaglevSize` from `super::size`.
use quorate_hashring as size;
use quorate_hashring::MaglevSize;
use quorate_machine::Rng;

use self::fill::{Permutation, VACANT, fill, fill_as_envoy};

fn filled(size: u32, permutations: &[(u32, u32, u32)]) -> Vec<u32> {
    let permutation = |(node, &(offset, skip, weight))| Permutation { node, offset, skip, weight };
    fill(MaglevSize::new(size).expect("a prime"), (0..).zip(permutations).map(permutation).collect())
}

/// Permutations and results of a Go implementation that hashes with SipHash: three nodes, and then two of
/// them.
#[test]
fn the_permutations_of_go_maglev_give_its_table() {
    assert_eq!(filled(7, &[(2, 4, 1), (0, 5, 1), (1, 2, 1)]), [1, 2, 0, 2, 0, 1, 0]);
    assert_eq!(filled(7, &[(2, 4, 1), (1, 2, 1)]), [0, 1, 0, 1, 0, 1, 0]);
    assert_eq!(filled(7, &[]), [VACANT; 7], "terminates without nodes");
}

/// The naive algorithm, which visits every node in every round.
fn by_rounds(size: u32, permutations: &[(u32, u32, u32)]) -> Vec<u32> {
    let heaviest = permutations.iter().map(|&(_, _, weight)| u64::from(weight)).max().expect("some");
    let mut taken = vec![VACANT; size as usize];
    let mut had = vec![0_u64; permutations.len()];
    for round in 1_u64.. {
        for (node, &(offset, skip, weight)) in permutations.iter().enumerate() {
            if round * u64::from(weight) < had[node] * heaviest {
                continue;
            }
            let slot = |step| (u64::from(offset) + step * u64::from(skip)) % u64::from(size);
            let free = |&slot: &usize| taken[slot] == VACANT;
            let permutations = (0..u64::from(size)).map(|step| usize::try_from(slot(step)).expect("small"));
            let Some(slot) = permutations.into_iter().find(free) else { return taken };
            taken[slot] = u32::try_from(node).expect("few");
            had[node] += 1;
        }
    }
    taken
}

/// A share of 5 of 21 is not exact, and neither are sums of shares.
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
    let mut rng = Rng::new(1);
    let mut below = |bound: u64| u32::try_from(rng.below(bound)).expect("small");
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
