//! A node that takes no part in a cluster says why, and what an operator can do.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use quorate_raft::{Body, Change, Command, IgnoreReason, Lab, NodeId, RaftNode, Refusal, Stage, Waiting};
use quorate_subjects::raft::started_lab;

use crate::node::{
    A, B, C, D, SECOND, add, builder, cluster, listing, node, rejection, remove_and_add, swap_disk,
    upgraded_cluster, wipe,
};

fn why(lab: &mut Lab<RaftNode>, id: NodeId) -> Option<Waiting> {
    lab.run(2 * SECOND);
    node(lab, id).waiting()
}

/// The reason that the node gives, also in the rejection of a command, must have these words.
#[track_caller]
fn assert_says(lab: &mut Lab<RaftNode>, id: NodeId, words: &[&str]) -> Waiting {
    let waiting = why(lab, id).expect("the node waits");
    for command in [Command::Propose("x".into()), Command::Read] {
        let refusal = rejection(lab, id, &command);
        assert_eq!(refusal, Refusal::Waiting(waiting));
        assert!(words.iter().all(|words| refusal.to_string().contains(words)), "{refusal}");
    }
    waiting
}

#[test]
fn each_obstacle_to_a_first_start_is_named() {
    let mut lab = Lab::<RaftNode>::new();
    for id in [A, B] {
        lab.start(id, builder(id)).unwrap();
    }
    assert_eq!(assert_says(&mut lab, A, &["submit NewCluster", "check the path"]), Waiting::NewCluster);

    lab.submit(A, Command::NewCluster);
    for id in [A, B] {
        let waiting = assert_says(&mut lab, id, &["waits for node 3", "start all initial members"]);
        assert!(matches!(waiting, Waiting::InitialMember { node: C, .. }));
    }

    lab.start(C, listing(C, &[A, C])).unwrap();
    let waiting = assert_says(&mut lab, A, &["node 3 lists other", "the same list"]);
    assert!(matches!(waiting, Waiting::OtherList { node: C, .. }));
    assert!(matches!(why(&mut lab, C), Some(Waiting::OtherList { node: A, .. })));

    lab.start(C, builder(C)).unwrap();
    assert_eq!([A, B, C].map(|id| why(&mut lab, id)), [None; 3]);
}

#[test]
fn a_wal_that_is_lost_during_the_first_start_interrupts_it() {
    let mut lab = Lab::<RaftNode>::new();
    lab.lose(|from, _, message| {
        from == C && matches!(message.body, Body::Hello(hello) if hello.stage == Stage::Pledged)
    });
    for id in [A, B, C] {
        lab.start(id, builder(id)).unwrap();
    }
    lab.delay_disk(B, SECOND / 10);
    lab.submit(A, Command::NewCluster);
    while node(&lab, A).identity().stage != Stage::Pledged {
        lab.next_step(lab.now() + SECOND).unwrap();
    }

    let right = wipe(&mut lab, C);
    let waiting = assert_says(&mut lab, A, &["node 3 and this node", "undo that change", "first stop all"]);
    assert!(matches!(waiting, Waiting::Interrupted { node: C, .. }));
    assert!(matches!(why(&mut lab, C), Some(Waiting::Interrupted { .. })));

    lab.lose(|_, _, _| false);
    swap_disk(&mut lab, C, right);
    assert_eq!([A, B, C].map(|id| why(&mut lab, id)), [None; 3]);
}

#[test]
fn a_new_node_waits_for_its_addition() {
    for list in [&[A][..], &[A, B, C, D]] {
        let mut lab = cluster(|builder| builder);
        lab.start(D, listing(D, list)).unwrap();
        assert_eq!(assert_says(&mut lab, D, &["add it on a member"]), Waiting::Addition);

        lab.submit(A, Command::ChangeMembership(vec![add(D)]));
        assert_eq!(why(&mut lab, D), None);
    }
}

#[test]
fn a_lost_wal_shows_on_its_node_and_on_the_members() {
    let has_other_wal = |lab: &Lab<RaftNode>| -> Vec<NodeId> {
        node(lab, A).progress().filter(|peer| peer.has_other_wal).map(|peer| peer.id).collect()
    };

    for mut lab in [cluster(|builder| builder), upgraded_cluster(|builder| builder)] {
        wipe(&mut lab, C);
        let waiting = assert_says(&mut lab, C, &["correct the path", "remove this node and add it again"]);
        assert_eq!(waiting, Waiting::Replacement);
        assert_eq!(has_other_wal(&lab), [C]);
        for id in [A, B] {
            let ignored = node(&lab, id).last_ignored().unwrap();
            assert_eq!((ignored.peer, ignored.reason), (C, IgnoreReason::FromOtherWal));
            assert!(ignored.reason.needs_operator());
            assert_eq!(node(&lab, id).waiting(), None);
        }

        lab.submit(A, Command::ChangeMembership(vec![Change::Remove { id: C }]));
        assert_eq!(why(&mut lab, C), Some(Waiting::Addition));
        lab.submit(A, Command::ChangeMembership(vec![add(C)]));
        assert_eq!(why(&mut lab, C), None);
        assert_eq!(has_other_wal(&lab), []);
    }
}

#[test]
fn a_lost_majority_shows_on_every_node_until_a_path_is_corrected() {
    for mut lab in [cluster(|builder| builder), upgraded_cluster(|builder| builder)] {
        let right = wipe(&mut lab, B);
        wipe(&mut lab, C);
        for id in [A, B, C] {
            let waiting = assert_says(&mut lab, id, &["no quorum", "correct their paths", "or a backup"]);
            assert_eq!(waiting, Waiting::LostMajority, "{id}");
        }

        swap_disk(&mut lab, B, right);
        assert_eq!([A, B, C].map(|id| why(&mut lab, id)), [None, None, Some(Waiting::Replacement)]);
    }
}

#[test]
fn a_replaced_wal_that_returns_shows_on_its_node_and_on_the_leader() {
    let mut lab = cluster(|builder| builder);
    let replaced = wipe(&mut lab, C);
    remove_and_add(&mut lab, A, C);

    swap_disk(&mut lab, C, replaced);
    assert_eq!(why(&mut lab, C), Some(Waiting::Replacement));
    assert!(node(&lab, A).progress().any(|peer| peer.id == C && peer.has_other_wal));
}

#[test]
fn a_majority_that_is_only_down_is_not_lost() {
    let mut lab = cluster(|builder| builder);
    lab.crash(B);
    wipe(&mut lab, C);
    assert_eq!([A, C].map(|id| why(&mut lab, id)), [None, Some(Waiting::Replacement)]);
}

#[test]
fn a_node_of_another_cluster_says_so() {
    let mut other = started_lab(1, &[C, D], |id| listing(id, &[C]));
    other.run(SECOND);
    other.submit(C, Command::ChangeMembership(vec![add(D)]));
    other.run(SECOND);

    let mut lab = cluster(|builder| builder);
    swap_disk(&mut lab, C, other.disk(C).unwrap().clone());
    let waiting = assert_says(&mut lab, C, &["node 1 belongs to another cluster", "check the addresses"]);
    assert!(matches!(waiting, Waiting::OtherCluster { node: A, .. }));
}
