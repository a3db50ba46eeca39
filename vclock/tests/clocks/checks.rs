//! Checks of vector clocks.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::Rng;
use quorate_sim::depth;
use quorate_vclock::{Causality, Dot, VClock};

use crate::common::causality;

/// All clocks of three actors with counters up to three.
pub(crate) fn small() -> Vec<VClock<u8>> {
    (0..64_u64).map(|n| VClock::from([(0, n % 4), (1, n / 4 % 4), (2, n / 16)])).collect()
}

fn small_pairs() -> Vec<(VClock<u8>, VClock<u8>)> {
    let with_each = |left: VClock<u8>| small().into_iter().map(move |right| (left.clone(), right));
    small().into_iter().flat_map(with_each).collect()
}

fn join(left: &VClock<u8>, right: &VClock<u8>) -> VClock<u8> {
    let mut join = left.clone();
    join.merge(right);
    join
}

/// A clock as the mathematical object: a function that is zero almost everywhere.
pub(crate) fn function(clock: &VClock<u8>) -> BTreeMap<u8, u64> {
    clock.iter().map(|dot| (*dot.actor, dot.counter.get())).collect()
}

pub(crate) fn at_most(left: &BTreeMap<u8, u64>, right: &BTreeMap<u8, u64>) -> bool {
    left.iter().all(|(actor, counter)| right.get(actor).is_some_and(|held| counter <= held))
}

/// For every pair of small clocks, `compare` agrees with a comparison of their entries.
#[test]
pub(crate) fn comparison_agrees_with_the_entrywise_order() {
    for (left, right) in &small_pairs() {
        let is_at_most = at_most(&function(left), &function(right));
        let expected = causality(is_at_most, at_most(&function(right), &function(left)));
        let descends = matches!(expected, Causality::Equal | Causality::After);
        assert_eq!(left.compare(right), expected, "{left} and {right}");
        assert_eq!(left.descends(right), descends, "{left} and {right}");
        assert_eq!(left.partial_cmp(right), expected.ordering(), "{left} and {right}");
    }
}

/// A merge is at or above both clocks, and at or below every small clock that is above both.
#[test]
pub(crate) fn a_merge_is_the_least_upper_bound() {
    let clocks = small();
    for (left, right) in &small_pairs() {
        let join = join(left, right);
        for above in &clocks {
            let bounds = above.descends(left) && above.descends(right);
            assert_eq!(bounds, above.descends(&join), "{left} and {right} give {join}, see {above}");
        }
    }
}

/// All triples of small clocks satisfy the properties of a partial order and of a distributive lattice.
#[test]
fn small_clocks_are_a_distributive_lattice() {
    let clocks = small();
    let meet = |left: &VClock<u8>, right: &VClock<u8>| {
        let mut meet = left.clone();
        meet.meet(right);
        meet
    };

    for a in clocks.iter().step_by(if depth::is_full() { 1 } else { 29 }) {
        for b in clocks.iter().step_by(if depth::is_full() { 1 } else { 3 }) {
            let a_or_b = join(a, b);
            let a_and_b = meet(a, b);
            assert_eq!(a_or_b, join(b, a));
            assert_eq!(a_and_b, meet(b, a));
            assert_eq!(join(a, &a_and_b), *a, "with {b}");
            assert_eq!(meet(a, &a_or_b), *a, "with {b}");
            assert_eq!(
                a.compare(b).ordering(),
                b.compare(a).ordering().map(std::cmp::Ordering::reverse),
                "{a}, {b}"
            );
            assert_eq!(a == b, a.descends(b) && b.descends(a), "{a}, {b}");
            assert!(a.descends(&a_and_b) && a_or_b.descends(a), "{a}, {b}");

            for c in &clocks {
                assert_eq!(join(&a_or_b, c), join(a, &join(b, c)), "{a}, {b}, {c}");
                assert_eq!(meet(&a_and_b, c), meet(a, &meet(b, c)), "{a}, {b}, {c}");
                assert_eq!(meet(&a_or_b, c), join(&meet(a, c), &meet(b, c)), "{a}, {b}, {c}");
                assert_eq!(a.descends(c) && b.descends(c), a_and_b.descends(c), "{a}, {b}, {c}");
                assert_eq!(a.descends(b) && a.descends(c), a.descends(&join(b, c)), "{a}, {b}, {c}");
                if a.descends(b) && b.descends(c) {
                    assert!(a.descends(c), "{a}, {b}, {c}");
                }
            }
        }
    }
}

/// `diff` agrees with the difference of the two clocks as functions.
#[test]
fn a_diff_has_exactly_the_events_that_the_other_clock_lacks() {
    for (left, right) in &small_pairs() {
        let lacking = |dot: &Dot<u8>| left.contains(dot) && !right.contains(dot);
        let dots = (0..4).flat_map(|actor| (1..6).filter_map(move |counter| Dot::new(actor, counter)));
        let expected: Vec<_> = dots.filter(lacking).collect();
        let found: Vec<_> = left.diff(right).flat_map(|range| range.cloned().dots()).collect();
        assert_eq!(found, expected, "{right} lacks {found:?} of {left}, not {expected:?}");
    }
}

/// In random executions, one event happened before another exactly if its clock is before the other's.
/// Compared with the transitive closure of program order and messages (Mattern 1988, theorem 10; Fidge 1988).
#[test]
fn clock_order_equals_happened_before() {
    let mut found = BTreeMap::new();
    for seed in 0..40 {
        for (left, right) in Execution::random(seed, 5, 60).pairs() {
            let expected = causality(right.past.contains(&left.dot), left.past.contains(&right.dot));
            let said = left.clock.compare(&right.clock);
            assert_eq!(said, expected, "seed {seed}: {} is {said} {}, not {expected}", left.dot, right.dot);
            *found.entry(expected.to_string()).or_insert(0) += 1;
        }
    }
    assert_eq!(found.len(), 4, "only {found:?} occurred");
}

/// An event with its clock and its past: the set of itself and all events that happened before it.
#[derive(Clone)]
struct Event {
    dot: Dot<u8>,
    clock: VClock<u8>,
    past: BTreeSet<Dot<u8>>,
}

/// The events, in an order that respects causality.
struct Execution(Vec<Event>);

impl Execution {
    /// Random events of `nodes` nodes. At each event, the node may receive a message from any earlier one.
    fn random(seed: u64, nodes: u64, events: usize) -> Self {
        let mut rng = Rng::new(seed);
        let mut latest: BTreeMap<u8, Event> = BTreeMap::new();
        let mut all: Vec<Event> = Vec::new();
        while all.len() < events {
            let node = u8::try_from(rng.below(nodes)).unwrap_or(0);
            let own = latest.get(&node);
            let mut clock = own.map_or_else(VClock::new, |event| event.clock.clone());
            let mut past = own.map_or_else(BTreeSet::new, |event| event.past.clone());
            if rng.below(2) == 0 && !all.is_empty() {
                let received = &all[usize::try_from(rng.below(all.len() as u64)).unwrap_or(0)];
                clock.merge(&received.clock);
                past.extend(&received.past);
            }
            let dot = clock.increment(node).expect("far from the last counter");
            past.insert(dot);
            let event = Event { dot, clock, past };
            latest.insert(node, event.clone());
            all.push(event);
        }
        Self(all)
    }

    fn pairs(&self) -> impl Iterator<Item = (&Event, &Event)> {
        self.0.iter().flat_map(|left| self.0.iter().map(move |right| (left, right)))
    }
}
