//! Thesis §3.10: leadership transfers in which the leader stops immediately, and messages overtake each other.
//! These tests also run with mutants.

use quorate_raft::{Body, Role};

use crate::lab::{HEARTBEAT, Lab, Packet, id, is_append};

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
