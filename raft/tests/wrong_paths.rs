//! Nodes that start with an empty WAL, or with that of another cluster, and that no operator replaces.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use quorate_raft::{
    Body, Change, Command, Durable as _, Envelope, Event, Image, Lab, LogId, NodeId, RaftNode, Refusal, Seed,
    Snapshot, Stage, Waiting,
};
use quorate_subjects::raft::started_lab;

use crate::node::{
    A, B, C, D, MILLI, SECOND, add, builder, cluster, listing, node, outcome, proposals, rejection,
    remove_and_add, swap_disk, upgraded_cluster, wipe, writes,
};

fn both_kinds() -> [Lab<RaftNode>; 2] {
    [cluster(|builder| builder), upgraded_cluster(|builder| builder)]
}

/// Only `A` and the lost WAL of `C` have the write. The leader responds to `C` for a moment, but no entries arrive.
#[test]
pub(crate) fn an_empty_wal_elects_no_leader_that_lacks_a_write() {
    for earlier_losses in [0, 1] {
        for mut lab in both_kinds() {
            for _ in 0..earlier_losses {
                wipe(&mut lab, C);
                remove_and_add(&mut lab, A, C);
            }
            lab.crash(B);
            assert!(writes(&mut lab, A, "x"));

            lab.lose(
                |_, _, message| matches!(&message.body, Body::Append { entries, .. } if !entries.is_empty()),
            );
            wipe(&mut lab, C);
            lab.run(200 * MILLI);
            lab.crash(A);
            lab.lose(|_, _, _| false);

            lab.start(B, builder(B)).unwrap();
            lab.run(3 * SECOND);
            rejection(&mut lab, B, &Command::Read);
        }
    }
}

#[test]
fn a_wrong_path_acknowledges_no_write_that_the_right_one_lacks() {
    for mut lab in both_kinds() {
        let right = wipe(&mut lab, B);
        lab.run(2 * SECOND);
        lab.crash(C);
        assert!(!writes(&mut lab, A, "x"));

        lab.crash(A);
        swap_disk(&mut lab, B, right);
        lab.start(C, builder(C)).unwrap();
        assert!(writes(&mut lab, C, "y"));
    }
}

#[test]
fn a_start_with_a_wrong_path_does_not_cost_the_right_directory() {
    for millis in [10, 100, 500, 3_000] {
        for mut lab in both_kinds() {
            let right = wipe(&mut lab, B);
            lab.run(millis * MILLI);
            swap_disk(&mut lab, B, right);

            lab.crash(C);
            assert!(writes(&mut lab, A, "x"), "after {millis} ms");
        }
    }
}

/// A careful rollout stops at the first node, because that serves nothing. This one goes on.
#[test]
fn a_rollout_with_a_wrong_path_can_be_rolled_back() {
    for mut lab in both_kinds() {
        assert!(writes(&mut lab, A, "before"));
        let mut volumes = Vec::new();
        for id in [A, B, C] {
            volumes.push((id, wipe(&mut lab, id)));
            assert!(!writes(&mut lab, id, "lost"), "{id}");
        }

        for (id, volume) in volumes {
            swap_disk(&mut lab, id, volume);
        }
        assert!(writes(&mut lab, C, "after"));
        assert_eq!(proposals(&lab, C), ["before", "after"]);
    }
}

#[test]
fn a_second_process_does_not_displace_a_running_member() {
    let mut lab = cluster(|builder| builder);
    lab.lose(|_, to, message| to == C && matches!(message.body, Body::Hello(_)));
    let mut second: Lab<RaftNode> = Lab::with_seed(1);
    second.lose(|_, _, _| true);
    second.start(C, builder(C)).unwrap();

    for _ in 0..50 {
        second.run(100 * MILLI);
        for (from, to, message) in second.lost() {
            lab.send(from, to, message);
        }
        lab.run(100 * MILLI);
        for (from, to, message) in lab.lost() {
            second.send(from, to, message);
        }
    }
    assert_eq!(node(&second, C).waiting(), Some(Waiting::Replacement));

    lab.crash(B);
    assert!(writes(&mut lab, C, "x"));
}

/// Both logs have the same terms and indices.
#[test]
pub(crate) fn a_node_with_the_wal_of_another_cluster_serves_no_read() {
    let [mut production, staging] = [(1, "production"), (2, "staging")].map(|(seed, data)| {
        let mut lab = started_lab(seed, &[A, B, C], builder);
        lab.submit(A, Command::Campaign);
        assert!(writes(&mut lab, A, data));
        lab
    });

    swap_disk(&mut production, C, staging.disk(C).unwrap().clone());
    production.run(2 * SECOND);
    let refusal = rejection(&mut production, C, &Command::Read);
    assert!(matches!(refusal, Refusal::Waiting(Waiting::OtherCluster { .. })), "{refusal:?}");
    assert!(writes(&mut production, A, "x"));
}

/// The operator starts again from scratch, but misses the directory of `C`.
#[test]
fn a_directory_that_is_left_over_prevents_a_new_cluster() {
    let mut lab = cluster(|builder| builder);
    lab.crash(C);
    lab.crash(B);
    wipe(&mut lab, A);
    lab.run(2 * SECOND);
    wipe(&mut lab, B);
    assert!(matches!(outcome(&mut lab, A, Command::NewCluster), Event::Done { .. }));

    lab.start(C, builder(C)).unwrap();
    assert!(!writes(&mut lab, A, "x"));
    rejection(&mut lab, C, &Command::Read);
}

#[test]
pub(crate) fn nodes_of_the_earlier_cluster_stay_out_of_a_bootstrapped_one() {
    let mut lab = cluster(|builder| builder);
    let mut image = Image::default();
    for record in listing(A, &[A]).bootstrap(LogId::ZERO, "state", Seed::from_parts(1, 0)).unwrap() {
        RaftNode::absorb(&mut image, record).unwrap();
    }
    let earlier = node(&lab, A).identity().cluster;
    swap_disk(&mut lab, A, image);
    assert!(![earlier, Envelope::ZERO.cluster].contains(&node(&lab, A).identity().cluster));

    lab.run(SECOND);
    lab.submit(A, Command::ChangeMembership(vec![Change::AddLearner { id: B, address: "b".into() }]));
    assert!(writes(&mut lab, A, "new"));
    assert_eq!(node(&lab, A).members().wal(B), None);
    assert!(proposals(&lab, B).is_empty());
}

/// Both clusters have the id zero. A learner of one has got an address that the other still uses.
#[test]
fn a_stray_message_of_another_upgraded_cluster_evicts_no_member() {
    let stranger = NodeId(9);
    let mut first = upgraded_cluster(|builder| builder);
    wipe(&mut first, B);
    remove_and_add(&mut first, A, B);
    first.start(stranger, builder(stranger)).unwrap();
    first
        .submit(A, Command::ChangeMembership(vec![Change::AddLearner { id: stranger, address: "s".into() }]));
    assert!(writes(&mut first, stranger, "x"));

    first.lose(move |from, _, _| from == stranger);
    first.submit(stranger, Command::Propose("stray".into()));
    first.run(SECOND);

    let mut second = upgraded_cluster(|builder| builder);
    for (from, to, message) in first.lost() {
        second.send(from, to, message);
    }
    assert!(writes(&mut second, C, "y"));
    assert_eq!(proposals(&second, C), ["y"]);
    assert_eq!(node(&second, A).members().voters().ids(), [A, B, C]);
}

#[test]
pub(crate) fn a_request_that_a_live_cluster_has_refuted_creates_nothing_later() {
    let mut lab = cluster(|builder| builder);
    wipe(&mut lab, C);
    assert!(matches!(outcome(&mut lab, C, Command::NewCluster), Event::Done { .. }));
    lab.run(SECOND);

    // Later, all hosts start without their volumes.
    for id in [A, B, C] {
        lab.crash(id);
    }
    lab.run(SECOND);
    wipe(&mut lab, A);
    wipe(&mut lab, B);
    lab.start(C, builder(C)).unwrap();

    assert!(!writes(&mut lab, A, "x"));
    assert_eq!(node(&lab, C).waiting(), Some(Waiting::NewCluster));
}

/// No `Hello` arrives, so only the heartbeats refute the request.
#[test]
fn a_heartbeat_withdraws_a_request_on_disk() {
    let mut lab = upgraded_cluster(|builder| builder);
    lab.lose(|from, _, _| from == C);
    wipe(&mut lab, C);
    assert!(matches!(outcome(&mut lab, C, Command::NewCluster), Event::Done { .. }));

    lab.run(SECOND);
    assert_eq!(lab.disk(C).unwrap().identity.as_ref().unwrap().stage, Stage::Empty);
}

/// Tables can return a snapshot without chunks for no snapshot.
#[test]
fn an_image_with_an_empty_snapshot_is_an_empty_wal() {
    let mut lab = upgraded_cluster(|builder| builder);
    lab.crash(B);
    assert!(writes(&mut lab, A, "x"));
    lab.crash(A);

    let snapshot = Some(Snapshot::new(LogId::ZERO, Vec::new()));
    swap_disk(&mut lab, C, Image { snapshot, ..Image::default() });
    lab.start(B, builder(B)).unwrap();
    assert!(!writes(&mut lab, B, "y"));
}

/// `B` has missed the replacement of `C`, and asks the lost WAL for its vote.
#[test]
pub(crate) fn an_outdated_peer_does_not_make_a_member_report_its_replacement() {
    for mut lab in both_kinds() {
        for id in [D, NodeId(5)] {
            lab.start(id, listing(id, &[A])).unwrap();
            lab.submit(A, Command::ChangeMembership(vec![add(id)]));
            lab.run(2 * SECOND);
        }
        lab.crash(B);
        wipe(&mut lab, C);
        lab.run(2 * SECOND);
        remove_and_add(&mut lab, A, C);

        for id in [A, D, NodeId(5)] {
            lab.crash(id);
        }
        lab.start(B, builder(B)).unwrap();
        lab.run(10 * SECOND);
        assert_eq!([B, C].map(|id| node(&lab, id).waiting()), [None; 2]);

        lab.start(A, builder(A)).unwrap();
        lab.run(2 * SECOND);
        assert!(writes(&mut lab, C, "x"));
    }
}

#[test]
fn an_outdated_wal_reports_no_lost_majority_of_a_healthy_cluster() {
    let mut lab = cluster(|builder| builder);
    let outdated = lab.disk(C).unwrap().clone();
    for (member, id) in [(A, C), (A, B), (B, A)] {
        wipe(&mut lab, id);
        lab.run(2 * SECOND);
        remove_and_add(&mut lab, member, id);
    }

    swap_disk(&mut lab, C, outdated);
    lab.run(10 * SECOND);
    assert!(writes(&mut lab, A, "x"));
    assert_eq!(node(&lab, C).waiting(), Some(Waiting::Replacement));
}
