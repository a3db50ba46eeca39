//! Checks that causal contexts behave like sets of dots.

use std::collections::BTreeSet;

use quorate_machine::Rng;
use quorate_sim::{depth, harness::shuffle};
use quorate_vclock::{CausalContext, Dot, DotRange, VClock};

use crate::common::{causality, hash};

type Context = CausalContext<u8>;
/// A context as the mathematical object.
type Dots = BTreeSet<(u8, u64)>;

fn dots(set: &Dots) -> impl Iterator<Item = Dot<u8>> {
    set.iter().filter_map(|(actor, counter)| Dot::new(*actor, *counter))
}

fn pairs<'a>(ranges: impl Iterator<Item = DotRange<&'a u8>>) -> Vec<(u8, u64)> {
    ranges.flat_map(|range| range.cloned().dots()).map(|dot| (dot.actor, dot.counter.get())).collect()
}

/// The dots of a set as ranges of maximal length.
fn runs(set: &Dots) -> Vec<(u8, u64, u64)> {
    let mut runs: Vec<(u8, u64, u64)> = Vec::new();
    for (actor, counter) in set {
        match runs.last_mut() {
            Some((last_actor, _, last)) if last_actor == actor && *last + 1 == *counter => *last = *counter,
            _ => runs.push((*actor, *counter, *counter)),
        }
    }
    runs
}

/// The dots that are missing below the latest one of each actor.
fn missing(set: &Dots) -> Vec<(u8, u64)> {
    let below = |(actor, latest): (u8, u64)| (1..latest).map(move |counter| (actor, counter));
    let actors: BTreeSet<u8> = set.iter().map(|(actor, _)| *actor).collect();
    let latest = actors.iter().filter_map(|actor| set.range((*actor, 0)..=(*actor, u64::MAX)).next_back());
    latest.copied().flat_map(below).filter(|dot| !set.contains(dot)).collect()
}

/// The context has exactly the dots of the set, in canonical form.
fn assert_denotes(context: &Context, set: &Dots) {
    assert_eq!(pairs(context.ranges()), set.iter().copied().collect::<Vec<_>>());
    let ours: Vec<_> = context.ranges().map(|run| (*run.actor, run.first.get(), run.last.get())).collect();
    assert_eq!(ours, runs(set));
    assert_eq!(pairs(context.gaps()), missing(set));
    assert_eq!(context.total(), set.len() as u128);
    assert_eq!(context.len(), set.iter().map(|(actor, _)| actor).collect::<BTreeSet<_>>().len());
    assert_eq!(context.is_empty(), set.is_empty());

    let floors = runs(set).into_iter().filter(|(_, first, _)| *first == 1);
    assert_eq!(context.floor(), floors.map(|(actor, _, last)| (actor, last)).collect());
    let rebuilt: Context = dots(set).collect::<Vec<_>>().into_iter().rev().collect();
    assert_eq!(*context, rebuilt, "rebuilt from the last to the first");
    assert_eq!(hash(context), hash(&rebuilt));
}

/// All operations on two contexts agree with those on the sets.
fn pair((left, left_dots): (&Context, &Dots), (right, right_dots): (&Context, &Dots)) {
    println!("{left} and {right}");
    assert_eq!(
        left.compare(right),
        causality(left_dots.is_subset(right_dots), right_dots.is_subset(left_dots))
    );
    assert_eq!(left.descends(right), right_dots.is_subset(left_dots));
    assert_eq!(pairs(left.diff(right)), Vec::from_iter(left_dots - right_dots));

    let mut union = left.clone();
    union.union(right);
    assert_denotes(&union, &(left_dots | right_dots));

    let mut both = left.clone();
    both.intersect(right);
    assert_denotes(&both, &(left_dots & right_dots));

    let mut rest = left.clone();
    rest.subtract(right).unwrap();
    assert_denotes(&rest, &(left_dots - right_dots));
}

/// Two actors: all sets of the first two events of one, and of the three events around the end of a block of
/// the other, with all or none of the events before these.
fn small() -> Vec<Dots> {
    let set = |n: u64| {
        let first = (0..2).filter(move |bit| n >> bit & 1 == 1).map(|bit| (0, bit + 1));
        let second = (0..3).filter(move |bit| n >> (2 + bit) & 1 == 1).map(|bit| (1, bit + 64));
        let floor = if n >> 5 == 1 { 63 } else { 0 };
        let before = (1..=floor).map(|counter| (1, counter));
        first.chain(second).chain(before).collect()
    };
    (0..64).map(set).collect()
}

/// Checks every pair of small contexts.
#[test]
pub(crate) fn small_contexts_are_sets_of_dots() {
    let sets = small();
    let contexts: Vec<Context> = sets.iter().map(|set| dots(set).collect()).collect();
    for left in contexts.iter().zip(&sets).step_by(if depth::is_full() { 1 } else { 97 }) {
        for right in contexts.iter().zip(&sets) {
            pair(left, right);
        }
    }
}

/// Ranges of three actors, which may cross the end of a block and overlap.
pub(crate) fn clumps(draw: &mut impl FnMut(u64) -> u64) -> Vec<(u8, u64, u64)> {
    let clump = |draw: &mut dyn FnMut(u64) -> u64| {
        let actor = if draw(2) == 0 { 0 } else { 1 + u8::from(draw(2) == 0) };
        let first = if draw(3) == 0 { 1 } else { 1 + draw(200) };
        (actor, first, first + if draw(3) == 0 { draw(140) } else { draw(5) })
    };
    (0..draw(6)).map(|_| clump(draw)).collect()
}

fn draw(draw: &mut impl FnMut(u64) -> u64) -> Dots {
    let clump = |(actor, first, last)| (first..=last).map(move |counter| (actor, counter));
    clumps(draw).into_iter().flat_map(clump).collect()
}

/// Random contexts and sets grow together, by dots and ranges.
#[test]
fn contexts_are_sets_of_dots() {
    for seed in depth::seeds(40) {
        let mut rng = Rng::new(seed);
        // Sometimes use counters so far up that they are in another row.
        let mut below = |bound| rng.below(bound) + if bound == 200 && seed % 8 == 0 { 4_000 } else { 0 };
        let mut set = draw(&mut below);
        let mut context: Context = dots(&set).collect();
        for _ in 0..12 {
            let more = draw(&mut below);
            pair((&context, &set), (&dots(&more).collect(), &more));
            if below(2) == 0 {
                for (actor, first, last) in runs(&more) {
                    let range = DotRange::new(actor, first, last).expect("no range");
                    context.insert_range(range).unwrap();
                }
                set.extend(&more);
            } else {
                for dot in dots(&more) {
                    let news = set.insert((dot.actor, dot.counter.get()));
                    assert_eq!(context.insert(dot), news);
                }
            }

            for counter in 1..400 {
                let held = Dot::new(0, counter).is_some_and(|dot| context.contains(&dot));
                assert_eq!(held, set.contains(&(0, counter)));
            }
            assert_denotes(&context, &set);
        }
    }
}

/// Nine thousand events in random order, some of them twice, give the clock that has seen them all.
#[test]
pub(crate) fn the_gaps_of_a_context_close_when_they_are_filled() {
    for seed in 0..4 {
        let mut rng = Rng::new(seed);
        let mut order: Vec<u64> = (1..=9000).collect();
        shuffle(&mut rng, &mut order);

        let mut context = Context::new();
        for counter in order {
            let dot = Dot::new(7, counter).expect("no dot");
            assert!(context.insert(dot), "{dot} is new");
            if rng.below(10) == 0 {
                assert!(!context.insert(dot), "{dot} was seen");
            }
        }
        assert_eq!(context, VClock::from([(7, 9000)]).into());
    }
}
