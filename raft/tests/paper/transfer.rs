//! Thesis §3.10: leadership transfers, including those in which the leader stops immediately and messages
//! overtake each other. These tests also run with mutants.

use std::{cell::Cell, rc::Rc};

use quorate_raft::{Body, Event, Index, Refusal, Role};

use crate::{
    changes::{self, is_done},
    lab::{ELECTION, HEARTBEAT, Lab, Packet, add_learner, at, id, is_append, remove},
    restored::receive,
};

fn led(nodes: usize) -> Lab {
    let mut lab = Lab::with_leader(nodes);
    lab.run_heartbeats(id(1), 2);
    lab
}

/// The leader steps down for `successor` and stops. Returns its last messages to n3, which are in flight.
fn step_down(lab: &mut Lab, leader: u64, successor: u64) -> Vec<Packet> {
    lab.transfer_to(id(leader), id(successor));
    lab.flush(id(leader));
    assert_eq!(lab.role(id(leader)), Role::Follower);
    lab.crash(id(leader), usize::MAX);
    lab.intercept(|packet| packet.to == id(3))
}

fn deliver(lab: &mut Lab, packets: Vec<Packet>) {
    for packet in packets {
        lab.deliver(packet);
    }
}

/// The successor wins its current election, at the latest after its next deadline.
#[track_caller]
fn assert_wins(lab: &mut Lab, successor: u64) {
    lab.run();
    let term = lab.status(id(successor)).term;
    lab.wake_at_deadline(id(successor));
    lab.run();
    assert_eq!(lab.role(id(successor)), Role::Leader);
    assert_eq!(lab.status(id(successor)).term, term);
}

/// n2 needs the vote of n3, which its request reaches before the leader's last messages do.
#[test]
pub(crate) fn a_vote_request_may_overtake_the_leader() {
    let mut lab = led(3);
    let late = step_down(&mut lab, 1, 2);
    lab.run();
    assert_eq!((lab.role(id(2)), lab.status(id(3)).counters.sticky), (Role::Candidate, 1));
    deliver(&mut lab, late);
    assert_wins(&mut lab, 2);
}

/// Two leaders stop in a row. n4 needs the vote of n3, which has not yet noticed the first stop.
#[test]
pub(crate) fn a_slow_follower_votes_for_the_second_successor() {
    let mut lab = led(5);
    let mut late = step_down(&mut lab, 1, 2);
    let mut run = |lab: &mut Lab| {
        while let Some(packet) = lab.next() {
            if (packet.from, packet.to) == (id(2), id(3)) { late.push(packet) } else { lab.deliver(packet) }
        }
    };
    run(&mut lab);
    let last = step_down(&mut lab, 2, 4);
    run(&mut lab);
    deliver(&mut lab, late);
    deliver(&mut lab, last);
    assert_wins(&mut lab, 4);
}

/// A heartbeat reaches n3 after the notice that its sender has stepped down. n3 is a follower, or its
/// election timeout has just expired.
#[test]
pub(crate) fn a_late_heartbeat_does_not_restore_the_leader() {
    for role in [Role::Follower, Role::PreCandidate] {
        let mut lab = led(3);
        lab.wake_at_deadline(id(1));
        let heartbeat = lab.intercept(|packet| packet.to == id(3) && is_append(packet));
        lab.run();
        if role == Role::PreCandidate {
            lab.wake_at_deadline(id(3));
            lab.intercept(|packet| packet.from == id(3));
        }
        assert_eq!(lab.role(id(3)), role);
        let notices = step_down(&mut lab, 1, 2);
        deliver(&mut lab, notices);
        deliver(&mut lab, heartbeat);
        assert_wins(&mut lab, 2);
    }
}

/// The successor's disk is slow. It requests no votes in a term that a crash could make it forget.
#[test]
pub(crate) fn a_successor_waits_for_its_disk() {
    let mut lab = led(3);
    lab.hold_disk(id(2), true);
    step_down(&mut lab, 1, 2);
    lab.run();
    lab.wait(id(2), HEARTBEAT);
    assert_eq!(lab.role(id(2)), Role::Candidate);
    assert!(lab.intercept(|packet| matches!(packet.message.body, Body::Vote { .. })).is_empty());
}

#[test]
pub(crate) fn a_leader_stays_unless_another_voter_is_ready_within_an_election_timeout() {
    let mut lab = led(3);
    receive(&mut lab, 2, 1, Body::TimeoutNow);
    for successor in [id(1), id(9)] {
        lab.transfer_to(id(1), successor);
        assert!(!lab.status(id(1)).is_transferring, "{successor}");
    }

    lab.isolate(id(2));
    lab.propose(id(1), "missed");
    let transfer = lab.transfer_to(id(1), id(2));
    lab.run();
    lab.run_heartbeats(id(1), 5);
    assert_eq!(lab.outcome(transfer), None);

    lab.run_heartbeats(id(1), 1);
    assert_eq!(lab.outcome(transfer), Some(&Event::Unknown { tag: transfer }));
    assert!(!lab.status(id(1)).is_transferring);
    assert_eq!((lab.role(id(1)), lab.status(id(1)).term.0), (Role::Leader, 1));
}

#[test]
fn a_former_leader_follows_its_successor_until_that_steps_down() {
    let mut lab = changes::led(3, 3);
    lab.transfer_to(id(1), id(2));
    lab.run();
    let events = lab.events(id(1)).len();

    // Neither the notice of a node that does not lead nor a stranger's rejection has an effect.
    lab.wait(id(1), HEARTBEAT);
    receive(&mut lab, 3, 2, Body::SteppedDown);
    receive(&mut lab, 9, 2, Body::Rejected { prev: Index(2), hint: at(1, 1), round: 0 });
    assert!(lab.wire.is_empty(), "{:?}", lab.wire);
    assert_eq!(lab.status(id(1)).leader, Some(id(2)));

    receive(&mut lab, 2, 2, Body::SteppedDown);
    receive(&mut lab, 2, 2, Body::SteppedDown);
    assert!(matches!(lab.events(id(1))[events..], [Event::Role { leader: None, .. }]), "it is reported once");
}

#[test]
fn a_removed_leader_does_not_campaign_and_rejects_reads_even_after_a_compaction() {
    let mut lab = changes::led(3, 3);
    lab.run_heartbeats(id(1), 61); // by now, only a change makes the leader act on a commit immediately
    lab.change(id(1), [remove(1)]);
    lab.run();
    receive(&mut lab, 2, 2, Body::TimeoutNow);
    assert_eq!(lab.role(id(1)), Role::Follower);

    lab.isolate(id(1));
    lab.compact(id(1), &["state"]);
    let read = lab.read(id(1));
    lab.run();
    lab.wait(id(1), 10 * ELECTION);
    assert!(matches!(lab.refusal(read), Some(Refusal::NotAMember { .. })));
}

#[test]
fn a_leader_that_becomes_the_only_learner_steps_down() {
    let mut lab = changes::led(3, 3);
    lab.change(id(1), [add_learner(1, "n1")]);
    lab.run();
    assert_eq!((lab.role(id(1)), lab.voters(id(1))), (Role::Follower, vec![2, 3]));
}

/// Thesis §3.10: the leader steps down, and another member leads before any election timeout has passed.
#[test]
pub(crate) fn leadership_moves_without_a_timeout() {
    let mut lab = changes::led(5, 5);
    lab.transfer(id(1));
    let write = lab.propose_and_run(id(1), "during");
    let leaders: Vec<_> = lab.ids().into_iter().filter(|id| lab.role(*id) == Role::Leader).collect();
    assert!(matches!(leaders[..], [next] if next != id(1)));
    assert!(is_done(&lab, write));
}

/// A successor has the whole log. n2 lacks the last entry, so n3 is invited.
#[test]
pub(crate) fn the_successor_has_the_whole_log() {
    let mut lab = changes::led(3, 3);
    lab.lose(|packet| packet.to == id(2) && matches!(packet.message.body, Body::Append { .. }));
    lab.propose_and_run(id(1), "new");
    lab.transfer(id(1));
    lab.run();
    assert_eq!(lab.role(id(3)), Role::Leader);
}

/// Thesis §3.10: no follower is ready to succeed the leader for a moment, and a client of one proposes
/// something.
#[test]
pub(crate) fn proposals_of_followers_wait_for_the_successor() {
    let mut lab = changes::led(3, 3);
    lab.lose(|packet| matches!(packet.message.body, Body::Appended { .. }));
    lab.propose_and_run(id(1), "before");
    lab.transfer(id(1));
    let during = [id(2), id(3)].map(|node| lab.propose(node, "during"));
    lab.run();
    lab.heal();
    lab.run_heartbeats(id(1), 2);
    assert_ne!(lab.role(id(1)), Role::Leader);
    assert!(during.into_iter().all(|write| is_done(&lab, write)));
}

/// The leader gets two transfer commands, and a client of a follower proposes something in between.
#[test]
pub(crate) fn transferring_leadership_twice_loses_no_proposal() {
    let mut lab = changes::led(3, 3);
    lab.lose(|packet| matches!(packet.message.body, Body::Appended { .. }));
    lab.propose_and_run(id(1), "before");
    lab.transfer(id(1));
    let during = lab.propose_and_run(id(2), "during");
    lab.transfer(id(1));
    lab.heal();
    lab.lose(|packet| packet.from == id(2) && matches!(packet.message.body, Body::Forward { .. }));
    lab.run_heartbeats(id(1), 2);
    lab.heal();
    lab.run();
    assert!(!matches!(lab.outcome(during), Some(Event::Unknown { .. })));
}

/// The successor has just failed. The leader remains, and appends the waiting proposals.
#[test]
pub(crate) fn a_failed_transfer_commits_waiting_proposals() {
    let mut lab = changes::led(3, 3);
    lab.run_heartbeats(id(1), 80); // until no follower has clients
    lab.isolate(id(3));
    lab.run_heartbeats(id(1), 3);
    lab.transfer_to(id(1), id(3));
    let write = lab.propose(id(1), "waits");
    lab.run_heartbeats(id(1), 10);
    assert!(is_done(&lab, write));
}

/// Proposals of the successor, another voter and a learner are in flight when the leader steps down.
#[test]
pub(crate) fn proposals_in_flight_survive_a_transfer() {
    let mut lab = changes::led(4, 3);
    lab.change(id(1), [add_learner(4, "")]);
    lab.run_heartbeats(id(1), 4);
    let earlier = lab.propose_and_run(id(2), "earlier");
    let writes = [id(2), id(3), id(4)].map(|node| lab.propose_and_flush(node, "in flight"));
    lab.transfer_to(id(1), id(2));
    lab.flush(id(1));
    lab.run();
    lab.run_heartbeats(id(2), 2);
    assert!(is_done(&lab, earlier));
    assert!(writes.into_iter().all(|write| is_done(&lab, write)));
    assert_eq!(lab.applied(id(1)).len(), 4);
}

/// n3 has restarted and knows no leader, and the faulty n2 reports that it has stepped down.
#[test]
fn only_the_sender_of_a_notice_has_stepped_down() {
    let mut lab = Lab::with_leader(3);
    lab.restart_with(id(3), |_| {});
    lab.deliver(lab.packet(id(2), id(3), lab.status(id(1)).term, Body::SteppedDown));
    lab.run_heartbeats(id(1), 1);
    assert_eq!(lab.status(id(3)).leader, Some(id(1)));
}

/// The successor is the only voter. It is woken late, while it waits for its disk.
#[test]
fn the_deadline_of_a_lone_successor_advances() {
    let mut lab = changes::led(2, 2);
    lab.change(id(1), [remove(1)]);
    while lab.role(id(2)) != Role::Candidate {
        let packet = lab.next().expect("the transfer continues");
        lab.deliver(packet);
    }
    lab.hold_disk(id(2), true);
    lab.run();
    let before = lab.deadline(id(2));
    lab.wait(id(2), ELECTION * 2);
    assert!(lab.deadline(id(2)) > before);
}

/// A faulty follower keeps sending new batches during a leadership transfer. The leader remembers only some.
#[test]
fn a_leader_that_transfers_leadership_remembers_few_batches() {
    let mut lab = Lab::with(&[&[][..]; 3], |config| config.outstanding_max = 4);
    lab.elect(id(1));
    lab.lose(|packet| matches!(packet.message.body, Body::Appended { .. }));
    lab.propose_and_run(id(1), "before");
    lab.transfer(id(1));
    let term = lab.status(id(1)).term;
    for sequence in 1..50 {
        let body = Body::Forward { incarnation: 1, sequence, payloads: vec!["x".into()].into() };
        lab.deliver(lab.packet(id(2), id(1), term, body));
    }
    lab.lose(|_| false);
    let given_back = Rc::new(Cell::new(0));
    let count = Rc::clone(&given_back);
    lab.lose(move |packet| {
        let answers = matches!(packet.message.body, Body::NotAppended { .. });
        count.set(count.get() + u32::from(answers));
        false
    });
    lab.run_heartbeats(id(1), 2);
    assert_eq!(given_back.get(), 4 + 2, "and one notice per follower about all later batches");
}

/// Otherwise proposals would wait for a successor that does not exist.
#[test]
fn a_single_member_goes_on_leading() {
    let mut lab = Lab::changing(1, 1);
    lab.elect(id(1));
    lab.transfer(id(1));
    let write = lab.propose_and_run(id(1), "on");
    assert!(matches!(lab.outcome(write), Some(Event::Proposed { .. })));
}

/// Naming the leader itself, or a node that is not a voter, changes nothing.
#[test]
fn a_leader_transfers_leadership_to_the_voter_that_is_named() {
    for (named, leader) in [(2, 2), (3, 3), (1, 1), (9, 1)] {
        let mut lab = Lab::with_leader(3);
        lab.run();
        lab.transfer_to(id(1), id(named));
        lab.run();
        assert_eq!(lab.status(id(leader)).leader, Some(id(leader)), "n{named} was named");
    }
}
