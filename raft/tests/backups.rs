//! A cluster whose initial members are restored from a backup, as `quorate-service` and the store do that.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use quorate_raft::{
    Body, Change, Command, Envelope, IgnoreReason, Image, Lab, Message, NodeId, RaftNode, Refusal, Seed,
    Stage, Term, Waiting, WalId,
};
use quorate_subjects::raft::wals::restored_image;

use crate::node::{
    A, B, C, D, SECOND, add, builder, cluster, listing, node, proposals, rejection, remove_and_add, wipe,
    writes,
};

/// Starts a node with a new WAL, which is empty or holds a backup.
fn start(lab: &mut Lab<RaftNode>, id: NodeId, backup: Option<u64>) {
    let seed = Seed::from_parts(id.0, lab.now().as_nanos());
    let list = if id == D { &[A, B, C, D][..] } else { &[A, B, C] };
    lab.replace_disk(id, backup.map_or_default(|backup| restored_image(id, list, backup, &seed)));
    lab.start(id, builder(id)).unwrap();
    lab.run(2 * SECOND);
}

fn restored(ids: &[NodeId]) -> Lab<RaftNode> {
    let mut lab = Lab::new();
    for id in ids {
        start(&mut lab, *id, Some(1));
    }
    lab
}

fn stages(lab: &Lab<RaftNode>) -> [Stage; 3] {
    [A, B, C].map(|id| node(lab, id).identity().stage)
}

#[test]
pub(crate) fn a_restored_cluster_needs_all_initial_members_and_no_command() {
    let mut lab = restored(&[A, B]);
    let refusal = rejection(&mut lab, A, &Command::Propose("x".into()));
    assert!(matches!(refusal, Refusal::Waiting(Waiting::InitialMember { node: C, .. })), "{refusal}");

    lab.start(B, builder(B)).unwrap();
    start(&mut lab, C, Some(1));
    assert!(writes(&mut lab, A, "x"));
    assert!([A, B, C].iter().all(|id| node(&lab, A).members().wal(*id) > Some(WalId::ZERO)));
}

#[test]
pub(crate) fn a_member_with_another_backup_or_none_delays_the_cluster_until_it_is_corrected() {
    for backup in [Some(2), None] {
        let mut lab = restored(&[A, B]);
        start(&mut lab, C, backup);
        lab.submit(C, Command::NewCluster);
        lab.run(2 * SECOND);
        assert!(stages(&lab).iter().all(|stage| *stage < Stage::Pledged), "{backup:?}");
        assert!(matches!(node(&lab, A).waiting(), Some(Waiting::OtherBackup { node: C, .. })));
        assert!(matches!(node(&lab, C).waiting(), Some(Waiting::OtherBackup { node: A, .. })));

        start(&mut lab, C, Some(1));
        assert!(writes(&mut lab, C, "x"));
    }
}

/// `B` and `C` lack the write, and `A` is down.
#[test]
fn a_majority_that_is_restored_again_creates_no_second_cluster() {
    let mut lab = restored(&[A, B, C]);
    assert!(writes(&mut lab, A, "x"));
    lab.crash(A);
    start(&mut lab, B, Some(1));
    start(&mut lab, C, Some(1));
    rejection(&mut lab, B, &Command::Read);

    lab.start(A, builder(A)).unwrap();
    lab.run(2 * SECOND);
    assert_eq!(stages(&lab), [Stage::Admitted, Stage::Restored, Stage::Restored]);
    assert_eq!(node(&lab, A).waiting(), Some(Waiting::LostMajority));
}

#[test]
pub(crate) fn a_lost_wal_of_a_restored_cluster_is_replaced_only_by_an_empty_one() {
    let mut lab = restored(&[A, B, C]);
    start(&mut lab, C, Some(1));
    assert!(writes(&mut lab, A, "x"));
    assert!(matches!(node(&lab, C).waiting(), Some(Waiting::Restored { node: A, .. })));

    lab.submit(A, Command::ChangeMembership(vec![Change::Remove { id: C }]));
    lab.run(2 * SECOND);
    let addition = Command::ChangeMembership(vec![add(C)]);
    for member in [A, B] {
        assert_eq!(rejection(&mut lab, member, &addition), Refusal::Restored { node: C });
    }

    wipe(&mut lab, C);
    lab.run(SECOND);
    lab.submit(A, addition);
    lab.run(2 * SECOND);
    assert_eq!(proposals(&lab, C), ["x"]);
}

/// The cluster has its own entry at the index that stands for the backup.
#[test]
pub(crate) fn an_addition_waits_until_a_restored_wal_is_emptied() {
    let mut lab = cluster(|builder| builder);
    lab.crash(D);
    lab.submit(A, Command::ChangeMembership(vec![add(D)]));
    lab.run(SECOND);

    start(&mut lab, D, Some(1));
    assert!(writes(&mut lab, A, "x"));
    assert_eq!(node(&lab, A).members().wal(D), None);
    assert_eq!(node(&lab, A).last_ignored().map(|ignored| ignored.reason), Some(IgnoreReason::Restored));
    assert_eq!(
        rejection(&mut lab, A, &Command::ChangeMembership(vec![add(D)])),
        Refusal::Restored { node: D }
    );

    lab.replace_disk(D, Image::default());
    lab.start(D, builder(D)).unwrap();
    lab.run(2 * SECOND);
    assert!(node(&lab, A).members().voters().contains(D));
    assert_eq!(proposals(&lab, D), ["x"]);
}

#[test]
pub(crate) fn no_message_admits_a_restored_wal() {
    let mut lab = restored(&[A, B]);
    let restored = node(&lab, B).identity().clone();
    let envelope = Envelope { cluster: restored.cluster, from: WalId(5), to: restored.own.wal };
    lab.send(C, B, Message { envelope, term: Term(2), body: Body::Nudge });
    lab.run(SECOND);
    assert_eq!(*node(&lab, B).identity(), restored);
}

#[test]
fn an_empty_wal_gets_the_backup_from_its_cluster() {
    let mut lab = restored(&[A, B, C]);
    let backup = wipe(&mut lab, C).snapshot.unwrap();
    lab.run(2 * SECOND);
    remove_and_add(&mut lab, A, C);
    assert_eq!(lab.disk(C).unwrap().snapshot.as_ref().unwrap().parts(), backup.parts());
}

#[test]
pub(crate) fn a_restart_with_a_shorter_list_creates_no_cluster() {
    let mut lab = restored(&[A, B]);
    for id in [A, B] {
        lab.start(id, listing(id, &[A, B])).unwrap();
    }
    lab.run(2 * SECOND);
    assert!(matches!(node(&lab, A).waiting(), Some(Waiting::InitialMember { node: C, .. })));
}

#[test]
pub(crate) fn a_sole_restored_member_waits_for_the_request_of_its_driver() {
    let mut lab = Lab::new();
    lab.replace_disk(A, restored_image(A, &[A], 1, &Seed::from_parts(1, 0)));
    lab.start(A, listing(A, &[A])).unwrap();
    assert!(!writes(&mut lab, A, "x"));

    lab.submit(A, Command::NewCluster);
    assert!(writes(&mut lab, A, "x"));
}
