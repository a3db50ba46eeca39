//! Nodes that return under their old id, after a lost WAL or a removal. `paper/rejoin.rs` tests each rule of a
//! rejoin.
#![allow(clippy::panic, clippy::unwrap_used, reason = "a test fails by panicking")]

use quorate_raft::{
    Body, Image, Lab, NodeId, Refusal, Role,
    node::{Builder, Change, Command, Event, RaftNode},
};

use crate::node::{A, B, C, MILLI, SECOND, add, builder, cluster, node, outcome, rejection, wait_for};

fn write() -> Command {
    Command::Propose("x".into())
}

fn wipe(lab: &mut Lab<RaftNode>, id: NodeId) {
    lab.replace_disk(id, Image::default());
    lab.start(id, builder(id).rejoin(1)).unwrap();
}

/// Node `C` forwards a write, is removed and wiped, starts with this builder, and is added again.
fn add_again_without_wal(builder: Builder) -> Lab<RaftNode> {
    let mut lab = cluster(|builder| builder);
    assert!(matches!(outcome(&mut lab, C, write()), Event::Proposed { .. }));
    replace_by_empty_node(&mut lab, builder);
    lab
}

fn replace_by_empty_node(lab: &mut Lab<RaftNode>, builder: Builder) {
    lab.crash(C);
    lab.submit(A, Command::ChangeMembership(vec![Change::Remove { id: C }]));
    lab.run(SECOND);

    lab.replace_disk(C, Image::default());
    lab.start(C, builder).unwrap();
    lab.submit(A, Command::ChangeMembership(vec![add(C)]));
    lab.run(2 * SECOND);
    assert!(node(lab, C).members().voters().contains(C) && node(lab, C).are_members_settled());
}

fn writes_in_log(lab: &Lab<RaftNode>) -> usize {
    node(lab, A).entries().filter(|(_, entry)| entry.payload.data().is_some()).count()
}

/// The node numbers its batches from 1 again, so the leader cannot tell them from retransmissions.
#[test]
pub(crate) fn a_wiped_node_that_is_added_again_gets_unknown_for_a_lost_write() {
    let mut lab = add_again_without_wal(builder(C));
    lab.lose(|from, _, message| from == A && matches!(message.body, Body::Forwarded { .. }));
    assert!(matches!(outcome(&mut lab, C, write()), Event::Unknown { .. }));
    assert_eq!(lab.lost().len(), 0, "the leader responds with the index of another write");
    lab.lose(|_, _, _| false);
    assert_eq!(writes_in_log(&lab), 1);

    assert!(matches!(outcome(&mut lab, C, write()), Event::Proposed { .. }));
    assert_eq!(writes_in_log(&lab), 2);
}

#[test]
pub(crate) fn a_removed_node_that_rejoins_can_write_immediately() {
    let mut lab = add_again_without_wal(builder(C).rejoin(1));
    assert!(matches!(outcome(&mut lab, C, write()), Event::Proposed { .. }));
    assert_eq!(writes_in_log(&lab), 2);
}

#[test]
pub(crate) fn rejoin_affects_only_an_empty_image() {
    let mut lab = cluster(|builder| builder);
    lab.crash(C);
    lab.start(C, builder(C).rejoin(1)).unwrap();
    assert!(!node(&lab, C).is_rejoining());

    lab.crash(C);
    lab.replace_disk(C, Image::default());
    lab.start(C, builder(C).rejoin(2)).unwrap();
    assert_eq!(rejection(&mut lab, C, &Command::Campaign), Refusal::NotAVoter { node: C });

    // The WAL remembers the rejoin, even if the next start omits the setting.
    lab.crash(A);
    lab.run(SECOND);
    lab.crash(C);
    lab.start(C, builder(C)).unwrap();
    lab.run(2 * SECOND);
    assert!(node(&lab, C).is_rejoining());
    assert_eq!(node(&lab, B).status().leader, None);
}

#[test]
pub(crate) fn a_response_from_before_the_loss_acknowledges_no_write() {
    let mut lab = cluster(|builder| builder);
    lab.lose(|_, _, message| matches!(message.body, Body::Forwarded { .. }));
    outcome(&mut lab, C, write());
    let (from, to, response) = lab.lost().pop().unwrap();
    lab.lose(|_, _, _| false);
    replace_by_empty_node(&mut lab, builder(C));

    let tag = lab.submit(C, write());
    lab.run(10 * MILLI);
    lab.send(from, to, response);
    assert!(matches!(wait_for(&mut lab, tag), Event::Unknown { .. }));
}

/// `C` has acknowledged the entry that begins the change, but is wiped before that is committed.
#[test]
pub(crate) fn a_leader_enters_no_joint_membership_that_needs_a_rejoining_node() {
    let mut lab = cluster(|builder| builder);
    lab.delay_disk(A, 200 * MILLI);
    lab.delay_disk(B, 200 * MILLI);
    lab.submit(A, Command::ChangeMembership(vec![Change::Remove { id: B }]));
    lab.run(10 * MILLI);

    wipe(&mut lab, C);
    lab.run(10 * SECOND);
    assert!(!node(&lab, C).is_rejoining());
    assert_eq!(node(&lab, A).role(), Role::Leader);
    assert_eq!(node(&lab, A).members().voters().ids(), [A, C]);
}

/// The snapshot that `C` receives is from the time when it was no member. It restarts with only that.
#[test]
pub(crate) fn a_node_that_was_added_again_gets_no_removal_notice() {
    for is_wiped in [false, true] {
        let mut lab = cluster(|builder| builder.configure(|config| config.log_keep_entries = 0));
        lab.crash(C);
        lab.submit(A, Command::ChangeMembership(vec![Change::Remove { id: C }]));
        lab.run(SECOND);

        let upto = node(&lab, A).status().delivered;
        outcome(&mut lab, A, Command::Compact { upto, state: "state".into() });
        outcome(&mut lab, A, Command::ChangeMembership(vec![add(C)]));

        lab.lose(|_, to, message| {
            to == C && matches!(&message.body, Body::Append { entries, .. } if !entries.is_empty())
        });
        if is_wiped {
            wipe(&mut lab, C);
        } else {
            lab.start(C, builder(C)).unwrap();
        }
        lab.run(2 * SECOND);
        assert_eq!(node(&lab, C).members().target(), [A, B], "wiped: {is_wiped}");

        lab.crash(C);
        lab.start(C, builder(C)).unwrap();
        lab.lose(|_, _, _| false);
        lab.run(3 * SECOND);
        assert_eq!(node(&lab, C).members().voters().ids(), [A, B, C], "wiped: {is_wiped}");
        assert!(!lab.take_events().contains(&(C, Event::Removed)), "wiped: {is_wiped}");
    }
}
