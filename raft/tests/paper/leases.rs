//! Lease reads: thesis §6.4.1.

use quorate_raft::{Body, Event, Index, Role, Term};

use crate::lab::{ELECTION, Lab, id};

fn three_with_leases() -> Lab {
    Lab::with(&[&[], &[], &[]], |config| config.lease_reads = true)
}

/// Three nodes with leases. Node 1 leads, and a quorum has confirmed it.
fn cluster_with_lease() -> Lab {
    let mut lab = three_with_leases();
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 1);
    lab
}

/// Starts a read on a node. Returns the index at which it may read, if the read is confirmed.
fn read_index(lab: &mut Lab, node: u64) -> Option<Index> {
    let tag = lab.read(id(node));
    lab.run();
    match lab.outcome(tag) {
        Some(Event::Readable { index, .. }) => Some(*index),
        _ => None,
    }
}

#[test]
fn s6_4_1_a_confirmed_leader_answers_reads_alone() {
    let mut lab = cluster_with_lease();
    assert_eq!(read_index(&mut lab, 2), Some(Index(1)), "it also answers others");
    lab.isolate(id(1));
    assert_eq!(read_index(&mut lab, 1), Some(Index(1)));
}

/// The leader's clock may be slower than the others', so its lease is shorter than the election timeout.
#[test]
fn s6_4_1_the_lease_ends_before_others_vote() {
    let mut lab = cluster_with_lease();
    lab.isolate(id(1));
    lab.wait(id(1), ELECTION / 2);
    assert_eq!(read_index(&mut lab, 1), Some(Index(1)));
    lab.wait(id(1), ELECTION / 4);
    assert_eq!(lab.role(id(1)), Role::Leader);
    assert_eq!(read_index(&mut lab, 1), None);
}

/// Otherwise nodes 2 and 3 could elect another leader while node 1 has a lease.
#[test]
fn s6_4_1_a_restarted_node_votes_for_no_node_at_first() {
    for has_leases in [false, true] {
        let mut lab = cluster_with_lease();
        lab.isolate(id(1));
        lab.pass_election_timeout(); // the third node times out
        lab.restart_with(id(2), |config| config.lease_reads = has_leases);
        lab.wake_at_deadline(id(3));
        lab.run();
        assert_eq!(lab.role(id(3)) == Role::Leader, !has_leases);
        assert_eq!(read_index(&mut lab, 1), Some(Index(1)));
    }
}

/// A response to an old request gives n2 a higher term, and then n3 requests its vote in that term.
#[test]
fn s6_4_1_a_higher_term_does_not_end_the_promise() {
    for is_restarted in [false, true] {
        let mut lab = cluster_with_lease();
        if is_restarted {
            lab.restart(id(2));
        }
        let request_vote = |lab: &mut Lab| {
            for body in [Body::Nudge, Body::Vote { last: lab.status(id(2)).last }] {
                lab.deliver(lab.packet(id(3), id(2), Term(2), body));
            }
            lab.sync(id(2));
            lab.disk(id(2)).vote
        };
        assert_eq!(request_vote(&mut lab), None);
        lab.election_timeout(id(2)); // node 2 handles the timers that are due
        lab.pass_election_timeout();
        assert_eq!(request_vote(&mut lab), Some(id(3)));
    }
}

/// Node 1 sends pre-vote requests in term 2, loses that term in a crash, and then leads term 1.
#[test]
pub(crate) fn s6_4_1_a_late_message_of_the_leader_does_not_end_the_promise() {
    let mut lab = three_with_leases();
    lab.hold_disk(id(1), true);
    lab.isolate(id(3));
    lab.campaign(id(1));
    lab.campaign(id(1));
    lab.wake_at_deadline(id(1));
    let late = lab.intercept(|packet| packet.message.term == Term(2));
    assert_eq!(late.len(), 2, "one request for each peer");

    lab.crash(id(1), 0);
    lab.restart(id(1));
    lab.isolate(id(2));
    lab.elect(id(1));
    assert_eq!(lab.status(id(1)).term, Term(1));
    lab.heal();
    lab.run_heartbeats(id(1), 2);

    // The lease now depends on node 2, and node 3 is about to time out.
    lab.isolate(id(3));
    lab.run_heartbeats(id(1), 12);
    lab.heal();
    for packet in late {
        lab.deliver(packet);
    }

    lab.isolate(id(1));
    lab.wake_at_deadline(id(3));
    lab.run();
    assert_eq!(read_index(&mut lab, 1), Some(Index(1)), "node 1 has its lease");
    assert_ne!(lab.role(id(3)), Role::Leader);

    lab.elect(id(3)); // only the promise has prevented this
}

/// The leader's own vote request proves that its lease has ended.
#[test]
pub(crate) fn s6_4_1_a_former_leader_is_elected_again_immediately() {
    let mut lab = cluster_with_lease();
    lab.lose(|packet| packet.to == id(1));
    while lab.role(id(1)) == Role::Leader {
        lab.run_heartbeats(id(1), 1);
    }

    lab.heal();
    lab.wake_at_deadline(id(1));
    lab.run();
    assert_eq!(lab.role(id(1)), Role::Leader);
}

#[test]
fn s6_4_1_a_leadership_transfer_ends_the_promise() {
    let mut lab = cluster_with_lease();
    lab.run_heartbeats(id(1), 7); // past the quiet period
    for (from, to) in [(1, 2), (2, 3)] {
        lab.lose(move |packet| packet.from == id(from) && matches!(packet.message.body, Body::Voted { .. }));
        lab.transfer_to(id(from), id(to));
        lab.run();
        assert_eq!(lab.role(id(to)), Role::Leader);
    }
}

/// This is the documented limit of leases. The clock of node 1 stands still while the others elect node 2.
#[test]
fn s6_4_1_a_stopped_clock_causes_stale_reads() {
    let mut lab = cluster_with_lease();
    lab.isolate(id(1));
    lab.elect(id(2));
    lab.propose_and_run(id(2), "new");
    assert_eq!(read_index(&mut lab, 2), Some(Index(3)));
    assert_eq!(read_index(&mut lab, 1), Some(Index(1)), "the old leader misses the new entry");
}
