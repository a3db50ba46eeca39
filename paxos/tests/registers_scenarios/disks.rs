//! What must be durable before a node acts, and what it recovers after a restart.

use core::time::Duration;

use quorate_machine::{Durable, NodeId};
use quorate_paxos::{
    registers::{Answer, Body, Cell, Command, Event, Image, Record, Refusal, Registers, Request},
    synod::Ballot,
};
use quorate_sim::harness;
use quorate_subjects::paxos::registers::founded_image;

use super::{Lab, ballot, key, prepared, read, swap, text};

/// A crash loses what is not on disk, including that a ballot was used. The next incarnation must not reuse
/// it.
#[test]
pub(crate) fn a_restarted_node_uses_new_ballots() {
    let mut lab = Lab::new(3);
    lab.stop_disk(1);
    lab.submit(1, swap(0, "x"));
    let before = prepared(&lab)[0];
    lab.in_flight.clear();
    lab.restart(1);
    lab.submit(1, swap(0, "y"));
    let after = prepared(&lab)[0];
    assert!(after > before, "{after} follows {before}");
}

#[test]
pub(crate) fn a_node_with_a_hung_disk_sends_no_requests() {
    let mut lab = Lab::new(3);
    lab.net.replace_disk(NodeId(1), founded_image(NodeId(1), lab.configs[&1].voters.ids()));
    lab.stop_disk(1);
    lab.net.start(NodeId(1), lab.configs[&1].clone()).expect("a valid configuration");
    let tags = [read(), swap(0, "x")].map(|command| lab.submit(1, command));
    while tags.iter().any(|tag| lab.outcome(*tag).is_none()) {
        assert!(lab.in_flight.is_empty(), "{:?}", lab.in_flight);
        lab.pass();
    }
    for tag in tags {
        assert!(matches!(lab.outcome(tag), Some(Event::Refused { refusal: Refusal::NoQuorum, .. })));
    }
}

#[test]
pub(crate) fn a_node_uses_no_round_before_it_is_reserved() {
    let mut lab = Lab::new(3);
    lab.send(2, 1, Body::Request(Request::Prepare { ballot: ballot(1 << 30, 2) }));
    lab.in_flight.clear();
    lab.stop_disk(1);
    lab.submit(1, swap(0, "x"));
    assert!(lab.in_flight.is_empty(), "{:?}", lab.in_flight);
}

#[test]
pub(crate) fn an_acceptor_responds_only_after_its_record_is_durable() {
    let mut lab = Lab::new(3);
    lab.stop_disk(2);
    lab.send(1, 2, Body::Request(Request::Prepare { ballot: ballot(1, 1) }));
    lab.send(1, 2, Body::Request(Request::Accept { ballot: ballot(1, 1), cell: Cell::default() }));
    lab.send(3, 2, Body::Request(Request::Read { incarnation: 1, sequence: 1 }));
    assert!(lab.in_flight.is_empty(), "{:?}", lab.in_flight);

    lab.net.delay_disk(NodeId(2), Duration::ZERO);
    lab.work(Duration::ZERO);
    let receivers: Vec<_> = lab.in_flight.iter().map(|(_, to, _)| *to).collect();
    assert_eq!(receivers, [1, 1, 3], "each request has its response");
}

/// A sync outlasts many retransmissions.
#[test]
pub(crate) fn the_only_voter_swaps_with_a_slow_disk() {
    let mut lab = Lab::new(1);
    lab.net.delay_disk(NodeId(1), Duration::from_millis(1_200));
    lab.work(Duration::from_secs(2));
    lab.submit(1, Command::Swap { key: key(), version: 0, value: Some("a".into()) });
    lab.work(Duration::from_secs(3));
    assert!(matches!(lab.events[..], [Event::Value { version: 1, .. }]), "{:?}", lab.events);
}

/// The image comes from the caller's own tables, in which a vote has not raised the promise.
#[test]
pub(crate) fn a_stored_vote_is_a_promise() {
    let mut lab = Lab::new(3);
    let [lower, higher] = [5, 6].map(|round| Ballot { round, node: NodeId(2) });
    lab.send(2, 1, Body::Request(Request::Accept { ballot: higher, cell: Cell::default() }));
    let mut image = lab.image(1);
    for acceptor in image.registers.values_mut() {
        acceptor.promised = Ballot::ZERO;
    }
    lab.net.crash(NodeId(1));
    lab.net.replace_disk(NodeId(1), image);
    lab.restart(1);
    lab.in_flight.clear();
    lab.send(2, 1, Body::Request(Request::Accept { ballot: lower, cell: Cell::default() }));
    assert!(matches!(lab.in_flight[0].2.body, Body::Answer(Answer::Outdated { .. })), "{:?}", lab.in_flight);
}

/// A second reservation is issued while the first one is being synced.
#[test]
pub(crate) fn a_durable_reservation_does_not_cover_the_next_one() {
    let mut lab = Lab::new(3);
    lab.net.delay_disk(NodeId(1), Duration::from_millis(10));
    for step in 1..=40 {
        if [1, 6, 12].contains(&step) {
            let promised = ballot(step << 20, 2);
            lab.send(2, 1, Body::Answer(Answer::Outdated { ballot: Ballot::ZERO, promised }));
            lab.submit(1, Command::Swap { key: step.to_string().into(), version: 0, value: None });
        }
        lab.work(Duration::from_millis(1));
        assert!(prepared(&lab).iter().all(|ballot| ballot.round <= lab.image(1).rounds), "after {step} ms");
    }
    assert!(!prepared(&lab).is_empty());
}

#[test]
pub(crate) fn an_incarnation_record_that_goes_back_is_rejected() {
    for (case, number, rounds) in [("a lower incarnation", 1, 9), ("fewer reserved rounds", 3, 7)] {
        let mut image = Image { incarnation: 2, rounds: 8, ..Image::default() };
        let record = Record::Incarnation { number, rounds, voters: 0 };
        assert!(Registers::absorb(&mut image, record).is_err(), "{case}");
    }
}

/// The swap is defeated by a ballot beyond the rounds that its node has reserved.
#[test]
pub(crate) fn new_rounds_wake_only_the_commands_that_wait_for_them() {
    let mut lab = Lab::new(3);
    lab.submit(1, Command::Read { key: text("other") });
    lab.submit(1, swap(0, "x"));
    let promised = ballot(lab.image(1).rounds + 1, 2);
    lab.send(2, 1, Body::Answer(Answer::Outdated { ballot: prepared(&lab)[0], promised }));

    lab.in_flight.clear();
    lab.pass();
    assert_eq!(prepared(&lab), [ballot(promised.round + 1, 1); 2]);
    assert_eq!(lab.status(1).counters.repeats, 0);
}

/// The exhaustive search skips a state whose digest it has seen.
#[test]
pub(crate) fn the_digest_covers_running_commands_and_owed_responses() {
    let digest = |value, asker| {
        let mut lab = Lab::new(3);
        lab.stop_disk(1);
        lab.submit(1, swap(0, value));
        lab.send(2, 1, Body::Request(Request::Prepare { ballot: ballot(5, 2) }));
        lab.send(asker, 1, Body::Request(Request::Read { incarnation: 1, sequence: 1 }));

        harness::digest(lab.net.node(NodeId(1)).expect("a running node"))
    };
    assert_ne!(digest("x", 2), digest("y", 2), "the value of a running swap");
    assert_ne!(digest("x", 2), digest("x", 3), "the receiver of an owed response");
}
