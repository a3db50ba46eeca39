//! Registers at their limits: of capacity, of sizes, of unsynced records and of rounds.

use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{Durable, NodeId};
use quorate_paxos::{
    registers::{Body, Cell, Command, Counters, Event, Image, Message, Record, Refusal, Request},
    synod::Ballot,
};

use super::{Lab, ballot, is_accept, prepared, read, swap, text};

#[test]
pub(crate) fn the_highest_rounds_are_not_used_up_by_one_message() {
    let mut lab = Lab::new(3);
    lab.send(2, 1, Body::Request(Request::Prepare { ballot: ballot(u64::MAX, 2) }));
    assert_eq!(lab.status(1).counters.leaps, 1);
    assert!(matches!(lab.run(1, swap(0, "x"), &[1, 3]), Event::Value { .. }));

    // A node that has used them up can still read, and rejects swaps.
    let image = Image { rounds: u64::MAX, ..lab.image(1) };
    lab.net.replace_disk(NodeId(1), image);
    lab.restart(1);
    assert_eq!(lab.read(1, &[1, 3]), (1, Some(text("x"))));
    assert!(matches!(lab.run(1, swap(1, "y"), &[1, 3]), Event::Refused { refusal: Refusal::NoQuorum, .. }));
}

#[test]
pub(crate) fn commands_beyond_the_limits_are_rejected() {
    let mut lab = Lab::with(1, |config| {
        config.registers_max = 1;
        config.outstanding_max = 1;
        config.value_bytes_max = 1;
    });
    let other = Command::Swap { key: Bytes::from_static(b"other"), version: 0, value: Some(text("x")) };
    let large = lab.run(1, swap(0, "xy"), &[1]);
    let done = lab.run(1, swap(0, "x"), &[1]);
    let full = lab.run(1, other, &[1]);
    assert!(
        matches!(large, Event::Refused { refusal: Refusal::TooLarge { bytes: 2, max: 1 }, .. }),
        "{large:?}"
    );
    assert!(matches!(done, Event::Value { .. }), "{done:?}");
    assert!(matches!(full, Event::Refused { refusal: Refusal::Full, .. }), "{full:?}");
    lab.stop_disk(1);
    let waits = lab.submit(1, swap(1, "y"));
    let busy = lab.submit(1, read());
    assert_eq!(lab.outcome(waits), None);
    assert!(matches!(lab.outcome(busy), Some(Event::Refused { refusal: Refusal::Busy, .. })));
}

/// Nodes 2 and 3 hold other registers, as many as they may.
#[test]
pub(crate) fn a_full_node_takes_part_in_reads_of_registers_that_it_lacks() {
    let mut lab = Lab::with(3, |config| config.registers_max = 2);
    let create = |key| Command::Swap { key: Bytes::from_static(key), version: 0, value: Some(text("x")) };
    for (key, among) in [(b"a", [1, 2]), (b"b", [2, 3]), (b"c", [1, 3])] {
        let done = lab.run(among[0], create(key), &among);
        assert!(matches!(done, Event::Value { .. }), "{done:?}");
    }
    for asked in [2, 3] {
        let read = lab.run(asked, Command::Read { key: Bytes::from_static(b"a") }, &[2, 3]);
        assert!(matches!(&read, Event::Value { value: Some(value), .. } if *value == text("x")), "{read:?}");
    }
    let full = lab.run(1, create(b"d"), &[1, 2, 3]);
    assert!(matches!(full, Event::Refused { refusal: Refusal::Full, .. }), "{full:?}");
}

/// The nodes have voted for different registers as their last two.
#[test]
pub(crate) fn registers_that_are_created_concurrently_do_not_block_each_other() {
    let mut lab = Lab::with(2, |config| config.registers_max = 1);
    let create = |key| Command::Swap { key: Bytes::from_static(key), version: 0, value: Some(text("x")) };
    lab.submit(1, create(b"a"));
    lab.submit(2, create(b"b"));
    lab.deliver_among(&[1, 2]);
    assert!(lab.events.iter().all(|event| matches!(event, Event::Value { .. })), "{:?}", lab.events);
    assert_eq!(lab.events.len(), 2);
}

#[test]
pub(crate) fn a_swap_that_has_proposed_its_value_is_not_rejected_as_full() {
    let mut lab = Lab::with(3, |config| config.registers_max = 1);
    let tag = lab.submit(1, swap(0, "x"));
    lab.deliver(|from, to, _| (from, to) == (1, 2));
    let late = core::mem::take(&mut lab.in_flight);

    // Node 1 promises a higher ballot to node 3, which crashes. Another register takes the last place.
    lab.submit(3, swap(0, "y"));
    lab.deliver(|from, to, _| (from, to) == (3, 1));
    lab.restart(3);
    lab.run(2, Command::Swap { key: text("other"), version: 0, value: Some(text("z")) }, &[1, 2]);

    // The promise of node 2 arrives. Only that node votes for the value, so node 1 must try again.
    lab.in_flight = late;
    while lab.outcome(tag).is_none() {
        lab.deliver_among(&[1, 2]);
        lab.pass();
    }

    assert_eq!(lab.read(2, &[1, 2]), (1, Some(text("x"))));
    assert_eq!(lab.outcome(tag), Some(Event::Value { tag, version: 1, value: Some(text("x")) }));
}

#[test]
pub(crate) fn a_stale_swap_takes_no_capacity() {
    let mut lab = Lab::new(3);
    let stale = lab.run(1, swap(7, "x"), &[1, 2, 3]);
    assert!(matches!(stale, Event::Stale { version: 0, .. }), "{stale:?}");
    assert!((1..=3).all(|id| lab.status(id).registers == 0));
}

/// If each ignored message raised the receiver's rounds, the two would drift so far apart that they ignore each other.
#[test]
pub(crate) fn a_node_with_absurd_rounds_does_not_divide_the_others() {
    let mut lab = Lab::new(3);
    for nth in 0..100 {
        lab.send(3, 1, Body::Request(Request::Prepare { ballot: ballot((1 << 62) + nth, 3) }));
    }
    assert_eq!(lab.status(1).counters.leaps, 100);

    assert!(matches!(lab.run(1, swap(0, "x"), &[1, 2]), Event::Value { .. }));
    assert_eq!(lab.status(2).counters.leaps, 0);
}

#[test]
pub(crate) fn a_request_beyond_the_limits_is_counted_and_ignored() {
    const KEY_BYTES_MAX: usize = 8;
    const VALUE_BYTES_MAX: usize = 4;

    let none = Counters::default();
    let mut nonsense = none;
    nonsense.nonsense = 1;
    let mut leap = none;
    leap.leaps = 1;

    for (case, ballot, key_bytes, value_bytes, counters) in [
        ("at both limits", ballot(1, 2), KEY_BYTES_MAX, VALUE_BYTES_MAX, none),
        ("a long key", ballot(1, 2), KEY_BYTES_MAX + 1, 1, nonsense),
        ("a large value", ballot(1, 2), 1, VALUE_BYTES_MAX + 1, nonsense),
        ("the ballot of another node", ballot(1, 3), 1, 1, nonsense),
        ("a round far ahead", ballot(u64::MAX / 2, 2), 1, 1, leap),
    ] {
        let mut lab = Lab::with(3, |config| {
            config.key_bytes_max = KEY_BYTES_MAX;
            config.value_bytes_max = VALUE_BYTES_MAX;
        });
        let cell = Cell { version: 1, value: Some(vec![0; value_bytes].into()), origin: Ballot::ZERO };
        let body = Body::Request(Request::Accept { ballot, cell });
        lab.receive(
            2,
            1,
            Message {
                envelope: lab.envelope(2, 1),
                voters: lab.status(1).voters,
                key: vec![0; key_bytes].into(),
                body,
            },
        );

        assert_eq!(lab.status(1).counters, counters, "{case}");
        assert_eq!(lab.in_flight.len(), usize::from(counters == none), "{case}: the responses");
    }
}

#[test]
pub(crate) fn a_node_with_too_many_unsynced_records_takes_no_further_work() {
    let mut lab = Lab::with(3, |config| config.unsynced_max = 2);
    lab.stop_disk(1);
    for (round, unsynced) in [(1, 1), (1, 1), (2, 2), (3, 2)] {
        lab.send(2, 1, Body::Request(Request::Prepare { ballot: ballot(round, 2) }));
        assert_eq!(lab.status(1).unsynced, unsynced, "one record per promise, in round {round}");
    }

    lab.submit(1, swap(0, "x"));
    assert_eq!(prepared(&lab), []);
    assert_eq!(lab.status(1).counters.busy, 1);
}

/// All values are lost for ten times `resend_after`.
#[test]
pub(crate) fn more_than_64_kib_are_retransmitted_singly_and_large_values_with_backoff() {
    for (case, swaps, bytes, repeats) in [
        ("a light load is retransmitted in each interval", 2, 30_000, 20..=20),
        ("a heavy load is retransmitted singly", 4, 30_000, 8..=10),
        ("a large value backs off", 1, 100_000, 1..=4),
    ] {
        let mut lab = Lab::new(3);
        for nth in 0..swaps {
            let key = format!("key {nth}").into();
            lab.submit(1, Command::Swap { key, version: 0, value: Some(vec![0; bytes].into()) });
        }
        lab.deliver(|_, _, body| !is_accept(body));
        lab.work(Duration::from_secs(1));

        let counters = lab.status(1).counters;
        assert!(repeats.contains(&counters.repeats), "{case}: {counters:?}");
    }
}

#[test]
pub(crate) fn a_node_promises_for_at_most_twice_as_many_registers_as_its_limit() {
    let mut lab = Lab::with(3, |config| config.registers_max = 1);
    for key in ["a", "b", "c"].map(text) {
        let body = Body::Request(Request::Prepare { ballot: ballot(1, 2) });
        lab.receive(2, 1, Message { envelope: lab.envelope(2, 1), voters: lab.status(1).voters, key, body });
    }
    assert_eq!((lab.status(1).registers, lab.status(1).counters.full), (2, 1));
}

#[test]
pub(crate) fn a_checkpoint_has_no_promise_that_a_vote_implies() {
    let mut lab = Lab::new(3);
    lab.run(1, swap(0, "x"), &[1, 2, 3]);

    let mut records = Vec::new();
    lab.net.node(NodeId(1)).expect("a running node").checkpoint(&mut |record| records.push(record));
    assert!(
        matches!(records[..], [Record::Identity(_), Record::Incarnation { .. }, Record::Vote { .. }]),
        "{records:?}"
    );
}
