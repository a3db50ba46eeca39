//! Groups that an entry of another group creates, with `Builder::within`. Each group has its own `Lab` here.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use quorate_raft::{
    Body, Builder, Change, Command, Effect, Image, Lab, LogId, Machine as _, NodeId, Outbox, RaftNode,
    Record, Seed, Term, Time,
};

use crate::node::{
    A, B, C, D, SECOND, add, builder, cluster, listing, message, node, proposals, remove_and_add,
    upgraded_cluster, wipe, writes,
};

fn within(parent: &Lab<RaftNode>, id: NodeId) -> Builder {
    builder(id).within(node(parent, id).identity(), node(parent, A).members()).unwrap()
}

fn group(parent: &Lab<RaftNode>, ids: &[NodeId]) -> Lab<RaftNode> {
    let mut lab = Lab::with_seed(1);
    for id in ids {
        lab.start(*id, within(parent, *id)).unwrap();
    }
    lab
}

#[test]
fn a_group_starts_unasked_while_a_minority_is_down() {
    for parent in [cluster(|builder| builder), upgraded_cluster(|builder| builder)] {
        let mut lab = group(&parent, &[A, B]);
        assert!(writes(&mut lab, A, "x"));

        lab.start(C, within(&parent, C)).unwrap();
        lab.crash(A);
        assert!(writes(&mut lab, C, "y"));
        assert_eq!(proposals(&lab, C), ["x", "y"]);
    }
}

/// `C` gets another WAL before it applies the entry that creates the group.
#[test]
pub(crate) fn a_later_wal_is_no_member_of_the_group_until_it_is_added() {
    let mut parent = cluster(|builder| builder);
    let members = node(&parent, A).members().clone();
    let mut lab = group(&parent, &[A, B]);
    wipe(&mut parent, C);
    remove_and_add(&mut parent, A, C);

    lab.start(C, builder(C).within(node(&parent, C).identity(), &members).unwrap()).unwrap();
    assert_eq!(node(&lab, C).members().wal(C), members.wal(C));
    lab.pause(B);
    assert!(!writes(&mut lab, A, "x"));

    lab.resume(B);
    lab.run(2 * SECOND);
    remove_and_add(&mut lab, A, C);
    lab.crash(B);
    assert!(writes(&mut lab, C, "y"));
}

#[test]
fn a_node_that_is_no_initial_member_joins_the_group() {
    let mut parent = cluster(|builder| builder);
    parent.submit(A, Command::ChangeMembership(vec![Change::AddLearner { id: D, address: "d".into() }]));
    parent.run(SECOND);

    let mut lab = group(&parent, &[A, B, C, D]);
    lab.run(2 * SECOND);
    lab.submit(A, Command::ChangeMembership(vec![add(D)]));
    assert!(writes(&mut lab, D, "x"));
    assert_eq!(node(&lab, A).members().wal(D), node(&parent, A).members().wal(D));
}

#[test]
fn an_initial_member_needs_a_wal_in_the_parent() {
    let parent = cluster(|builder| builder);
    let inherited = listing(A, &[A, D]).within(node(&parent, A).identity(), node(&parent, A).members());
    assert_eq!(inherited, None);
}

#[test]
fn a_parent_that_waits_creates_no_group() {
    let mut parent = cluster(|builder| builder);
    parent.start(D, builder(D)).unwrap();
    assert_eq!(builder(D).within(node(&parent, D).identity(), node(&parent, A).members()), None);
}

#[test]
pub(crate) fn a_group_that_has_run_keeps_its_identity() {
    let parent = cluster(|builder| builder);
    let mut lab = upgraded_cluster(|builder| builder);
    let released = Image { identity: None, ..lab.disk(C).unwrap().clone() };
    lab.replace_disk(C, released);
    lab.start(C, within(&parent, C)).unwrap();
    assert!(writes(&mut lab, C, "x"));
}

#[test]
fn a_group_of_an_upgraded_cluster_has_the_id_zero() {
    let mut lab = group(&upgraded_cluster(|builder| builder), &[A, B, C]);
    assert!(writes(&mut lab, A, "x"));
    assert_eq!(lab.disk(A).unwrap().identity, Some(quorate_raft::Identity::unrecorded(A)));
}

/// A fleet can pass a message to a new group before its first wake-up.
#[test]
pub(crate) fn the_identity_is_recorded_before_a_vote() {
    let parent = cluster(|builder| builder);
    let mut raft = within(&parent, B).start(Image::default(), Seed::from_parts(1, 0), Time::ZERO).unwrap();
    let mut out = Outbox::new();
    raft.receive(Time::ZERO, A, message(&parent, A, B, Term(1), Body::Vote { last: LogId::ZERO }), &mut out);

    let first = out.drain().find(|effect| matches!(effect, Effect::Persist { .. }));
    assert!(matches!(first, Some(Effect::Persist { record: Record::Identity(_), .. })), "{first:?}");
}
