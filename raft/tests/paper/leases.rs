//! Lease reads: thesis §6.4.1.

use quorate_raft::{Body, Event, Index, Message, Role, Term};

use crate::lab::{ELECTION, Lab, Packet, id};

/// The first of three nodes leads, and a quorum has confirmed it.
fn leased() -> Lab {
    let mut lab = Lab::new(3);
    for id in lab.ids() {
        lab.use_leases(id);
    }
    lab.elect(id(1));
    lab.beat(id(1), 1);
    lab
}

fn reads(lab: &mut Lab, node: u64) -> Option<Index> {
    let tag = lab.read(id(node));
    lab.run();
    match lab.outcome(tag) {
        Some(Event::Readable { index, .. }) => Some(*index),
        _ => None,
    }
}

#[test]
fn s6_4_1_a_confirmed_leader_answers_reads_alone() {
    let mut lab = leased();
    assert_eq!(reads(&mut lab, 2), Some(Index(1)), "it also answers others");
    lab.isolate(id(1));
    assert_eq!(reads(&mut lab, 1), Some(Index(1)));
}

/// Its clock may be slower than the others', so a part of the timeout is left.
#[test]
fn s6_4_1_the_lease_ends_before_others_vote() {
    let mut lab = leased();
    lab.isolate(id(1));
    lab.wait(id(1), ELECTION / 2);
    assert_eq!(reads(&mut lab, 1), Some(Index(1)));
    lab.wait(id(1), ELECTION / 4);
    assert_eq!((lab.role(id(1)), reads(&mut lab, 1)), (Role::Leader, None));
}

/// Without this, the second and the third node could elect another leader while the first one has a lease.
#[test]
fn s6_4_1_a_restarted_node_votes_for_no_node_at_first() {
    for has_leases in [false, true] {
        let mut lab = leased();
        lab.isolate(id(1));
        lab.age(); // the third node times out
        lab.restart(id(2));
        if has_leases {
            lab.use_leases(id(2));
        }
        lab.expire(id(3));
        lab.run();
        assert_eq!(lab.role(id(3)) == Role::Leader, !has_leases);
        assert_eq!(reads(&mut lab, 1), Some(Index(1)));
    }
}

/// A response to an old request gives n2 a higher term, and then n3 requests its vote in that term.
#[test]
fn s6_4_1_a_higher_term_does_not_end_the_promise() {
    for is_restarted in [false, true] {
        let mut lab = leased();
        if is_restarted {
            lab.restart(id(2));
            lab.use_leases(id(2));
        }
        let ask = |lab: &mut Lab| {
            for body in [Body::Nudge, Body::Vote { last: lab.status(id(2)).last }] {
                lab.deliver(Packet { from: id(3), to: id(2), message: Message { term: Term(2), body } });
            }
            lab.sync(id(2));
            lab.disk(id(2)).vote
        };
        assert_eq!(ask(&mut lab), None);
        lab.election_timeout(id(2)); // lets it do what is due now
        lab.age();
        assert_eq!(ask(&mut lab), Some(id(3)));
    }
}

#[test]
fn s6_4_1_a_leadership_transfer_ends_the_promise() {
    let mut lab = leased();
    lab.beat(id(1), 7); // past the quiet period
    for (from, to) in [(1, 2), (2, 3)] {
        lab.lose(move |packet| packet.from == id(from) && matches!(packet.message.body, Body::Voted { .. }));
        lab.hand_over_to(id(from), id(to));
        lab.run();
        assert_eq!(lab.role(id(to)), Role::Leader);
    }
}

/// The limit that the documentation names. The first node's clock stands still while the others elect the
/// second one.
#[test]
fn s6_4_1_a_clock_that_stands_still_makes_reads_outdated() {
    let mut lab = leased();
    lab.isolate(id(1));
    lab.elect(id(2));
    lab.propose(id(2), "new");
    lab.run();
    assert_eq!((reads(&mut lab, 2), reads(&mut lab, 1)), (Some(Index(3)), Some(Index(1))));
}
