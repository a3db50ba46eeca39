//! The plain values: random numbers, time, ids, `Aside` and `Rejected`. Also how values are printed.

use core::time::Duration;
use std::{
    error::Error,
    fmt,
    hash::{DefaultHasher, Hash, Hasher},
};

use quickcheck::{Gen, QuickCheck};
use quorate_machine::{Aside, Chance, Clock, Either, Fleet, Lab, NodeId, Pair, Rejected, Rng, Stepper, Time};

use crate::probe::Probe;

#[test]
fn the_random_sequence_never_changes() {
    let mut rng = Rng::new(42);
    let drawn = [rng.draw(), rng.draw(), rng.draw()];
    assert_eq!(drawn, GOLDEN_42);
    let mut fork = Rng::new(42).fork(7);
    assert_eq!([fork.draw(), fork.below(1_000)], GOLDEN_FORK);
}

/// Computed by another implementation of SipHash-2-4.
const GOLDEN_42: [u64; 3] =
    [17_715_052_701_868_052_711, 15_705_329_807_014_710_885, 6_579_291_366_555_260_092];
const GOLDEN_FORK: [u64; 2] = [6_155_868_127_241_140_474, 188];

#[test]
fn forked_generators_are_independent() {
    let mut parent = Rng::new(5);
    let before = parent.fork(1).draw();
    parent.draw();
    assert_eq!(parent.fork(1).draw(), before);
    assert_ne!(parent.fork(2).draw(), before);
}

#[test]
fn draws_cover_their_range_and_stay_in_it() {
    let mut rng = Rng::new(1);
    let mut seen = [0_u32; 6];
    for _ in 0..6_000 {
        seen[usize::try_from(rng.below(6)).unwrap()] += 1;
    }
    assert!(seen.iter().all(|count| (850..1_150).contains(count)), "{seen:?}");
    assert_eq!(rng.below(0), 0);
    let span = Duration::from_millis(10)..Duration::from_millis(20);
    assert!((0..1_000).all(|_| span.contains(&rng.span(span.clone()))));
    assert_eq!(rng.span(Duration::from_secs(2)..Duration::from_secs(1)), Duration::from_secs(2));
}

#[test]
fn a_draw_without_a_choice_still_advances_the_sequence() {
    let mut idle = Rng::new(7);
    let mut busy = Rng::new(7);
    assert_eq!((idle.below(0), idle.below(1), idle.chance(Chance::NEVER)), (0, 0, false));
    for _ in 0..3 {
        busy.draw();
    }
    assert_eq!(idle.draw(), busy.draw());
}

#[test]
fn chance_returns_true_with_the_given_probability() {
    let mut rng = Rng::new(9);
    let mut hits = |chance| (0..100_000).filter(|_| rng.chance(chance)).count();
    assert_eq!((hits(Chance::NEVER), hits(Chance::ALWAYS)), (0, 100_000));
    assert!((9_500..10_500).contains(&hits(Chance::ppm(100_000))));
    assert_eq!(Chance::ppm(u32::MAX), Chance::ALWAYS);
}

#[test]
fn time_saturates_and_a_clock_never_goes_back() {
    fn holds(instants: Vec<u64>) -> bool {
        let mut clock = Clock::default();
        let mut highest = Time::ZERO;
        instants.into_iter().map(Time::from_nanos).all(|now| {
            highest = highest.max(now);
            clock.advance(now) == highest && clock.latest() == highest && clock == Clock::default()
        })
    }

    QuickCheck::new().rng(Gen::from_size_and_seed(50, 1)).quickcheck(holds as fn(Vec<u64>) -> bool);
    assert_eq!(Time::MAX + Duration::from_secs(1), Time::MAX);
    assert_eq!(Time::from_nanos(5) + Duration::MAX, Time::MAX);
    assert_eq!(Time::from_nanos(5).since(Time::from_nanos(9)), Duration::ZERO);
    assert_eq!(
        (Time::from_nanos(5) + Duration::from_nanos(4)).since(Time::from_nanos(5)),
        Duration::from_nanos(4)
    );
}

#[test]
fn aside_values_are_equal_and_hash_alike() {
    let hash = |aside: &Aside<u32>| {
        let mut hasher = DefaultHasher::new();
        aside.hash(&mut hasher);
        hasher.finish()
    };
    let one = Aside::new(1);
    let two = Aside::new(2);
    assert_eq!(one, two);
    assert_eq!(hash(&one), hash(&two));
    assert_eq!(one.into_inner() + *two, 3);
}

#[test]
fn a_node_id_parses_with_and_without_its_prefix() {
    for id in [0, 7, u64::MAX].map(NodeId) {
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!(u64::from(id).to_string().parse(), Ok(id));
    }
    for text in ["", "n", "nn1", "-1", "1.0", "node1", "18446744073709551616"] {
        let error = text.parse::<NodeId>().expect_err(text);
        assert!(error.to_string().starts_with("invalid node id"), "{error}");
    }
}

#[test]
fn the_operators_of_time_saturate() {
    let mut time = Time::from_nanos(7);
    time += Duration::MAX;
    assert_eq!(time, Time::MAX);
    assert_eq!(time - Time::ZERO, Duration::from_nanos(u64::MAX));
    assert_eq!(Time::ZERO - time, Duration::ZERO);
}

#[test]
fn a_rejection_has_the_source_of_its_reason() {
    #[derive(Debug, thiserror::Error)]
    #[error("the command cannot be printed")]
    struct Unprintable(#[source] fmt::Error);

    let rejected = Rejected::from(("command", Unprintable(fmt::Error)));
    assert!(rejected.source().is_some_and(<dyn Error>::is::<fmt::Error>));
}

#[test]
fn debug_output_is_short() {
    let values = (NodeId(3), Time::from_nanos(1_500_000), Aside::new(7));
    assert_eq!(format!("{values:?}"), "(n3, 1.5ms, 7)");
    assert_eq!(format!("{:?}", Lab::<Probe>::new()), "Lab { now: 0ns, nodes: 0, .. }");
}

/// Each of three messages has two effects, and one effect is polled.
#[test]
fn debug_output_shows_what_a_wrapper_holds() {
    let probe = Probe::default();
    let mut fleet = Fleet::new();
    fleet.try_insert(1, probe.clone()).unwrap();
    let mut node = Stepper::new(Pair::new(probe.clone(), fleet));
    for _ in 0..2 {
        node.receive(Time::ZERO, NodeId(2), Either::First(0));
    }
    node.poll(Time::ZERO);
    node.receive(Time::ZERO, NodeId(2), Either::First(0));

    let expected = format!("Stepper {{ machine: Pair({probe:?}, {{1: {probe:?}}}), queued_effects: 5, .. }}");
    assert_eq!(format!("{node:?}"), expected);
}
