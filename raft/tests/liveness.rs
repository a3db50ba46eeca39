//! A cluster that could make progress does, promptly and without needless traffic.
#![allow(clippy::panic, clippy::unwrap_used, reason = "a test fails by panicking")]

use std::{cell::Cell, rc::Rc, time::Duration};

use quorate_raft::{
    Body, Builder, Change, Command, Durable, Entry, Event, Lab, NodeId, Payload, RaftNode, Refusal, Role,
    Seed, Status, Stepper,
};
use quorate_subjects::raft::{create_cluster, founded_image, started_lab};

use crate::node::{
    A, B, C, D, MILLI, SECOND, add, builder, cluster, message, node, outcome, rejection, wait_for,
};

fn write() -> Command {
    Command::Propose("x".into())
}

fn change(change: Change) -> Command {
    Command::ChangeMembership(vec![change])
}

fn add_learner(id: NodeId) -> Change {
    Change::AddLearner { id, address: "new".into() }
}

fn leader_of(lab: &Lab<RaftNode>, id: NodeId) -> NodeId {
    node(lab, id).status().leader.unwrap()
}

fn next_leader(lab: &mut Lab<RaftNode>) -> NodeId {
    let mut events = std::iter::from_fn(|| lab.next_event(60 * SECOND));
    events.find(|(_, event)| matches!(event, Event::Role { role: Role::Leader, .. })).unwrap().0
}

#[track_caller]
fn assert_written_promptly(lab: &mut Lab<RaftNode>, id: NodeId) {
    let began = lab.now();
    assert!(matches!(outcome(lab, id, write()), Event::Proposed { .. }));
    assert!(lab.now().since(began) < 20 * MILLI);
}

/// The old leader has sent its followers the indices of their proposals, but has not replicated them.
#[test]
pub(crate) fn a_new_leader_answers_although_older_proposals_have_higher_indices() {
    let mut lab = cluster(|builder| builder);
    lab.lose(|from, _, message| from == A && matches!(message.body, Body::Append { .. }));
    for id in [B, C].repeat(5) {
        lab.submit(id, write());
    }
    lab.run(10 * MILLI);
    lab.crash(A);
    let leader = next_leader(&mut lab);
    assert_written_promptly(&mut lab, leader);
}

/// The next leader's no-op replaces only the first of the proposals, but none of them can follow it.
#[test]
pub(crate) fn a_deposed_leader_returns_its_proposals_when_the_next_term_commits() {
    let mut lab = cluster(|builder| builder);
    lab.lose(|from, to, _| from == A || to == A);
    for _ in 0..10 {
        lab.submit(A, write());
    }
    lab.run(SECOND);
    lab.lose(|_, _, _| false);
    lab.run(200 * MILLI);
    let is_returned = |(_, event): &(NodeId, Event)| matches!(event, Event::Rejected { error, .. } if error.reason == Refusal::Superseded);
    assert_eq!(lab.take_events().into_iter().filter(is_returned).count(), 10);
}

/// Otherwise the leader's no-op lies beyond what a follower accepts, and the follower cannot compact its log
/// before that no-op is committed.
#[test]
pub(crate) fn restarts_do_not_raise_the_limit_of_the_uncommitted_log() {
    let mut lab = cluster(|builder| builder);
    lab.lose(|_, _, message| matches!(&message.body, Body::Append { entries, .. } if !entries.is_empty()));
    for _ in 0..3 {
        lab.start_with(A, |image, seed, now| {
            let mut node =
                builder(A).configure(|config| config.log_bytes_max = 10_000).start(image, seed, now)?;
            node.expect_checkpoints();
            Ok(node)
        })
        .unwrap();
        lab.submit(A, Command::Campaign);
        lab.run(SECOND / 10);
        assert_eq!(node(&lab, A).role(), Role::Leader);
        for _ in 0..50 {
            lab.submit(A, Command::Propose(vec![0; 200].into()));
        }
        lab.run(SECOND / 10);
    }
    assert!(node(&lab, A).status().log_bytes < 10_500);
}

/// `B` restarts with three times the log that its limit allows, and receives an entry before it has delivered
/// any.
#[test]
pub(crate) fn a_long_replay_ends_before_the_log_grows() {
    let mut lab = cluster(|builder| builder);
    for _ in 0..30 {
        outcome(&mut lab, A, Command::Propose(vec![0; 1_000].into()));
    }
    lab.run(SECOND);
    let small = builder(B).configure(|config| config.log_bytes_max = 10_000);
    let mut follower = small.start(lab.disk(B).unwrap().clone(), Seed::from_parts(1, 0), lab.now()).unwrap();
    follower.expect_checkpoints();
    let Status { term, last: prev, committed, .. } = follower.status();
    let entries = [Entry { term, payload: Payload::Noop }].into_iter().collect();
    let append = message(&lab, A, B, term, Body::Append { prev, entries, committed, round: 0 });
    let mut follower = Stepper::new(follower);
    for is_accepted in [false, true] {
        follower.receive(lab.now(), A, append.clone());
        while follower.poll(lab.now()).is_some() {}
        assert_eq!(follower.machine().status().last > prev, is_accepted);
    }
}

/// `B` accepts proposals while its log is short. They wait during a transfer, in which it receives a full
/// log.
#[test]
pub(crate) fn waiting_proposals_are_not_added_to_a_full_log() {
    let mut lab = cluster(|builder| builder.configure(|config| config.log_bytes_max = 10_000));
    lab.lose(|_, to, message| to == B && matches!(message.body, Body::Append { .. }));
    for id in [A, B] {
        for _ in 0..50 {
            lab.submit(id, Command::Propose(vec![0; 200].into()));
        }
        lab.submit(A, Command::TransferLeadership(Some(B)));
        lab.run(10 * MILLI);
    }
    lab.lose(|_, _, _| false);
    lab.run(SECOND);
    assert_eq!(node(&lab, B).role(), Role::Leader);
    assert!(node(&lab, B).status().log_bytes < 10_500);
}

/// A deposed leader with a long uncommitted tail is removed, and the others compact their logs into the range
/// of that tail. Then it returns.
fn with_removed_leader() -> Lab<RaftNode> {
    let mut lab = cluster(|builder| builder.configure(|config| config.log_keep_entries = 0));
    lab.lose(|from, to, _| from == A || to == A);
    for _ in 0..50 {
        lab.submit(A, write());
    }
    lab.run(4 * SECOND);
    lab.submit(leader_of(&lab, B), change(Change::Remove { id: A }));
    lab.run(SECOND);
    for id in [B, C] {
        let compact = Command::Compact { upto: node(&lab, id).status().delivered, state: "s".into() };
        assert!(matches!(outcome(&mut lab, id, compact), Event::Compacted { .. }));
    }
    lab
}

/// The notice of the removal is lost, or the removed node does not know such notices.
#[test]
pub(crate) fn a_leader_does_not_flood_a_removed_node() {
    let mut lab = with_removed_leader();
    let sent = Rc::new(Cell::new(0));
    let count = Rc::clone(&sent);
    lab.lose(move |_, to, _| {
        count.set(count.get() + u32::from(to == A));
        false
    });
    let status = node(&lab, leader_of(&lab, B)).status();
    let prev = status.last.index;
    let hint = node(&lab, A).status().last;
    let rejected = Body::Rejected { prev, hint, round: 0 };
    lab.send(A, status.id, message(&lab, A, status.id, status.term, rejected));
    lab.run(SECOND);
    assert!(sent.get() < 20);
}

/// A node up to 0.1.5 would reject each append with the same hint.
#[test]
pub(crate) fn a_removed_node_whose_hint_conflicts_gets_no_append() {
    let mut lab = with_removed_leader();
    lab.lose(|from, to, _| from == A || to == A);
    lab.lost();

    let status = node(&lab, leader_of(&lab, B)).status();
    let rejected = Body::Rejected { prev: status.last.index, hint: node(&lab, A).status().last, round: 0 };
    lab.send(A, status.id, message(&lab, A, status.id, status.term, rejected));
    lab.run(SECOND);

    let lost = lab.lost();
    assert!(lost.iter().all(|(from, to, _)| (*from, *to) != (status.id, A)), "{lost:?}");
}

#[track_caller]
fn assert_rejects_as_non_member(lab: &mut Lab<RaftNode>, id: NodeId) {
    let began = lab.now();
    for command in [write(), Command::Read] {
        assert_eq!(rejection(lab, id, &command), Refusal::NotAMember { node: id });
    }
    assert!(lab.now().since(began) < MILLI);
}

#[test]
pub(crate) fn a_removed_node_rejects_commands_until_it_is_added_again() {
    let mut by_log = cluster(|builder| builder);
    by_log.submit(A, change(Change::Remove { id: A }));
    for mut lab in [by_log, with_removed_leader()] {
        lab.lose(|_, _, _| false);
        lab.run(2 * SECOND);
        assert_rejects_as_non_member(&mut lab, A);

        lab.submit(B, change(add(A)));
        lab.run(SECOND);
        assert_written_promptly(&mut lab, A);
    }
}

#[test]
fn a_write_on_a_joining_node_waits_until_it_is_added() {
    let mut lab = cluster(|builder| builder.configure(|config| config.batch_entries_max = 1));
    let tag = lab.submit(D, write());
    lab.run(SECOND);
    lab.submit(A, change(add(D)));
    assert!(matches!(wait_for(&mut lab, tag), Event::Proposed { .. }));
}

/// `D` has received only the start of the log, whose membership does not have it yet.
#[test]
fn a_node_that_is_catching_up_does_not_claim_to_be_removed() {
    let mut lab = cluster(|builder| builder.configure(|config| config.batch_entries_max = 1));
    for _ in 0..5 {
        assert_written_promptly(&mut lab, A);
    }
    let end = node(&lab, A).status().last.index;
    lab.lose(move |_, to, message| {
        let Body::Append { prev, entries, .. } = &message.body else { return false };
        to == D && prev.index >= end && !entries.is_empty()
    });
    lab.submit(A, change(add_learner(D)));
    lab.run(SECOND);
    assert_eq!(node(&lab, D).status().committed, end);
    assert_eq!(rejection(&mut lab, D, &Command::Read), Refusal::Unconfirmed);
}

#[test]
pub(crate) fn a_leader_is_added_again_as_soon_as_it_has_left() {
    for leave in [Change::Remove { id: A }, add_learner(A)] {
        let mut lab = cluster(|builder| builder);
        lab.submit(A, change(leave));
        let mut events = std::iter::from_fn(|| lab.next_event(SECOND));
        events
            .find(|event| matches!(event, (A, Event::Membership(members)) if !members.are_changing()))
            .unwrap();
        assert!(matches!(outcome(&mut lab, A, change(add(A))), Event::Proposed { .. }));
        lab.run(SECOND);
        assert!(node(&lab, B).members().voters().contains(A));
        assert!(node(&lab, B).are_members_settled());
    }
}

/// The first leader crashes after each election that it wins, and restarts immediately with the same seed.
/// With fair draws, it wins eight more in a row in one cluster of 6,500.
#[test]
pub(crate) fn a_node_in_a_crash_loop_does_not_keep_winning() {
    for seed in 0..100 {
        let start = |lab: &mut Lab<RaftNode>, id: NodeId| {
            lab.start_with(id, |image, _, now| {
                builder(id).start(image, Seed::from_parts(3 * seed + id.0, 0), now)
            })
            .unwrap();
        };
        let mut lab = Lab::new();
        for id in [A, B, C] {
            start(&mut lab, id);
        }
        create_cluster(&mut lab, A);
        let first = next_leader(&mut lab);
        for wins in 1.. {
            lab.run(20 * MILLI);
            start(&mut lab, first);
            if next_leader(&mut lab) != first {
                break;
            }
            assert!(wins < 8, "seed {seed}");
        }
    }
}

#[test]
pub(crate) fn a_sole_voter_with_a_slow_disk_commits() {
    let mut lab = Lab::new();
    lab.start(A, Builder::new(A, [(A, "a")]).unwrap()).unwrap();
    lab.delay_disk(A, Duration::from_millis(1_200));
    outcome(&mut lab, A, Command::NewCluster);
    lab.run(5 * SECOND);
    for _ in 0..3 {
        assert!(matches!(outcome(&mut lab, A, write()), Event::Proposed { .. }));
    }
}

/// Everything that the leader sends to one node is lost when it steps down. If the leader was removed, the
/// successor needs the vote of the third node.
#[test]
pub(crate) fn a_leadership_transfer_survives_lost_messages() {
    for unlucky in [B, C] {
        let mut lab = cluster(|builder| builder);
        lab.submit(A, change(Change::Remove { id: A }));
        let mut events = std::iter::from_fn(|| lab.next_event(SECOND));
        events
            .find(|event| matches!(event, (A, Event::Membership(members)) if !members.are_changing()))
            .unwrap();
        lab.lose(move |from, to, _| (from, to) == (A, unlucky));
        lab.run(10 * MILLI);
        assert_eq!([A, B, C].map(|id| node(&lab, id).role() == Role::Leader), [false; 3]);
        lab.lose(|_, _, _| false);
        lab.run(150 * MILLI);
        assert_eq!(node(&lab, B).role(), Role::Leader);
    }
}

#[test]
pub(crate) fn a_transfer_to_a_node_that_is_down_is_rejected() {
    let mut lab = cluster(|builder| builder);
    lab.crash(B);
    lab.run(SECOND);
    let reason = rejection(&mut lab, A, &Command::TransferLeadership(Some(B)));
    assert_eq!(reason, Refusal::Unreachable { node: B });
    assert_written_promptly(&mut lab, A);
}

#[test]
pub(crate) fn a_learner_is_added_after_the_first_leader_has_died() {
    let mut lab = cluster(|builder| builder);
    lab.crash(A);
    lab.run(2 * SECOND);
    let leader = leader_of(&lab, B);
    assert!(matches!(outcome(&mut lab, leader, change(add_learner(D))), Event::Proposed { .. }));
}

/// `C` has stopped right after the first start, before any election.
fn without_third_voter() -> Lab<RaftNode> {
    let mut lab = started_lab(0, &[A, B, C], builder);
    lab.crash(C);
    lab
}

#[test]
pub(crate) fn a_restarted_follower_forwards_its_first_change() {
    let mut lab = without_third_voter();
    lab.submit(A, Command::Campaign);
    lab.run(SECOND);
    lab.start(B, builder(B)).unwrap();
    lab.run(SECOND);
    assert!(matches!(outcome(&mut lab, B, change(Change::Remove { id: C })), Event::Proposed { .. }));
}

/// The change waits for the leader's first message.
#[test]
pub(crate) fn a_follower_forwards_a_change_right_after_its_restart() {
    let mut lab = cluster(|builder| builder);
    lab.start(B, builder(B)).unwrap();
    assert!(matches!(outcome(&mut lab, B, change(add_learner(D))), Event::Proposed { .. }));
}

#[test]
fn a_voter_that_has_never_had_a_leader_blocks_no_change() {
    let mut lab = without_third_voter();
    lab.submit(A, Command::Campaign);
    lab.run(SECOND);

    assert!(matches!(outcome(&mut lab, B, change(add_learner(D))), Event::Proposed { .. }));
    assert!(node(&lab, A).members().learners().contains(&D));
}

#[test]
pub(crate) fn a_restart_corrects_an_address_that_has_never_worked() {
    let mut lab = without_third_voter();
    for address in ["typo", "c"] {
        for id in [A, B] {
            lab.start(id, Builder::new(id, [(A, "a"), (B, "b"), (C, address)]).unwrap()).unwrap();
        }
        lab.run(2 * SECOND);
        assert!(matches!(outcome(&mut lab, A, write()), Event::Proposed { .. }));
        assert_eq!(node(&lab, A).address(C).unwrap(), address);
    }

    lab.start(C, Builder::new(C, [(A, "a"), (B, "b"), (C, "c")]).unwrap()).unwrap();
    lab.run(2 * SECOND);
    assert!(node(&lab, C).members().at().0 > 0, "the members are recorded once all have responded");
}

/// Nodes that start in the same instant split every vote if their timeouts are equal.
fn assert_election_with_seeds(seed_of: fn(NodeId) -> u64) {
    let mut lab = Lab::<RaftNode>::new();
    for id in [A, B, C] {
        lab.replace_disk(id, founded_image(id, 3));
        lab.start_with(id, |image, _, now| builder(id).start(image, Seed::from_parts(seed_of(id), 0), now))
            .unwrap();
    }

    lab.run(5 * SECOND);
    assert!(node(&lab, A).status().leader.is_some());
}

#[test]
pub(crate) fn nodes_with_one_seed_elect_a_leader() {
    assert_election_with_seeds(|_| 7);
}

#[test]
pub(crate) fn nodes_whose_seed_is_their_id_elect_a_leader() {
    assert_election_with_seeds(|id| id.0);
}
