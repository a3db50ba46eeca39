//! Thesis §3.10: leadership transfers in which the leader stops immediately, and messages overtake each other.
//! These tests also run with mutants.

use quorate_raft::{Body, Event, Index, Refusal, Role};

use crate::{
    changes,
    lab::{ELECTION, HEARTBEAT, Lab, Packet, at, id, is_append},
    restored::receive,
};

const TIMEOUT_NOW: Body = Body::Forwarded { incarnation: u64::MAX, sequence: 0, first: None };
pub(crate) const STEPPED_DOWN: Body = Body::Commit { committed: Index::ZERO };

fn led(nodes: usize) -> Lab {
    let mut lab = Lab::new(nodes);
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 2);
    lab
}

/// The leader steps down for `successor` and stops. Returns its last messages to n3, which are in flight.
fn step_down(lab: &mut Lab, leader: u64, successor: u64) -> Vec<Packet> {
    lab.hand_over_to(id(leader), id(successor));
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
fn a_leader_stays_unless_another_voter_is_ready_within_an_election_timeout() {
    let mut lab = led(3);
    receive(&mut lab, 2, 1, TIMEOUT_NOW);
    for successor in [id(1), id(9)] {
        lab.hand_over_to(id(1), successor);
        assert!(!lab.raft(id(1)).is_handing_over(), "{successor}");
    }

    lab.isolate(id(2));
    lab.propose(id(1), "missed");
    lab.hand_over_to(id(1), id(2));
    lab.run();
    lab.run_heartbeats(id(1), 6);
    assert!(!lab.raft(id(1)).is_handing_over());
    assert_eq!((lab.role(id(1)), lab.status(id(1)).term.0), (Role::Leader, 1));
}

#[test]
fn a_former_leader_follows_its_successor_until_that_steps_down() {
    let mut lab = changes::led(3, 3);
    lab.hand_over_to(id(1), id(2));
    lab.run();
    let events = lab.events(id(1)).len();

    lab.wait(id(1), HEARTBEAT);
    receive(&mut lab, 3, 2, STEPPED_DOWN);
    receive(&mut lab, 9, 2, Body::Rejected { prev: Index(2), hint: at(1, 1), round: 0 });
    assert!(lab.wire.is_empty(), "{:?}", lab.wire);
    assert_eq!(lab.status(id(1)).leader, Some(id(2)));

    receive(&mut lab, 2, 2, STEPPED_DOWN);
    receive(&mut lab, 2, 2, STEPPED_DOWN);
    assert!(matches!(lab.events(id(1))[events..], [Event::Role { leader: None, .. }]));
}

#[test]
fn a_removed_leader_does_not_campaign_and_rejects_reads_even_after_a_compaction() {
    let mut lab = changes::led(3, 3);
    lab.run_heartbeats(id(1), 61); // by now, only a change makes the leader act on a commit immediately
    lab.change(id(1), |members| members.remove(id(1)));
    lab.run();
    receive(&mut lab, 2, 2, TIMEOUT_NOW);
    assert_eq!(lab.role(id(1)), Role::Follower);

    lab.isolate(id(1));
    lab.compact(id(1), &["state"]);
    let read = lab.read(id(1));
    lab.run();
    lab.wait(id(1), 10 * ELECTION);
    assert!(matches!(lab.outcome(read), Some(Event::Refused { refusal: Refusal::NotAMember { .. }, .. })));
}

#[test]
fn a_leader_that_becomes_the_only_learner_steps_down() {
    let mut lab = changes::led(3, 3);
    lab.change(id(1), |members| members.add_learner(id(1), "n1"));
    lab.run();
    assert_eq!((lab.role(id(1)), lab.voters(id(1))), (Role::Follower, vec![2, 3]));
}
