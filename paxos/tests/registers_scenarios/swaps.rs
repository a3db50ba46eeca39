//! The outcomes of swaps that compete, lose their quorum, or take several attempts.

use quorate_paxos::registers::{Body, Cell, Command, Event, Refusal, Request};

use super::{Lab, ballot, is_accept, key, swap, text};

#[test]
pub(crate) fn a_swap_that_found_another_version_leaves_nothing_undecided() {
    let mut lab = Lab::new(3);
    lab.submit(1, swap(0, "x"));
    lab.deliver(|_, _, body| !is_accept(body));
    lab.in_flight.clear();
    let stale = lab.run(2, swap(0, "y"), &[1, 2]);
    assert!(matches!(stale, Event::Stale { version: 1, .. }), "{stale:?}");
    assert_eq!(lab.read(3, &[2, 3]), (1, Some(text("x"))));
}

#[test]
pub(crate) fn an_overtaken_swap_has_no_effect() {
    let mut lab = Lab::new(3);
    let tag = lab.submit(1, swap(0, "x"));
    lab.deliver(|_, _, body| !is_accept(body));
    lab.in_flight.clear();
    // Nodes 2 and 3 know nothing of the vote of node 1.
    assert!(matches!(lab.run(3, swap(0, "y"), &[2, 3]), Event::Value { version: 1, .. }));
    while lab.outcome(tag).is_none() {
        lab.pass();
        lab.deliver_among(&[1, 2, 3]);
    }
    assert_eq!(lab.outcome(tag), Some(Event::Stale { tag, version: 1, value: Some(text("y")) }));
}

/// Two versions later, it is unknown which swap wrote the first one.
#[test]
pub(crate) fn a_swap_that_was_overtaken_twice_is_unknown() {
    let mut lab = Lab::new(3);
    let tag = lab.submit(1, swap(0, "x"));
    lab.deliver(|_, _, body| !is_accept(body));
    lab.in_flight.clear();
    for version in 0..2 {
        assert!(matches!(lab.run(3, swap(version, "y"), &[2, 3]), Event::Value { .. }));
    }
    while lab.outcome(tag).is_none() {
        lab.pass();
        lab.deliver_among(&[1, 2, 3]);
    }
    assert_eq!(lab.outcome(tag), Some(Event::Unknown { tag }));
}

/// The first attempt leaves a vote, which the second one doesn't find, but the third one does.
#[test]
pub(crate) fn a_swap_recognises_its_first_attempt() {
    let mut lab = Lab::new(5);
    lab.stop_disk(1); // so that its own vote does not count
    let tag = lab.submit(1, swap(0, "x"));
    lab.attempt(&[3, 4, 5], &[2]);
    lab.attempt(&[3, 4, 5], &[]);
    lab.attempt(&[2, 3, 4], &[2, 3, 4]);
    assert_eq!(lab.outcome(tag), Some(Event::Value { tag, version: 1, value: Some(text("x")) }));
}

/// The first attempt follows a value that is not chosen after all. The second one finds an empty register,
/// but the vote of the first one could still be found and win, unless a later ballot rules it out.
#[test]
pub(crate) fn an_earlier_attempt_does_not_win_after_the_outcome() {
    let mut lab = Lab::new(5);
    let cell = Cell { version: 1, value: Some(text("z")), origin: ballot(1, 3) };
    lab.send(3, 2, Body::Request(Request::Accept { ballot: ballot(1, 3), cell }));
    lab.send(3, 1, Body::Request(Request::Prepare { ballot: ballot(1, 3) }));
    lab.in_flight.clear();
    lab.stop_disk(1);
    let tag = lab.submit(1, swap(1, "x"));
    lab.attempt(&[2, 3, 4], &[2]);
    lab.attempt(&[3, 4, 5], &[3, 4, 5]);
    assert_eq!(lab.outcome(tag), Some(Event::Stale { tag, version: 0, value: None }));
    assert_eq!(lab.read(2, &[2, 3, 4]), (0, None));
}

#[test]
pub(crate) fn a_swap_without_a_quorum_is_rejected_before_it_votes_and_unknown_after() {
    let mut lab = Lab::new(3);
    let refused = lab.run(1, swap(0, "x"), &[1]);
    assert!(matches!(refused, Event::Refused { refusal: Refusal::NoQuorum, .. }), "{refused:?}");
    let tag = lab.submit(1, swap(0, "x"));
    lab.deliver(|_, _, body| !is_accept(body));
    while lab.outcome(tag).is_none() {
        lab.in_flight.clear();
        lab.pass();
    }
    assert_eq!(lab.outcome(tag), Some(Event::Unknown { tag }));
}

#[test]
pub(crate) fn a_deleted_value_does_not_reappear() {
    let mut lab = Lab::new(3);
    lab.run(1, swap(0, "x"), &[1, 2, 3]);
    // Node 3 misses the deletion.
    lab.run(1, Command::Swap { key: key(), version: 1, value: None }, &[1, 2]);
    for id in 1..=3 {
        lab.restart(id);
    }
    assert_eq!(lab.read(3, &[2, 3]), (2, None));
    let stale = lab.run(3, swap(0, "y"), &[1, 3]);
    assert!(matches!(stale, Event::Stale { version: 2, value: None, .. }), "{stale:?}");
}

/// Each ballot preempts the other one, unless their backoffs differ.
#[test]
pub(crate) fn duelling_proposers_do_not_livelock() {
    let mut lab = Lab::new(3);
    let tags = [1, 2].map(|id| lab.submit(id, swap(0, "x")));
    while tags.iter().any(|tag| lab.outcome(*tag).is_none()) {
        // Deliver promises first, so that each proposer is preempted before it can use them.
        lab.deliver(|_, _, body| !is_accept(body));
        lab.deliver(|_, _, _| true);
        lab.pass();
    }
    let outcomes = tags.map(|tag| lab.outcome(tag));
    let done = outcomes.iter().filter(|outcome| matches!(outcome, Some(Event::Value { .. })));
    let stale = outcomes.iter().filter(|outcome| matches!(outcome, Some(Event::Stale { .. })));
    assert_eq!((done.count(), stale.count()), (1, 1), "{outcomes:?}");
}

/// Only node 1 has voted for the swap. The retry finds that vote, and so completes the first attempt.
#[test]
pub(crate) fn an_unknown_swap_can_take_effect_after_a_read_has_missed_it() {
    let mut lab = Lab::new(3);
    let tag = lab.submit(1, swap(0, "x"));
    lab.deliver(|_, _, body| !is_accept(body));
    while lab.outcome(tag).is_none() {
        lab.pass();
        lab.in_flight.clear();
    }
    assert_eq!(lab.outcome(tag), Some(Event::Unknown { tag }));
    assert_eq!(lab.read(2, &[2, 3]), (0, None));

    let retry = lab.run(2, swap(0, "x"), &[1, 2]);
    assert!(matches!(retry, Event::Stale { version: 1, .. }), "{retry:?}");
    assert_eq!(lab.read(3, &[2, 3]), (1, Some("x".into())));
}
