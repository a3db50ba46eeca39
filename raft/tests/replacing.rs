//! Nodes that are removed and added again, with the same WAL or another one.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::time::Duration;

use quorate_machine::Rng;
use quorate_raft::{
    Body, Builder, Change, Command, Envelope, Event, Image, Lab, Message, NodeId, RaftNode, Role, Waiting,
};
use quorate_sim::{depth, harness::NarrowLinks};

use crate::node::{
    A, B, C, D, MILLI, SECOND, add, builder, cluster, node, outcome, proposals, remove_and_add, swap_disk,
    upgraded_cluster, wait_for, wipe, writes,
};

fn change(change: Change) -> Command {
    Command::ChangeMembership(vec![change])
}

fn add_learner(id: NodeId) -> Command {
    change(Change::AddLearner { id, address: "new".into() })
}

fn without_trailing_log(builder: Builder) -> Builder {
    builder.configure(|config| config.log_keep_entries = 0)
}

fn compact(lab: &mut Lab<RaftNode>, id: NodeId) {
    let upto = node(lab, id).status().delivered;
    outcome(lab, id, Command::Compact { upto, state: "state".into() });
}

#[test]
fn every_wal_can_be_replaced_in_turn() {
    for mut lab in [cluster(|builder| builder), upgraded_cluster(|builder| builder)] {
        for (id, member, data) in [(C, A, "c"), (A, B, "a"), (B, C, "b")] {
            assert!(writes(&mut lab, id, data));
            wipe(&mut lab, id);
            lab.run(2 * SECOND);
            remove_and_add(&mut lab, member, id);
        }
        for id in [A, B, C] {
            assert_eq!(proposals(&lab, id), ["c", "a", "b"], "{id}");
        }
    }
}

#[test]
fn a_new_wal_receives_the_snapshot() {
    let mut lab = cluster(without_trailing_log);
    compact(&mut lab, A);
    wipe(&mut lab, C);
    remove_and_add(&mut lab, A, C);
    assert_eq!(node(&lab, C).status().counters.installs, 1);
}

#[test]
fn a_new_leader_continues_a_replacement() {
    let mut lab = cluster(|builder| builder);
    lab.submit(A, change(add(D)));
    lab.run(SECOND);

    wipe(&mut lab, C);
    lab.submit(A, change(Change::Remove { id: C }));
    lab.run(SECOND);
    lab.lose(|_, to, _| to == C);
    outcome(&mut lab, A, change(add(C)));

    lab.crash(A);
    lab.lose(|_, _, _| false);
    assert!(writes(&mut lab, C, "x"));
    assert_eq!(node(&lab, B).members().voters().ids(), [A, B, C, D]);
}

#[test]
pub(crate) fn a_replaced_wal_that_returns_counts_for_nothing_and_learns_of_its_removal() {
    let mut lab = cluster(|builder| builder);
    let replaced = wipe(&mut lab, C);
    remove_and_add(&mut lab, A, C);

    lab.take_events();
    swap_disk(&mut lab, C, replaced);
    lab.run(3 * SECOND);
    assert!(lab.take_events().contains(&(C, Event::Removed)));

    lab.crash(B);
    assert!(!writes(&mut lab, A, "x"));
}

/// Both WALs number their incarnations and their batches from 1.
#[test]
pub(crate) fn a_new_wal_forwards_its_first_write_like_any_other() {
    let mut lab = cluster(|builder| builder);
    assert!(writes(&mut lab, C, "x"));
    wipe(&mut lab, C);
    remove_and_add(&mut lab, A, C);

    assert!(writes(&mut lab, C, "x"));
    assert_eq!(proposals(&lab, A), ["x", "x"]);
}

#[test]
pub(crate) fn responses_to_a_lost_wal_do_not_reach_its_successor() {
    let is_response =
        |message: &Message| matches!(message.body, Body::Forwarded { .. } | Body::AnsweredRead { .. });
    for command in [Command::Propose("x".into()), Command::Read] {
        let mut lab = cluster(|builder| builder);
        lab.lose(move |_, _, message| is_response(message));
        outcome(&mut lab, C, command.clone());
        let responses = lab.lost();
        assert!(!responses.is_empty());

        wipe(&mut lab, C);
        remove_and_add(&mut lab, A, C);

        // The leader never receives the successor's command.
        lab.lose(|_, _, message| matches!(message.body, Body::Forward { .. } | Body::AskRead { .. }));
        let tag = lab.submit(C, command);
        lab.run(10 * MILLI);
        for (from, to, response) in responses {
            lab.send(from, to, response);
        }
        let event = wait_for(&mut lab, tag);
        assert!(matches!(event, Event::Unknown { .. } | Event::Rejected { .. }), "{event:?}");
    }
}

/// Restarts `C`, and returns a copy of its disk from before. A start from that copy repeats the incarnation.
fn copy_and_restart(lab: &mut Lab<RaftNode>) -> Image {
    let copy = lab.disk(C).unwrap().clone();
    lab.start(C, builder(C)).unwrap();
    lab.run(SECOND);
    copy
}

fn add_again_from_copy(lab: &mut Lab<RaftNode>, copy: Image) {
    lab.crash(C);
    lab.submit(A, change(Change::Remove { id: C }));
    lab.run(SECOND);

    swap_disk(lab, C, copy);
    lab.submit(A, change(add(C)));
    lab.run(2 * SECOND);
    assert!(node(lab, C).members().voters().contains(C) && node(lab, C).are_members_settled());
}

/// The node numbers its batches from 1 again, so the leader cannot tell them from retransmissions.
#[test]
pub(crate) fn a_restored_node_that_is_added_again_gets_unknown_for_a_lost_write() {
    let mut lab = cluster(|builder| builder);
    let copy = copy_and_restart(&mut lab);
    assert!(writes(&mut lab, C, "x"));
    add_again_from_copy(&mut lab, copy);

    lab.lose(|from, _, message| from == A && matches!(message.body, Body::Forwarded { .. }));
    assert!(matches!(outcome(&mut lab, C, Command::Propose("x".into())), Event::Unknown { .. }));
    assert_eq!(lab.lost().len(), 0, "the leader responds with the index of another write");
    lab.lose(|_, _, _| false);
    assert_eq!(proposals(&lab, A), ["x"]);

    assert!(writes(&mut lab, C, "x"));
    assert_eq!(proposals(&lab, A), ["x", "x"]);
}

#[test]
pub(crate) fn a_response_from_before_a_restore_acknowledges_no_write() {
    let mut lab = cluster(|builder| builder);
    let copy = copy_and_restart(&mut lab);
    lab.lose(|_, _, message| matches!(message.body, Body::Forwarded { .. }));
    outcome(&mut lab, C, Command::Propose("x".into()));
    let (from, to, response) = lab.lost().pop().unwrap();
    lab.lose(|_, _, _| false);
    add_again_from_copy(&mut lab, copy);

    let tag = lab.submit(C, Command::Propose("x".into()));
    lab.run(10 * MILLI);
    lab.send(from, to, response);
    assert!(matches!(wait_for(&mut lab, tag), Event::Unknown { .. }));
}

/// `C` has acknowledged the entry that begins the change, but is wiped before that is committed.
#[test]
pub(crate) fn a_leader_enters_no_joint_membership_that_needs_a_lost_wal() {
    let mut lab = cluster(|builder| builder);
    lab.delay_disk(A, 200 * MILLI);
    lab.delay_disk(B, 200 * MILLI);
    lab.submit(A, change(Change::Remove { id: B }));
    lab.run(10 * MILLI);

    wipe(&mut lab, C);
    assert!(writes(&mut lab, A, "x"));
    assert_eq!(node(&lab, C).waiting(), Some(Waiting::Replacement));

    outcome(&mut lab, A, change(add(B))); // this cancels the removal
    remove_and_add(&mut lab, A, C);
    assert_eq!(node(&lab, A).members().voters().ids(), [A, B, C]);
}

/// The snapshot that `C` receives is from the time when it was no member. It restarts with only that.
#[test]
pub(crate) fn a_node_that_was_added_again_gets_no_removal_notice() {
    for is_wiped in [false, true] {
        let mut lab = cluster(without_trailing_log);
        lab.crash(C);
        lab.submit(A, Command::ChangeMembership(vec![Change::Remove { id: C }]));
        lab.run(SECOND);

        compact(&mut lab, A);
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

#[test]
pub(crate) fn a_late_proposal_of_a_member_that_was_added_again_is_not_appended_twice() {
    let mut lab = cluster(|builder| builder);
    lab.lose(|_, _, message| matches!(message.body, Body::Forward { .. }));
    lab.submit(B, Command::Propose("x".into()));
    lab.run(SECOND / 100);
    let (_, _, late) = lab.lost().remove(0);
    lab.lose(|_, _, _| false);
    lab.run(SECOND);
    assert_eq!(proposals(&lab, A), ["x"]);

    remove_and_add(&mut lab, A, B);
    lab.send(B, A, late);
    lab.run(SECOND);
    assert_eq!(proposals(&lab, A), ["x"]);
}

#[test]
fn an_upgraded_cluster_keeps_the_id_zero() {
    let mut lab = upgraded_cluster(|builder| builder);
    lab.lose(|_, _, message| message.envelope != Envelope::ZERO || matches!(message.body, Body::Hello(_)));
    for id in [A, B, C] {
        lab.start(id, builder(id)).unwrap();
        assert!(writes(&mut lab, id, "x"));
        compact(&mut lab, id);
    }
    assert!(matches!(outcome(&mut lab, A, add_learner(C)), Event::Proposed { .. }));
    lab.run(SECOND);

    assert_eq!(lab.lost(), []);
}

#[test]
pub(crate) fn the_encoding_keeps_the_envelope_of_a_new_wal_among_those_with_the_id_zero() {
    let mut lab = upgraded_cluster(|builder| builder);
    lab.lose(|_, _, message| {
        postcard::from_bytes(&postcard::to_vec(message).unwrap()).as_ref() != Ok(message)
    });
    lab.start(D, builder(D)).unwrap();
    lab.submit(A, add_learner(D));
    assert!(writes(&mut lab, D, "x"));
    assert_eq!(lab.lost(), []);
}

#[test]
fn nothing_grows_while_a_thousand_learners_come_and_go() {
    let small = |builder: Builder| without_trailing_log(builder.max_message_bytes(1_400));
    let mut lab = cluster(small);
    lab.crash(D);
    lab.lose(|_, _, message| postcard::to_vec(message).unwrap().len() > 1_400);

    let mut rng = Rng::new(1);
    let mut snapshot_bytes = None;
    for nth in 0..if depth::is_full() { 1_000 } else { 100 } {
        let id = NodeId(rng.draw());
        lab.start(id, small(builder(id))).unwrap();
        lab.submit(A, add_learner(id));
        assert!(matches!(outcome(&mut lab, id, Command::Read), Event::Readable { .. }), "learner {nth}");

        lab.crash(id);
        outcome(&mut lab, A, change(Change::Remove { id }));
        compact(&mut lab, A);
        let bytes = lab.disk(A).unwrap().snapshot.as_ref().unwrap().bytes();
        assert_eq!(*snapshot_bytes.get_or_insert(bytes), bytes, "learner {nth}");
    }
    assert_eq!(lab.lost(), []);
}

/// The longest time without an acknowledged write, while 64 clients fill links of 10 Mbit/s.
fn longest_pause_under_load(change: Option<Command>) -> Duration {
    let mut lab = cluster(|builder| builder);
    let mut links = NarrowLinks::new(1_250_000, Message::bytes_bound);
    let write = Command::Propose(vec![0; 8_192].into());
    for _ in 0..64 {
        lab.submit(A, write.clone());
    }
    let adds = change.is_some();
    if let Some(change) = change {
        lab.submit_after(SECOND, A, change);
    }

    let term = node(&lab, A).status().term;
    let mut written_at = lab.now();
    let mut pause = Duration::ZERO;
    for _ in 0..800 {
        links.run(&mut lab, 5 * MILLI);
        for (_, event) in lab.take_events() {
            if matches!(event, Event::Proposed { .. }) {
                written_at = lab.now();
                lab.submit(A, write.clone());
            }
        }
        pause = pause.max(lab.now().since(written_at));
    }

    assert_eq!((node(&lab, A).role(), node(&lab, A).status().term), (Role::Leader, term));
    assert_eq!(node(&lab, D).leader().is_some(), adds);
    pause
}

#[test]
fn adding_a_learner_on_saturated_links_keeps_the_leader_and_pauses_no_write() {
    let usual = longest_pause_under_load(None);
    let pause = longest_pause_under_load(Some(add_learner(D)));
    assert!(pause <= usual + 10 * MILLI, "{pause:?} instead of {usual:?}");
}
