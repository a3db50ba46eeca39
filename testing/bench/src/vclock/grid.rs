//! Vector clocks of many sizes, with all relations.

use core::hint::black_box;

use quorate_machine::Rng;
use quorate_vclock::{Causality, DenseClock, VClock};

use crate::{
    contest::{Contest, Entrant, Work},
    cpu::timed,
    vclock::clocks::{Clocks, Dense, Hashed, Sorted, Tree},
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
fn checksum_of<E: Clocks>(clock: &E::Clock, size: u64) -> u64 {
    checksum((0..size).map(|n| E::get(clock, actor(n))))
}

/// Two clocks of `size` actors with this relation. If `disjoint`, at least one actor and up to a fifth of them occur only in
/// the second clock, and as many only in the first one if the relation allows it.
fn pair(size: u64, relation: Causality, disjoint: bool, seed: u64) -> (Entries, Entries) {
    let mut rng = Rng::new(seed);
    let counters: Entries = (0..size).map(|n| (actor(n), 2 + rng.below(6))).collect();
    let (mut left, mut right) = (counters.clone(), counters);
    let mut ahead = |clock: &mut Entries| {
        let certain = rng.below(size);
        for (at, (_, counter)) in (0..).zip(clock) {
            *counter += u64::from(at == certain || rng.below(3) == 0);
        }
    };
    match relation {
        Causality::Before => ahead(&mut right),
        Causality::After => ahead(&mut left),
        Causality::Concurrent if !disjoint => {
            // Each clock is ahead in some actors, starting with the first, so that neither contains the other.
            ahead(&mut left);
            ahead(&mut right);
            if let ([first, ..], [.., last]) = (&mut *left, &mut *right) {
                (first.1, last.1) = (9, 9);
            }
        }
        Causality::Concurrent | Causality::Equal => {}
    }
    if disjoint {
        let alone = (size / 5).max(1);
        let mut places: Vec<u64> = (0..size).collect();
        for at in (1..places.len()).rev() {
            places.swap(at, usize::try_from(rng.below(at as u64 + 1)).unwrap_or(0));
        }
        let mut places = places.into_iter().map(actor);
        let rights: Vec<u64> = places.by_ref().take(usize::try_from(alone).unwrap_or(1)).collect();
        left.retain(|(actor, _)| !rights.contains(actor));
        if relation == Causality::Concurrent {
            let lefts: Vec<u64> = places.take(usize::try_from(alone).unwrap_or(1)).collect();
            right.retain(|(actor, _)| !lefts.contains(actor));
        }
    }
    (left, right)
}

fn pairs<E: Clocks>(size: u64, relation: Causality, disjoint: bool) -> Vec<(E::Clock, E::Clock)> {
    let made = (0..PAIRS).map(|seed| pair(size, relation, disjoint, seed));
    made.map(|(left, right)| (E::make(&left), E::make(&right))).collect()
}

/// The entrants for one operation. Clocks with fixed members cannot have different actors, so they are left out there.
macro_rules! entrants {
    ($entrant:ident($size:expr, $relation:expr, $disjoint:expr)) => {{
        let mut entrants = vec![$entrant::<Sorted>($size, $relation, $disjoint)];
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
        entrants.push($entrant::<Tree>($size, $relation, $disjoint));
        entrants.push($entrant::<Hashed>($size, $relation, $disjoint));
        entrants
    }};
}

fn cases() -> impl Iterator<Item = (u64, Causality, bool)> {
    use Causality::{Before, Concurrent, Equal};
    let all = SIZES.into_iter().flat_map(|size| {
        [(Equal, false), (Before, false), (Concurrent, false), (Before, true), (Concurrent, true)]
            .map(|(relation, disjoint)| (size, relation, disjoint))
    });
    // One actor alone can neither be concurrent nor different.
    all.filter(|(size, relation, disjoint)| *size > 1 || (*relation != Concurrent && !disjoint))
}

fn named(size: u64, relation: Causality, disjoint: bool) -> String {
    let actors = if size == 1 { "actor" } else { "actors" };
    format!("{size} {actors}, {relation}{}", if disjoint { ", a fifth apart" } else { "" })
}

fn compares<E: Clocks>(size: u64, relation: Causality, disjoint: bool) -> Entrant {
    let pairs = pairs::<E>(size, relation, disjoint);
    Entrant::new(E::NAME, move |times| {
        let each = pairs.iter().cycle().zip(0..times);
        each.map(|((left, right), _)| E::compare(black_box(left), black_box(right)) as u64).sum()
    })
}

pub(super) fn compare() -> Vec<Contest> {
    let contests = cases().map(|(size, relation, disjoint)| Contest {
        what: named(size, relation, disjoint),
        things: 1,
        entrants: entrants!(compares(size, relation, disjoint)),
    });
    contests.collect()
}

/// The number of clocks that are prepared at once.
fn chunk(size: u64) -> u64 {
    (65_536 / size).clamp(64, 2_048)
}

/// Merges prepared clocks. If `cloning`, the preparation is a part of the work.
fn merges<E: Clocks>(size: u64, relation: Causality, disjoint: bool, cloning: bool) -> Entrant {
    let pairs = pairs::<E>(size, relation, disjoint);
    Entrant::prepared(E::NAME, move |times| {
        let mut work = Work::default();
        let mut each = pairs.iter().cycle();
        let mut left = times;
        while left > 0 {
            let part = left.min(chunk(size));
            left -= part;
            let sources: Vec<_> = each.by_ref().zip(0..part).map(|(pair, _)| pair).collect();
            let mut merged = Vec::with_capacity(sources.len());
            let (time, ()) = if cloning {
                timed(|| {
                    for (ours, theirs) in &sources {
                        let mut clock = black_box(ours).clone();
                        E::merge(&mut clock, theirs, E::spare(theirs));
                        merged.push(clock);
                    }
                })
            } else {
                let prepared: Vec<_> =
                    sources.iter().map(|(ours, theirs)| (ours.clone(), theirs, E::spare(theirs))).collect();
                timed(|| {
                    for (mut clock, theirs, spare) in prepared {
                        E::merge(&mut clock, theirs, spare);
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
    fn cloning<E: Clocks>(size: u64, relation: Causality, disjoint: bool) -> Entrant {
        merges::<E>(size, relation, disjoint, true)
    }
    fn in_place<E: Clocks>(size: u64, relation: Causality, disjoint: bool) -> Entrant {
        merges::<E>(size, relation, disjoint, false)
    }
    let mut contests = Vec::new();
    for (size, relation, disjoint) in cases().filter(|(_, relation, _)| *relation == Causality::Concurrent) {
        let what = |how: &str| {
            let apart = if disjoint { ", a fifth apart" } else { "" };
            format!("{size} actors{apart}, {how}")
        };
        contests.push(Contest {
            what: what("in place"),
            things: 1,
            entrants: entrants!(in_place(size, relation, disjoint)),
        });
        contests.push(Contest {
            what: what("of clones"),
            things: 1,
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
        let pairs: Vec<_> = pairs.map(|(left, right)| (Dense::make(&left), Dense::make(&right))).collect();
        Entrant::prepared(name, move |times| {
            let mut work = Work::default();
            for _ in 0..times {
                let each = pairs.iter().cycle().zip(0..DENSE_PAIRS);
                let mut clocks: Vec<_> = each.map(|((ours, theirs), _)| (make(ours), *theirs)).collect();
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
            what: format!("32 actors, {count} pairs"),
            things: DENSE_PAIRS,
            entrants: vec![ours, theirs],
        }
    };
    [PAIRS, DENSE_PAIRS].map(contest).into()
}

fn increments<E: Clocks>(size: u64, _: Causality, _: bool) -> Entrant {
    let mut rng = Rng::new(size);
    let actors: Vec<u64> = (0..64).map(|_| actor(rng.below(size))).collect();
    let start: Entries = (0..size).map(|n| (actor(n), 1)).collect();
    Entrant::prepared(E::NAME, move |times| {
        let mut clock = E::make(&start);
        let (time, ()) = timed(|| {
            for (actor, _) in actors.iter().cycle().zip(0..times) {
                E::increment(black_box(&mut clock), *actor);
            }
        });
        Work { time, sum: checksum_of::<E>(&clock, size) }
    })
}

pub(super) fn increment() -> Vec<Contest> {
    let numbers = SIZES.map(|size| Contest {
        what: named_size(size, "numbers"),
        things: 1,
        entrants: entrants!(increments(size, Causality::Equal, false)),
    });
    numbers.into_iter().chain([3, 32].map(increment_names)).collect()
}

fn named_size(size: u64, of: &str) -> String {
    format!("{size} known {}, {of}", if size == 1 { "actor" } else { "actors" })
}

/// Actors are strings. Each call needs its own, so the caller's clone is a part of the work.
fn increment_names(size: u64) -> Contest {
    use crdts::CmRDT as _;
    fn entrant<C>(
        name: &'static str,
        size: u64,
        new: impl Fn(&[String]) -> C + 'static,
        increment: impl Fn(&mut C, String) + 'static,
        get: impl Fn(&C, &String) -> u64 + 'static,
    ) -> Entrant {
        let names: Vec<String> = (0..size).map(|n| format!("node-{n:06}.example")).collect();
        Entrant::prepared(name, move |times| {
            let mut clock = new(&names);
            let (time, ()) = timed(|| {
                for (name, _) in names.iter().cycle().zip(0..times) {
                    increment(black_box(&mut clock), name.clone());
                }
            });
            Work { time, sum: checksum(names.iter().map(|name| get(&clock, name))) }
        })
    }
    let ours = entrant(
        Sorted::NAME,
        size,
        |names| names.iter().map(|name| (name.clone(), 1)).collect::<VClock<String>>(),
        |clock, name| drop(clock.increment(name)),
        VClock::get,
    );
    let theirs = entrant(
        Tree::NAME,
        size,
        |names| names.iter().map(|name| crdts::Dot::new(name.clone(), 1)).collect::<crdts::VClock<String>>(),
        |clock, name| clock.apply(clock.inc(name)),
        crdts::VClock::get,
    );
    Contest { what: named_size(size, "strings, cloned"), things: 1, entrants: vec![ours, theirs] }
}

#[cfg(test)]
mod tests {
    use super::{Causality, Clocks, Sorted, VClock, compares, increments, merges};
    use crate::contest::check_all;

    /// Its results look right in the last actor, and in the sum of all counters.
    struct Wrong;

    impl Clocks for Wrong {
        const NAME: &'static str = "wrong";
        type Clock = VClock<u64>;

        fn make(entries: &[(u64, u64)]) -> Self::Clock {
            Sorted::make(entries)
        }

        fn compare(_: &Self::Clock, _: &Self::Clock) -> Causality {
            Causality::Equal
        }

        fn spare(right: &Self::Clock) -> Self::Clock {
            right.clone()
        }

        fn merge(left: &mut Self::Clock, _: &Self::Clock, spare: Self::Clock) {
            *left = spare;
        }

        fn increment(clock: &mut Self::Clock, _: u64) {
            Sorted::increment(clock, 0);
        }

        fn get(clock: &Self::Clock, actor: u64) -> u64 {
            clock.get(&actor)
        }
    }

    #[test]
    #[should_panic(expected = "the results differ")]
    fn an_entrant_that_finds_all_clocks_equal_is_rejected() {
        check_all(
            [compares::<Sorted>, compares::<Wrong>].map(|entrant| entrant(8, Causality::Before, false)),
        );
    }

    #[test]
    #[should_panic(expected = "the results differ")]
    fn an_entrant_that_copies_instead_of_merging_is_rejected() {
        check_all(
            [merges::<Sorted>, merges::<Wrong>]
                .map(|entrant| entrant(8, Causality::Concurrent, false, false)),
        );
    }

    #[test]
    #[should_panic(expected = "the results differ")]
    fn an_entrant_that_increments_another_actor_is_rejected() {
        check_all(
            [increments::<Sorted>, increments::<Wrong>].map(|entrant| entrant(8, Causality::Equal, false)),
        );
    }
}
