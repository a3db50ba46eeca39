//! Vector clocks.
#![allow(clippy::cast_possible_truncation, reason = "what is drawn is small")]

mod checks;
mod properties;

use std::cmp::Ordering;

use quorate_vclock::{
    Causality, DenseClock, Dot, DotRange, VClock,
    error::{Overflow, SlotError},
};

use crate::common::hash;

#[test]
fn textbook_examples_compare_as_expected() {
    let clock = |entries: &[(&'static str, u64)]| -> VClock<&str> { entries.iter().copied().collect() };
    for (left, right, expected) in [
        (clock(&[("a", 1)]), clock(&[]), Causality::After),
        (clock(&[("a", 1)]), clock(&[("b", 1)]), Causality::Concurrent),
        (clock(&[("a", 2), ("b", 1)]), clock(&[("a", 1), ("b", 2)]), Causality::Concurrent),
        (clock(&[("a", 1), ("b", 1)]), clock(&[("a", 1)]), Causality::After),
        (clock(&[]), clock(&[]), Causality::Equal),
    ] {
        assert_eq!(left.compare(&right), expected);
        assert_eq!(right.partial_cmp(&left), expected.ordering().map(Ordering::reverse));
    }
}

#[test]
fn equal_clocks_are_equal_however_they_came_about() {
    let mut grown = VClock::new();
    for actor in ["c", "a", "b", "a"] {
        grown.increment(actor).expect("far from the last counter");
    }
    let listed = VClock::from([("b", 1), ("c", 1), ("a", 2), ("d", 0), ("a", 1)]);
    assert_eq!(grown, listed);
    assert_eq!(hash(&grown), hash(&listed));
    assert_eq!(grown.to_string(), "{a:2, b:1, c:1}");
}

#[test]
fn iterators_are_sorted_from_both_ends_and_know_their_length() {
    let clock = VClock::from([("b", 1), ("c", 3), ("a", 2)]);
    assert_eq!(clock.iter().rev().map(|dot| *dot.actor).collect::<String>(), "cba");
    assert_eq!(clock.into_iter().len(), 3);
}

/// A zero counter is no entry. Otherwise a clock with a zero entry and the empty clock could each be greater
/// than the other.
#[test]
fn zeros_do_not_break_antisymmetry() {
    let zero = VClock::from([("a", 0)]);
    let empty = VClock::new();
    assert_eq!((zero.compare(&empty), zero == empty), (Causality::Equal, true));
}

#[test]
fn the_last_counter_overflows_and_changes_nothing() {
    let mut clock = VClock::from([("a", u64::MAX)]);
    assert_eq!(clock.increment("a"), Err(Overflow));
    assert_eq!(clock.next_dot("a"), Err(Overflow));
    assert_eq!(clock, VClock::from([("a", u64::MAX)]));
    assert_eq!(DotRange::new("a", 1, u64::MAX).map(|range| range.len()), Some(u64::MAX));
}

#[test]
fn observing_says_whether_an_event_is_new() {
    let mut clock = VClock::from([("a", 2)]);
    assert!(!clock.observe(Dot::new("a", 2).expect("not 0")));
    assert!(clock.observe(Dot::new("b", 9).expect("not 0")));
    assert_eq!(clock, VClock::from([("a", 2), ("b", 9)]));
}

#[test]
fn zero_is_no_event_and_ranges_are_not_empty() {
    assert_eq!(Dot::new("a", 0), None);
    assert_eq!((DotRange::new("a", 0, 1), DotRange::new("a", 3, 2)), (None, None));
    let range = DotRange::new("a", 2, 4).expect("a run");
    assert_eq!(range.dots().map(|dot| dot.to_string()).collect::<Vec<_>>(), ["a:2", "a:3", "a:4"]);
}

#[test]
fn sorting_by_the_total_puts_no_clock_before_its_causes() {
    let mut clocks = checks::small();
    clocks.reverse();
    clocks.sort_by_key(VClock::total);
    for (at, earlier) in clocks.iter().enumerate() {
        assert!(!clocks[at..].iter().any(|later| later < earlier));
    }
}

#[test]
fn a_dense_clock_is_a_vector_clock_of_its_slots() {
    let sparse =
        |clock: &DenseClock<3>| -> VClock<usize> { clock.counters().iter().copied().enumerate().collect() };
    let dense = |clock: &VClock<u8>| DenseClock::from([clock.get(&0), clock.get(&1), clock.get(&2)]);
    for left in &checks::small() {
        for right in &checks::small() {
            let mut a = dense(left);
            let b = dense(right);
            assert_eq!(a.compare(&b), left.compare(right));
            assert_eq!(a.descends(&b), left.descends(right));
            assert_eq!(a.partial_cmp(&b), left.partial_cmp(right));
            let mut meet = a;
            meet.meet(&b);
            a.merge(&b);
            let mut join = left.clone();
            let mut bound = left.clone();
            join.merge(right);
            bound.meet(right);
            assert_eq!((a, meet), (dense(&join), dense(&bound)));
            assert_eq!(sparse(&a).len(), join.len());
        }
    }
}

/// Long clocks are compared in blocks, which may differ in their actors, their counters, or both.
#[test]
fn clocks_compare_the_same_if_each_actor_is_replaced_by_many() {
    const SLOTS_PER_ACTOR: usize = 32;
    let widen = |clock: VClock<u8>| {
        let counter_of = |slot| clock.get(&u8::try_from(slot / SLOTS_PER_ACTOR).unwrap());
        let counters: [u64; 3 * SLOTS_PER_ACTOR] = std::array::from_fn(counter_of);
        let long: VClock<usize> = counters.into_iter().enumerate().step_by(4).collect();
        (clock, long, DenseClock::from(counters))
    };
    let clocks: Vec<_> = checks::small().into_iter().map(widen).collect();

    for (left, long_left, dense_left) in &clocks {
        for (right, long_right, dense_right) in &clocks {
            assert_eq!(long_left.compare(long_right), left.compare(right), "{left} and {right}");
            assert_eq!(dense_left.compare(dense_right), left.compare(right), "{left} and {right}");
        }
    }
}

#[test]
fn a_dense_clock_rejects_slots_out_of_range() {
    let mut clock = DenseClock::from([u64::MAX, 0]);
    assert_eq!(clock.increment(0), Err(SlotError::Overflow { slot: 0 }));
    assert_eq!(clock.increment(2), Err(SlotError::NoSlot { slot: 2, slots: 2 }));
    assert_eq!((clock.increment(1), clock.get(1), clock.get(2)), (Ok(1), 1, 0));
}

#[test]
fn an_intersection_has_the_entries_that_are_equal_in_both_clocks() {
    let left = VClock::from([("a", 3), ("b", 2), ("c", 1)]);
    let right = VClock::from([("a", 4), ("b", 2), ("d", 1)]);
    assert_eq!(left.intersection(&right), VClock::from([("b", 2)]));
}
