//! A read waits for no longer than it must.

use core::time::Duration;

use quorate_machine::Machine as _;
use quorate_paxos::log::{Body, Command, Event, Index, Message};

use super::{
    lab::{self, ELECTION, Lab, id},
    outcome,
};

/// A leader that does not know yet that it is deposed reports entries that will never be committed.
#[test]
pub fn a_read_does_not_wait_for_the_entries_of_a_deposed_leader() {
    let (mut lab, old) = Lab::with_leader(3);
    let is_old = move |from, to| from == old || to == old;
    lab.net.lose(move |from, to, _| is_old(from, to));
    lab.propose_and_pass(old, "lost", 10 * ELECTION);
    let new = lab.leader().expect("the other two elect one of them");
    assert_ne!(new, old);
    let reader = [1, 2, 3].map(id).into_iter().find(|node| ![old, new].contains(node)).expect("three nodes");
    // The old leader is asked first, and the new one does not respond.
    lab.net.lose(move |from, to, message| match message.body {
        Body::AskRead { .. } => to == new,
        Body::AnsweredRead { .. } => false,
        _ => is_old(from, to),
    });
    let read = lab.net.submit(reader, Command::Read);
    lab.pass(ELECTION);
    assert_eq!(outcome(&lab, reader, read), Some("readable"));
}

#[test]
pub fn a_single_read_leaves_no_wake_due() {
    let (mut lab, leader) = Lab::with_leader(3);
    lab.propose(leader, "a");

    for reader in [1, 2, 3].map(id) {
        lab.pass(ELECTION);
        lab.net.submit(reader, Command::Read);
        let event = lab.net.next_event(ELECTION);
        assert!(matches!(event, Some((_, Event::Readable { .. }))), "{event:?}");
        assert!(lab.log(reader).deadline() > Some(lab.net.now()), "{reader} requests a wake");
    }
}

#[test]
pub fn a_read_does_not_wait_for_the_query_of_an_expired_one() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.outcome_timeout = 4 * ELECTION);
    let leader = lab.elect();
    lab.allow(|_, _, body| !matches!(body, Body::AskRead { .. }));
    lab.net.submit(leader, Command::Read);
    lab.pass(ELECTION / 20 * 79); // until just before its timeout

    lab.allow(|_, _, _| true);
    let tag = lab.net.submit(leader, Command::Read);
    lab.pass(ELECTION / 10);
    assert_eq!(outcome(&lab, leader, tag), Some("readable"));
}

#[test]
pub fn a_leader_that_steps_down_repeats_its_query_immediately() {
    let (mut lab, leader) = Lab::with_leader(3);
    lab.allow(|_, _, _| false);
    let tag = lab.net.submit(leader, Command::Read);
    lab.pass(ELECTION / 20);

    lab.allow(|_, _, _| true);
    let ballot = lab.status(leader).ballot.next(lab::others(leader)[0]);
    let nudge = Message {
        envelope: lab.envelope(ballot.node, leader),
        epoch: Index::ZERO,
        ballot,
        committed: Index::ZERO,
        body: Body::Nudge,
    };
    lab.net.send(ballot.node, leader, nudge);
    lab.pass(ELECTION / 10);
    assert_eq!(outcome(&lab, leader, tag), Some("readable"));
}

#[test]
pub fn a_read_on_the_leader_broadcasts_its_commit_index() {
    const HOP: Duration = Duration::from_micros(10);
    let (mut lab, leader) = Lab::with_leader(3);
    lab.pass(20 * ELECTION); // a new leader broadcasts each commit
    lab.net.delay(|_, _, _| HOP);
    for node in [1, 2, 3].map(id) {
        lab.net.delay_disk(node, Duration::ZERO);
    }

    let before = lab.log(leader).status().committed;
    lab.net.submit(leader, Command::Propose("x".into()));
    lab.pass(HOP); // so that the entry is committed during the read
    lab.net.submit(leader, Command::Read);
    lab.pass(10 * HOP);

    for node in [1, 2, 3].map(id) {
        assert!(lab.log(node).status().committed > before, "{node} waits for a heartbeat");
    }

    // This read ends just before the commit. A driver may feed both responses before it wakes the node.
    lab.net.submit(leader, Command::Propose("y".into()));
    lab.net.submit(leader, Command::Read);
    let event = lab.net.next_event(ELECTION);
    assert!(matches!(event, Some((_, Event::Readable { .. }))), "{event:?}");
    assert!(lab.log(leader).deadline().is_some_and(|due| due <= lab.net.now()), "no wake is due");
}

#[test]
pub fn a_read_during_an_open_query_waits_for_no_timer() {
    const HOP: Duration = Duration::from_micros(10);
    let mut lab = Lab::new(3);
    lab.elect();
    lab.net.delay(|_, _, _| HOP);

    for reader in [1, 2, 3].map(id) {
        lab.pass(ELECTION);
        let first = lab.net.submit(reader, Command::Read);
        lab.pass(HOP);
        assert_eq!(outcome(&lab, reader, first), None);

        let second = lab.net.submit(reader, Command::Read);
        lab.pass(4 * HOP);
        assert_eq!(outcome(&lab, reader, second), Some("readable"));
    }
}
