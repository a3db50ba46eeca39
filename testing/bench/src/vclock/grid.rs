//! Measures comparing and merging vector clocks, for a grid of sizes and causal relations.

use core::hint::black_box;

use quorate_machine::Rng;
use quorate_sim::harness::shuffle;
use quorate_vclock::{Causality, DenseClock};

use crate::{
    contest::{Contest, Entrant, Measurement},
    cpu::timed,
    vclock::clocks::{Crdts, Dense, Quorate, VectorClock},
};

const SIZES: [u64; 6] = [1, 3, 8, 32, 100, 1_000];

/// The distance between the numbers of two actors.
pub(super) const SPREAD: u64 = 0x9e37_79b9_7f4a;

/// The number of different pairs, which are used in turn.
const PAIRS: u64 = 8;

/// So many different pairs that the processor cannot learn their branches.
const DENSE_PAIRS: u64 = 4_096;

type Entries = Vec<(u64, u64)>;

fn actor(n: u64) -> u64 {
    n * SPREAD
}

/// A checksum that depends on each counter and on its position.
fn checksum(counters: impl Iterator<Item = u64>) -> u64 {
    counters.fold(0, |sum, counter| sum.wrapping_mul(31).wrapping_add(counter))
}

/// The checksum of the first `size` actors of a clock.
fn checksum_of<E: VectorClock>(clock: &E::Clock, size: u64) -> u64 {
    checksum((0..size).map(|n| E::get(clock, actor(n))))
}

/// Two clocks of `size` actors with this relation. If `disjoint`, at least one actor and up to a fifth of them
/// occur only in the second clock, and as many only in the first one if the relation allows it.
fn pair(size: u64, relation: Causality, disjoint: bool, seed: u64) -> (Entries, Entries) {
    let mut rng = Rng::new(seed);
    let counters: Entries = (0..size).map(|n| (actor(n), 2 + rng.below(6))).collect();
    let mut left = counters.clone();
    let mut right = counters;

    match relation {
        Causality::Before => advance(&mut right, &mut rng),
        Causality::After => advance(&mut left, &mut rng),
        Causality::Concurrent if !disjoint => {
            advance(&mut left, &mut rng);
            advance(&mut right, &mut rng);

            // Each clock gets a counter above all others, so that neither contains the other.
            if let ([(_, first), ..], [.., (_, last)]) = (&mut *left, &mut *right) {
                *first = 9;
                *last = 9;
            }
        }
        Causality::Concurrent | Causality::Equal => {}
    }

    if disjoint {
        let mut actors: Vec<u64> = (0..size).map(actor).collect();
        shuffle(&mut rng, &mut actors);

        let fifth = (actors.len() / 5).max(1);
        left.retain(|(actor, _)| !actors[..fifth].contains(actor));
        if relation == Causality::Concurrent {
            right.retain(|(actor, _)| !actors[fifth..2 * fifth].contains(actor));
        }
    }
    (left, right)
}

/// Increments about a third of the counters, and at least one.
fn advance(clock: &mut [(u64, u64)], rng: &mut Rng) {
    let certain = rng.below(clock.len() as u64);
    for (position, (_, counter)) in (0..).zip(clock) {
        if position == certain || rng.below(3) == 0 {
            *counter += 1;
        }
    }
}

fn pairs<E: VectorClock>(size: u64, relation: Causality, disjoint: bool) -> Vec<(E::Clock, E::Clock)> {
    let entries = (0..PAIRS).map(|seed| pair(size, relation, disjoint, seed));
    entries.map(|(left, right)| (E::from_entries(&left), E::from_entries(&right))).collect()
}

/// The entrants for one operation. Clocks with fixed members cannot have different actors, so they are left out
/// there.
macro_rules! entrants {
    ($entrant:ident($size:expr, $relation:expr, $disjoint:expr)) => {{
        let mut entrants = vec![$entrant::<Quorate>($size, $relation, $disjoint)];
        if !$disjoint {
            entrants.push(match $size {
                1 => $entrant::<Dense<1>>($size, $relation, $disjoint),
                3 => $entrant::<Dense<3>>($size, $relation, $disjoint),
                8 => $entrant::<Dense<8>>($size, $relation, $disjoint),
                32 => $entrant::<Dense<32>>($size, $relation, $disjoint),
                100 => $entrant::<Dense<100>>($size, $relation, $disjoint),
                _ => $entrant::<Dense<1000>>($size, $relation, $disjoint),
            });
        }
        entrants.push($entrant::<Crdts>($size, $relation, $disjoint));
        entrants
    }};
}

/// Each size and relation, and whether the two clocks have different actors.
fn cases() -> Vec<(u64, Causality, bool)> {
    use Causality::{Before, Concurrent, Equal};

    let mut cases = Vec::new();
    for size in SIZES {
        cases.extend([(size, Equal, false), (size, Before, false)]);

        // Clocks of a single actor can neither be concurrent nor have different actors.
        if size > 1 {
            cases.extend([(size, Concurrent, false), (size, Before, true), (size, Concurrent, true)]);
        }
    }
    cases
}

fn relation_label(size: u64, relation: Causality, disjoint: bool) -> String {
    let actors = if size == 1 { "actor" } else { "actors" };
    format!("{size} {actors}, {relation}{}", if disjoint { ", a fifth apart" } else { "" })
}

fn compare_entrant<E: VectorClock>(size: u64, relation: Causality, disjoint: bool) -> Entrant {
    let pairs = pairs::<E>(size, relation, disjoint);
    Entrant::new(E::NAME, move |times| {
        let cycle = pairs.iter().cycle().zip(0..times);
        cycle.map(|((left, right), _)| E::compare(black_box(left), black_box(right)) as u64).sum()
    })
}

pub(super) fn compare() -> Vec<Contest> {
    let contests = cases().into_iter().map(|(size, relation, disjoint)| Contest {
        label: relation_label(size, relation, disjoint),
        operations: 1,
        entrants: entrants!(compare_entrant(size, relation, disjoint)),
    });
    contests.collect()
}

/// The number of clocks that are prepared at once.
fn batch_size(size: u64) -> u64 {
    (65_536 / size).clamp(64, 2_048)
}

/// Merges prepared clocks. If `cloning`, the time includes cloning them.
fn merge_entrant<E: VectorClock>(size: u64, relation: Causality, disjoint: bool, cloning: bool) -> Entrant {
    let pairs = pairs::<E>(size, relation, disjoint);
    Entrant::prepared(E::NAME, move |times| {
        let mut work = Measurement::default();
        let mut cycle = pairs.iter().cycle();
        let mut remaining = times;
        while remaining > 0 {
            let count = remaining.min(batch_size(size));
            remaining -= count;

            let sources: Vec<_> = cycle.by_ref().zip(0..count).map(|(pair, _)| pair).collect();
            let mut merged = Vec::with_capacity(sources.len());
            let (time, ()) = if cloning {
                timed(|| {
                    for (ours, theirs) in &sources {
                        let mut clock = black_box(ours).clone();
                        E::merge(&mut clock, black_box(theirs.clone()));
                        merged.push(clock);
                    }
                })
            } else {
                let prepared: Vec<_> =
                    sources.iter().map(|(ours, theirs)| (ours.clone(), theirs.clone())).collect();
                timed(|| {
                    for (mut clock, theirs) in prepared {
                        E::merge(&mut clock, theirs);
                        merged.push(clock);
                    }
                })
            };

            work.time += time;
            // Later results repeat these.
            work.sum = checksum(merged.iter().take(pairs.len()).map(|clock| checksum_of::<E>(clock, size)));
        }
        work
    })
}

pub(super) fn merge() -> Vec<Contest> {
    fn cloning<E: VectorClock>(size: u64, relation: Causality, disjoint: bool) -> Entrant {
        merge_entrant::<E>(size, relation, disjoint, true)
    }

    fn in_place<E: VectorClock>(size: u64, relation: Causality, disjoint: bool) -> Entrant {
        merge_entrant::<E>(size, relation, disjoint, false)
    }

    let mut contests = Vec::new();
    for (size, relation, disjoint) in cases() {
        if relation != Causality::Concurrent {
            continue;
        }

        let label = |method: &str| {
            let apart = if disjoint { ", a fifth apart" } else { "" };
            format!("{size} actors{apart}, {method}")
        };
        contests.push(Contest {
            label: label("in place"),
            operations: 1,
            entrants: entrants!(in_place(size, relation, disjoint)),
        });
        contests.push(Contest {
            label: label("of clones"),
            operations: 1,
            entrants: entrants!(cloning(size, relation, disjoint)),
        });
    }
    contests
}

/// Merges clocks of 32 fixed members. `vec_clock` branches on each counter, which is fast only if there are
/// so few pairs that the processor learns them. It also records the receive event, so both do.
pub(super) fn dense_merge() -> Vec<Contest> {
    fn entrant<C: 'static>(
        name: &'static str,
        count: u64,
        make: fn(&DenseClock<32>) -> C,
        receive: impl Fn(&mut C, &DenseClock<32>) + 'static,
        counters: fn(&C) -> &[u64],
    ) -> Entrant {
        let pairs = (0..count).map(|seed| pair(32, Causality::Concurrent, false, seed));
        let pairs: Vec<_> =
            pairs.map(|(left, right)| (Dense::from_entries(&left), Dense::from_entries(&right))).collect();
        Entrant::prepared(name, move |times| {
            let mut work = Measurement::default();
            for _ in 0..times {
                let cycle = pairs.iter().cycle().zip(0..DENSE_PAIRS);
                let mut clocks: Vec<_> = cycle.map(|((ours, theirs), _)| (make(ours), *theirs)).collect();
                let (time, ()) = timed(|| {
                    for (ours, theirs) in &mut clocks {
                        receive(ours, black_box(theirs));
                    }
                });

                work.time += time;
                work.sum = checksum(clocks.iter().flat_map(|(ours, _)| counters(ours)).copied());
            }
            work
        })
    }

    let contest = |count| {
        let receive = |clock: &mut DenseClock<32>, other: &DenseClock<32>| {
            clock.merge(other);
            let _ = clock.increment(0);
        };
        let ours = entrant(Dense::<32>::NAME, count, Clone::clone, receive, |clock| clock.counters());

        let make =
            |clock: &DenseClock<32>| vec_clock::new(clock.counters().to_vec(), 0).expect("slot 0 exists");
        let receive = |clock: &mut vec_clock::VecClock<u64>, other: &DenseClock<32>| {
            clock.nocheck_time_by(other.counters());
        };
        let theirs = entrant("vec_clock", count, make, receive, vec_clock::VecClock::as_slice);
        Contest {
            label: format!("32 actors, {count} pairs"),
            operations: DENSE_PAIRS,
            entrants: vec![ours, theirs],
        }
    };
    [PAIRS, DENSE_PAIRS].map(contest).into()
}

#[cfg(test)]
mod tests {
    use quorate_vclock::VClock;

    use super::{Causality, Quorate, VectorClock, compare_entrant, merge_entrant};
    use crate::contest::check_all;

    /// Finds all clocks equal, and copies instead of merging.
    struct Wrong;

    impl VectorClock for Wrong {
        const NAME: &'static str = "wrong";
        type Clock = VClock<u64>;

        fn from_entries(entries: &[(u64, u64)]) -> Self::Clock {
            Quorate::from_entries(entries)
        }

        fn compare(_: &Self::Clock, _: &Self::Clock) -> Causality {
            Causality::Equal
        }

        fn merge(left: &mut Self::Clock, right: Self::Clock) {
            *left = right;
        }

        fn get(clock: &Self::Clock, actor: u64) -> u64 {
            clock.get(&actor)
        }
    }

    #[test]
    #[should_panic(expected = "the results differ")]
    fn an_entrant_that_finds_all_clocks_equal_is_rejected() {
        check_all(
            [compare_entrant::<Quorate>, compare_entrant::<Wrong>]
                .map(|entrant| entrant(8, Causality::Before, false)),
        );
    }

    #[test]
    #[should_panic(expected = "the results differ")]
    fn an_entrant_that_copies_instead_of_merging_is_rejected() {
        check_all(
            [merge_entrant::<Quorate>, merge_entrant::<Wrong>]
                .map(|entrant| entrant(8, Causality::Concurrent, false, false)),
        );
    }
}
