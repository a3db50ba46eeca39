//! Reads: what they may return, and which responses they may use or share.

use core::time::Duration;

use quorate_machine::Tag;
use quorate_paxos::registers::{Body, Cell, Event, Request};

use super::{Lab, ballot, is_accept, read, swap, text};

#[test]
pub(crate) fn a_vote_of_a_minority_is_not_read_and_then_lost() {
    let mut lab = Lab::new(3);
    let tag = lab.submit(1, swap(0, "x"));
    // Node 1 votes for its value, but no other node receives it.
    lab.deliver(|_, _, body| !is_accept(body));
    lab.in_flight.clear();
    // Node 2 finds the vote: it must get the value chosen before it returns it, or node 3 could miss it.
    assert_eq!(lab.read(2, &[1, 2]), (1, Some(text("x"))));
    assert_eq!(lab.read(3, &[2, 3]), (1, Some(text("x"))));
    lab.deliver_among(&[1, 2, 3]);
    while lab.outcome(tag).is_none() {
        lab.pass();
        lab.deliver_among(&[1, 2, 3]);
    }
    assert_eq!(lab.outcome(tag), Some(Event::Value { tag, version: 1, value: Some(text("x")) }));
}

/// A response to a read of an earlier incarnation may miss what was written since.
#[test]
pub(crate) fn a_response_to_an_earlier_incarnation_does_not_count() {
    let mut lab = Lab::new(3);
    lab.submit(1, read());
    lab.deliver(|_, to, _| to != 1);
    let late = core::mem::take(&mut lab.in_flight);
    lab.run(2, swap(0, "x"), &[2, 3]);
    lab.restart(1);
    let tag = lab.submit(1, read());
    lab.in_flight = late;
    lab.deliver(|_, _, _| true);
    assert_eq!(lab.outcome(tag), None);
}

#[test]
pub(crate) fn reads_that_wait_share_a_response() {
    let mut lab = Lab::new(3);
    lab.run(1, swap(0, "x"), &[1, 2, 3]);
    let reads: Vec<Tag> = (0..100).map(|_| lab.submit(1, read())).collect();
    lab.deliver_among(&[1, 2, 3]);
    let is_read = |tag| matches!(lab.outcome(tag), Some(Event::Value { version: 1, .. }));
    assert!(reads.into_iter().all(is_read));
    assert_eq!(lab.status(1).counters.agreed_reads, 2, "the first one, and all others at once");
    assert_eq!(lab.status(1).outstanding, 0);
}

/// The responses to the first read are older than a swap that has ended before the second read begins.
#[test]
pub(crate) fn a_read_uses_no_response_that_was_sent_before_it() {
    let mut lab = Lab::new(3);
    let first = lab.submit(1, read());
    lab.deliver(|_, to, _| to != 1);
    let late = core::mem::take(&mut lab.in_flight);
    lab.run(2, swap(0, "x"), &[2, 3]);
    let second = lab.submit(1, read());
    lab.in_flight = [late.clone(), late].concat();
    lab.deliver(|_, to, _| to == 1);
    assert!(lab.outcome(first).is_some());
    assert_eq!(lab.outcome(second), None);
}

/// Neither vote is chosen, and that of the higher node is the later one.
#[test]
pub(crate) fn votes_of_one_round_differ_by_their_node() {
    let mut lab = Lab::new(3);
    for (from, to, value) in [(2, 1, "x"), (3, 2, "y")] {
        let ballot = ballot(5, from);
        let cell = Cell { version: 1, value: Some(value.into()), origin: ballot };
        lab.send(from, to, Body::Request(Request::Accept { ballot, cell }));
    }
    let tag = lab.submit(1, read());
    lab.deliver(|from, to, body| from != 3 && to != 3 && !is_accept(body));
    assert_eq!(lab.outcome(tag), None);
    lab.deliver_among(&[1, 2]);
    assert_eq!(lab.outcome(tag), Some(Event::Value { tag, version: 1, value: Some("y".into()) }));
}

/// The second and the third read share an attempt, which outlasts the second one.
#[test]
pub(crate) fn a_read_that_times_out_passes_its_attempt_only_to_reads() {
    let mut lab = Lab::new(3);
    let tags = [read(), read(), read(), swap(0, "x")].map(|command| {
        lab.work(Duration::from_millis(500));
        lab.submit(1, command)
    });
    while lab.outcome(tags[1]).is_none() {
        lab.pass();
    }

    lab.deliver_among(&[1, 2, 3]);
    assert_eq!(lab.outcome(tags[2]), Some(Event::Value { tag: tags[2], version: 0, value: None }));
    assert_eq!(lab.outcome(tags[3]), Some(Event::Value { tag: tags[3], version: 1, value: Some(text("x")) }));
    assert_eq!(lab.status(1).outstanding, 0);
}
