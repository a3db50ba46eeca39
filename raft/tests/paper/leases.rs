//! Lease reads: thesis §6.4.1.

use core::time::Duration;

use quorate_raft::{Body, Command, Config, Durable as _, Event, Index, Record, Refusal, Role, Term};

use crate::lab::{ELECTION, Lab, add, id, remove};

const LONG_ELECTION: Duration = Duration::from_secs(2);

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
        let mut lab = Lab::with(&[&[], &[], &[]], |config| config.lease_reads = has_leases);
        lab.elect(id(1));
        lab.run_heartbeats(id(1), 1);
        lab.isolate(id(1));
        lab.pass_election_timeout(); // the third node times out
        lab.restart(id(2));
        lab.wake_at_deadline(id(3));
        lab.run();
        assert_eq!(lab.role(id(3)) == Role::Leader, !has_leases);
        assert_eq!(read_index(&mut lab, 1).is_some(), has_leases);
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

/// Node 1 has the long election timeout, leads, and has committed two entries. `adjust` changes the settings of the others.
fn with_long_timeout(adjust: impl Fn(&mut Config)) -> Lab {
    let mut lab = Lab::changing_with(4, 3, |config| {
        config.lease_reads = true;
        config.election_timeout = LONG_ELECTION;
        if config.id != id(1) {
            adjust(config);
        }
    });
    lab.pass(LONG_ELECTION);
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 1);
    lab
}

#[test]
pub(crate) fn a_lease_lasts_only_as_long_as_the_followers_have_promised() {
    let mut lab = with_long_timeout(|config| config.election_timeout = ELECTION);
    lab.isolate(id(1));
    assert_eq!(read_index(&mut lab, 1), Some(Index(2)));

    lab.elect(id(2));
    lab.propose_and_run(id(2), "new");
    lab.wait(id(1), ELECTION);
    assert_eq!(lab.role(id(1)), Role::Leader);
    assert_eq!(read_index(&mut lab, 1), None);
}

/// A follower of 0.2.0 promises nothing either.
#[test]
pub(crate) fn followers_without_leases_confirm_each_read() {
    let mut lab = with_long_timeout(|config| config.lease_reads = false);
    assert_eq!(read_index(&mut lab, 1), Some(Index(2)));
    lab.isolate(id(1));
    assert_eq!(read_index(&mut lab, 1), None);
}

#[test]
fn one_promise_suffices_among_three_voters() {
    let mut lab = with_long_timeout(|config| config.lease_reads = config.id == id(3));
    lab.isolate(id(1));
    assert_eq!(read_index(&mut lab, 1), Some(Index(2)));
}

/// The nodes 3 and 4 could elect a leader, while the promise of node 2 still lasts.
#[test]
fn a_promise_of_a_removed_voter_gives_no_lease() {
    let mut lab = with_long_timeout(|config| config.lease_reads = config.id == id(2));
    lab.change(id(1), [add(4, ""), remove(2)]);
    lab.run_heartbeats(id(1), 6);
    assert_eq!(lab.voters(id(1)), [1, 3, 4]);

    lab.isolate(id(1));
    assert_eq!(read_index(&mut lab, 1), None);
}

#[test]
pub(crate) fn a_promise_outlasts_restarts_with_any_settings() {
    for has_leases in [false, true] {
        let mut lab = with_long_timeout(|_| {});
        lab.isolate(id(1));
        for follower in [id(2), id(3)] {
            lab.restart_with(follower, |config| {
                config.election_timeout = ELECTION;
                config.lease_reads = has_leases;
            });
            lab.run();
            lab.restart_from_checkpoint(follower);
        }

        // Both time out several times, and node 2 is asked for its vote.
        for _ in 0..6 {
            lab.wait(id(2), ELECTION);
            lab.wait(id(3), ELECTION);
            lab.inject(id(3), id(2), Term(2), Body::Vote { last: lab.status(id(2)).last });
            let campaign = lab.submit(id(2), Command::Campaign);
            lab.run();
            assert_eq!(lab.refusal(campaign), Some(Refusal::LeaderMayBeAlive));
            assert_eq!([lab.status(id(2)).term, lab.status(id(3)).term], [Term(1); 2]);
            assert_eq!([lab.role(id(2)), lab.role(id(3))], [Role::Follower; 2]);
        }
        assert_eq!(read_index(&mut lab, 1), Some(Index(2)), "node 1 has its lease");

        lab.wait(id(2), ELECTION);
        lab.wait(id(3), ELECTION);
        lab.elect(id(3));
    }
}

#[test]
pub(crate) fn a_shorter_promise_is_recorded_once_the_longer_one_has_ended() {
    for (has_leases, expected) in [(false, Duration::ZERO), (true, ELECTION)] {
        let mut lab = with_long_timeout(|_| {});
        lab.restart_with(id(2), |config| {
            config.election_timeout = ELECTION;
            config.lease_reads = has_leases;
        });

        lab.run_heartbeats(id(1), 39);
        assert_eq!(lab.disk(id(2)).promise, LONG_ELECTION);
        lab.wait(id(2), ELECTION / 2);
        lab.run();
        assert_eq!(lab.disk(id(2)).promise, expected);
    }
}

#[test]
pub(crate) fn a_longer_promise_is_sent_only_once_it_is_on_disk() {
    let mut lab = cluster_with_lease();
    lab.restart_with(id(2), |config| config.election_timeout = LONG_ELECTION);
    lab.run();
    lab.hold_disk(id(2), true);
    lab.lose(|packet| {
        assert!(!matches!(packet.message.body, Body::Promised { duration: LONG_ELECTION, .. }));
        false
    });
    lab.run_heartbeats(id(1), 2);
    assert_eq!(lab.unsynced(id(2)), [Record::Promise(LONG_ELECTION)]);

    lab.heal();
    lab.hold_disk(id(2), false);
    lab.run_heartbeats(id(1), 2);
    lab.isolate(id(1));
    lab.wait(id(1), ELECTION / 8 * 7);
    assert_eq!(read_index(&mut lab, 1), Some(Index(1)), "the lease is that of node 2");
}

/// No leader was elected, so the nodes have promised nothing.
#[test]
fn a_restart_corrects_a_timeout_that_is_far_too_long() {
    let mut lab = Lab::with(&[&[], &[], &[]], |config| {
        config.lease_reads = true;
        config.election_timeout = 1_000 * ELECTION;
    });
    for node in lab.ids() {
        lab.restart_with(node, |config| config.election_timeout = ELECTION);
    }
    lab.elect(id(1));
}

#[test]
fn a_cluster_without_leases_neither_sends_nor_stores_promises() {
    let mut lab = Lab::new(3);
    lab.lose(|packet| {
        assert!(!matches!(packet.message.body, Body::Promised { .. }));
        false
    });
    lab.hold_disk(id(2), true);
    lab.elect(id(1));
    assert_eq!(read_index(&mut lab, 1), Some(Index(1)));

    let mut records = lab.unsynced(id(2));
    lab.raft(id(2)).checkpoint(&mut |record| records.push(record));
    assert!(!records.iter().any(|record| matches!(record, Record::Promise(_))), "{records:?}");
}
