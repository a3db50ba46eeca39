//! A node that has lost its WAL returns under its old id. The paper does not cover this: see
//! `docs/design/rejoining.md`.

use quorate_raft::{Body, Event, IgnoreReason, Image, Index, LogId, Message, Role, Term};

use super::{
    lab::{Lab, Packet, at, carries_entries, id},
    restored::receive,
};

fn is_barrier_response(packet: &Packet) -> bool {
    matches!(packet.message.body, Body::BarrierCommitted { .. })
}

/// Node 1 leads term 1, and all nodes have the entry "a" at index 2.
fn cluster(nodes: usize) -> Lab {
    let mut lab = Lab::with_leader(nodes);
    lab.propose(id(1), "a");
    lab.run_heartbeats(id(1), 1);
    lab
}

/// Wipes node 3, and returns the leader's response to its request for a barrier, which it has not received.
fn request_barrier(lab: &mut Lab, stamp: u64) -> Packet {
    lab.wipe(id(3), stamp);
    lab.lose(is_barrier_response);
    lab.run_heartbeats(id(1), 2);

    lab.wake_at_deadline(id(1));
    lab.exchange(id(1), id(3));
    let response = lab.intercept(is_barrier_response).pop().expect("the leader responds");
    lab.heal();
    response
}

/// Node 3 has the barrier 1.3 on disk, and none of the log.
fn admitted() -> Lab {
    let mut lab = cluster(3);
    let response = request_barrier(&mut lab, 1);
    lab.deliver(response);
    lab.sync(id(3));
    lab
}

/// Whether node 3 votes for node 2 in this term, if the log of node 2 ends with `last`.
fn grants_vote(lab: &mut Lab, term: u64, last: LogId) -> bool {
    lab.wire.clear();
    let message = Message { term: Term(term), body: Body::Vote { last } };
    lab.deliver(Packet { from: id(2), to: id(3), message });
    lab.sync(id(3));
    lab.wire.drain(..).any(|packet| packet.message.body == Body::Voted { granted: true })
}

#[test]
pub(crate) fn a_wiped_follower_catches_up_and_can_lead() {
    let mut lab = cluster(3);
    lab.wipe(id(3), 1);
    assert!(lab.raft(id(3)).is_rejoining());

    lab.run_heartbeats(id(1), 6);
    assert!(!lab.raft(id(3)).is_rejoining());
    assert_eq!(lab.applied(id(3)), ["a"]);
    assert_eq!(lab.log(id(1)), [1, 1, 1], "the leader appends one barrier");

    lab.crash(id(1), 0);
    lab.elect(id(3));
}

/// Nodes 1 and 3 have committed "b". Then node 1 has crashed, and node 3 has lost its WAL.
fn cluster_with_forgotten_write() -> Lab {
    let mut lab = cluster(3);
    lab.isolate(id(2));
    let write = lab.propose_and_run(id(1), "b");
    assert!(matches!(lab.outcome(write), Some(Event::Proposed { .. })));

    lab.crash(id(1), usize::MAX);
    lab.wipe(id(3), 1);
    lab.heal();
    lab
}

#[test]
pub(crate) fn a_wiped_node_does_not_elect_a_leader_that_lacks_a_write() {
    let mut lab = cluster_with_forgotten_write();
    lab.campaign(id(2));
    lab.campaign(id(2));
    assert_eq!(lab.role(id(2)), Role::PreCandidate);

    lab.restart(id(1));
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 6);
    assert_eq!(lab.applied(id(3)), ["a", "b"]);
}

/// The example in `docs/design/rejoining.md`.
#[test]
pub(crate) fn a_barrier_covers_the_write_that_a_wiped_node_has_forgotten() {
    let mut lab = cluster_with_forgotten_write();
    assert_eq!(lab.log(id(2)), [1, 1]);

    lab.lose(|packet| packet.to == id(3) && carries_entries(packet));
    lab.restart(id(1));
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 6);
    assert_eq!(lab.log(id(1)), [1, 1, 1, 2, 2]);
    assert_eq!(lab.log(id(2)), [1, 1, 1, 2, 2]);
    assert!(lab.log(id(3)).is_empty());

    // After a restart, the node knows no live leader that would keep it from voting.
    lab.restart_with(id(3), |_| {});
    assert!(!grants_vote(&mut lab, 3, at(2, 4)));
    assert!(grants_vote(&mut lab, 4, at(2, 5)));
}

#[test]
pub(crate) fn a_node_waits_while_the_others_have_no_quorum() {
    for (nodes, wiped) in [(2, vec![2]), (3, vec![2, 3]), (5, vec![3, 4, 5])] {
        let mut lab = cluster(nodes);
        for number in &wiped {
            lab.wipe(id(*number), 1);
        }

        lab.run_heartbeats(id(1), 20);
        assert_ne!(lab.role(id(1)), Role::Leader, "{nodes} nodes");
        for number in wiped {
            assert!(lab.raft(id(number)).is_rejoining(), "node {number} of {nodes}");
            assert_eq!(lab.status(id(number)).term, Term(0), "node {number} of {nodes}");
        }
    }
}

#[test]
pub(crate) fn the_barrier_of_an_earlier_loss_is_ignored() {
    let mut lab = cluster(3);
    let earlier = request_barrier(&mut lab, 1);
    lab.run_heartbeats(id(1), 6);
    assert!(!lab.raft(id(3)).is_rejoining());

    lab.wipe(id(3), 2);
    lab.run();
    lab.deliver(earlier);
    assert_eq!(lab.unsynced(id(3)), []);

    lab.run_heartbeats(id(1), 6);
    assert_eq!(lab.log(id(3)), [1, 1, 1, 1], "the second loss has its own barrier");
}

#[test]
pub(crate) fn a_node_that_catches_up_votes_only_for_logs_with_its_barrier() {
    let mut lab = admitted();
    assert!(!grants_vote(&mut lab, 2, at(1, 2)));
    assert!(grants_vote(&mut lab, 3, at(1, 3)));
}

#[test]
pub(crate) fn a_node_that_catches_up_does_not_campaign() {
    let mut lab = admitted();
    lab.crash(id(1), usize::MAX);
    lab.campaign(id(3));
    assert_eq!(lab.role(id(3)), Role::Follower);

    lab.elect(id(2));
}

#[test]
pub(crate) fn a_restart_in_a_later_term_keeps_the_exact_barrier() {
    for term in [1, 2, 200, 256] {
        let mut lab = admitted();
        assert!(!grants_vote(&mut lab, term, at(1, 2)));
        lab.restart_from_checkpoint(id(3));
        lab.run();
        lab.restart_with(id(3), |_| {});
        lab.run();

        assert!(!grants_vote(&mut lab, term + 1, at(1, 2)), "term {term}");
        assert!(grants_vote(&mut lab, term + 2, at(1, 3)), "term {term}");
    }
}

#[test]
pub(crate) fn a_restart_after_256_terms_makes_the_vote_stricter() {
    let mut lab = admitted();
    assert!(!grants_vote(&mut lab, 257, at(1, 2)));
    lab.restart_with(id(3), |_| {});

    assert!(!grants_vote(&mut lab, 258, at(1, 3)));
    assert!(grants_vote(&mut lab, 259, at(258, 4)));
}

#[test]
pub(crate) fn tables_without_a_commit_index_keep_the_barrier() {
    let mut lab = admitted();
    let image = Image { committed: Index::ZERO, ..lab.disk(id(3)).clone() };
    lab.restart_from(id(3), image);

    assert!(lab.raft(id(3)).is_rejoining());
    assert!(!grants_vote(&mut lab, 2, at(1, 2)));
}

#[test]
pub(crate) fn a_barrier_with_a_high_index_survives_a_restart() {
    let mut lab = cluster(3);
    let mut response = request_barrier(&mut lab, 1);
    let high = (1 << 40) + 3;
    if let Body::BarrierCommitted { index, .. } = &mut response.message.body {
        *index = Index(high);
    }
    lab.deliver(response);
    lab.restart_with(id(3), |_| {});

    assert!(!grants_vote(&mut lab, 2, at(1, high - 1)));
    assert!(grants_vote(&mut lab, 3, at(1, high)));
}

#[test]
pub(crate) fn a_crash_during_the_admission_keeps_the_term_or_no_barrier() {
    for records_kept in 0..=3 {
        let mut lab = cluster(3);
        let response = request_barrier(&mut lab, 1);
        lab.deliver(response);
        assert_eq!(lab.unsynced(id(3)).len(), 3);
        lab.crash(id(3), records_kept);
        lab.restart(id(3));
        lab.run();

        // Only an admitted node responds to a request for its vote.
        let message = Message { term: Term(0), body: Body::PreVote { last: at(0, 0) } };
        lab.deliver(Packet { from: id(2), to: id(3), message });
        let responses: Vec<_> = lab.wire.drain(..).map(|packet| packet.message).collect();
        let stale = Message { term: Term(1), body: Body::Nudge };
        assert_eq!(responses, if records_kept == 3 { vec![stale] } else { vec![] }, "{records_kept} records");

        lab.run_heartbeats(id(1), 6);
        assert_eq!(lab.applied(id(3)), ["a"], "{records_kept} records");
    }
}

#[test]
pub(crate) fn a_node_requests_no_barrier_before_its_rejoin_is_on_disk() {
    let mut lab = cluster(3);
    lab.wipe(id(3), 1);
    lab.hold_disk(id(3), true);
    lab.run_heartbeats(id(1), 3);
    assert_eq!(lab.log(id(1)), [1, 1]);
}

#[test]
pub(crate) fn an_acknowledgement_from_before_the_loss_does_not_stall_the_catch_up() {
    let mut lab = admitted();
    lab.lose(carries_entries);
    lab.run_heartbeats(id(1), 2);

    let message = Message { term: Term(1), body: Body::Appended { matched: Index(2), round: 0 } };
    lab.deliver(Packet { from: id(3), to: id(1), message });
    lab.heal();
    lab.run_heartbeats(id(1), 4);
    assert_eq!(lab.applied(id(3)), ["a"]);
}

#[test]
pub(crate) fn a_wiped_node_receives_the_snapshot() {
    let mut lab = Lab::with(&[&[], &[], &[]], |config| config.log_keep_entries = 0);
    lab.elect(id(1));
    lab.propose(id(1), "a");
    lab.run_heartbeats(id(1), 1);
    lab.compact(id(1), &["first", "second"]);
    lab.run();

    lab.wipe(id(3), 1);
    lab.run_heartbeats(id(1), 8);
    assert_eq!(lab.status(id(3)).counters.installs, 1);
    lab.assert_agreed();
}

/// The leader remembers the highest incarnation of each node that has forwarded proposals.
#[test]
pub(crate) fn forwarded_proposals_succeed_with_stamps_in_any_order() {
    let mut lab = cluster(3);
    for (stamp, data) in [(u64::MAX, "b"), (1, "c"), (2, "d"), (0, "e")] {
        lab.wipe(id(3), stamp);
        lab.run_heartbeats(id(1), 6);

        for _ in 0..2 {
            let write = lab.propose(id(3), data);
            lab.run_heartbeats(id(1), 1);
            assert!(matches!(lab.outcome(write), Some(Event::Proposed { .. })), "stamp {stamp}");
            lab.restart_with(id(3), |_| {});
            lab.run_heartbeats(id(1), 1);
        }
    }
    assert_eq!(lab.applied(id(1)), ["a", "b", "b", "c", "c", "d", "d", "e", "e"]);
}

/// After a crash before that, the node could use the same incarnation again.
#[test]
pub(crate) fn a_node_forwards_nothing_before_its_admission_is_on_disk() {
    let mut lab = cluster(3);
    let response = request_barrier(&mut lab, 1);
    lab.hold_disk(id(3), true);
    lab.deliver(response);

    lab.propose(id(3), "b");
    lab.run_heartbeats(id(1), 3);
    assert_eq!(lab.applied(id(1)), ["a"]);

    lab.hold_disk(id(3), false);
    lab.run_heartbeats(id(1), 3);
    assert_eq!(lab.applied(id(1)), ["a", "b"]);
}

#[test]
pub(crate) fn a_node_rejoins_until_the_barrier_is_on_its_disk() {
    let mut lab = cluster(3);
    let response = request_barrier(&mut lab, 1);
    lab.hold_disk(id(3), true);
    lab.deliver(response);
    lab.run_heartbeats(id(1), 3);
    assert_eq!(lab.log(id(3)), [1, 1, 1]);

    lab.sync_first(id(3), 3);
    assert!(lab.raft(id(3)).is_rejoining());

    lab.sync(id(3));
    assert!(!lab.raft(id(3)).is_rejoining());
}

#[test]
fn a_leader_lists_a_member_as_rejoining_until_it_has_the_barrier() {
    let mut lab = admitted();
    let rejoining = |lab: &Lab| -> Vec<_> {
        lab.raft(id(1)).progress().filter(|peer| peer.is_rejoining).map(|peer| peer.id).collect()
    };
    assert_eq!(rejoining(&lab), [id(3)]);

    lab.run_heartbeats(id(1), 6);
    assert!(rejoining(&lab).is_empty());
}

#[test]
fn a_rejection_resets_only_a_match_index_that_it_contradicts_and_that_is_below_the_barrier() {
    let rejection = |prev, hint| Body::Rejected { prev: Index(prev), hint, round: 0 };
    let barrier = 3;
    let below = barrier - 1;

    for (case, matched, rejection, expected) in [
        ("the node lacks what it has acknowledged", below, rejection(below, at(1, 1)), 0),
        ("the hint confirms the match index", below, rejection(barrier, at(1, below)), below),
        ("an earlier append is rejected", below, rejection(below - 1, LogId::ZERO), below),
        ("the node has acknowledged the barrier", barrier, rejection(barrier, at(1, 1)), barrier),
    ] {
        let mut lab = admitted();
        receive(&mut lab, 3, 1, Body::Appended { matched: Index(matched), round: 0 });
        receive(&mut lab, 3, 1, rejection);

        let progress = lab.raft(id(1)).progress().find(|peer| peer.id == id(3)).expect("a follower");
        assert_eq!(progress.matched, Index(expected), "{case}");
    }
}

#[test]
fn a_candidate_with_an_equal_log_is_denied_because_of_the_rejoin() {
    let mut lab = admitted();
    let last = lab.status(id(3)).last;
    assert!(!grants_vote(&mut lab, 2, last));

    let ignored = lab.raft(id(3)).last_ignored().expect("a reason");
    assert_eq!((ignored.peer, ignored.reason), (id(2), IgnoreReason::Rejoining));
}
