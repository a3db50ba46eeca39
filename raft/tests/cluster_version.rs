//! The cluster version. A node that does not keep it stands for one of 0.2.0.
#![allow(clippy::panic, clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::BTreeMap;

use quorate_machine::Rng;
use quorate_raft::{
    Body, Change, ClusterVersion, Command, Event, IgnoreReason, Image, Lab, Message, NodeId, RaftNode, Stage,
    Term, Time,
};
use quorate_sim::depth;

use crate::node::{A, B, C, D, MILLI, SECOND, add, builder, message, node, outcome, writes};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Release {
    Old,
    New,
}

use Release::{New, Old};

fn start(lab: &mut Lab<RaftNode>, id: NodeId, release: Release) {
    lab.start(id, builder(id).configure(|config| config.log_keep_entries = 0)).unwrap();
    if release == New {
        lab.node_mut(id).unwrap().keep_cluster_version();
    }
}

fn started(seed: u64, releases: [Release; 3]) -> Lab<RaftNode> {
    let mut lab = Lab::with_seed(seed);
    for (id, release) in [A, B, C].into_iter().zip(releases) {
        start(&mut lab, id, release);
    }
    lab.submit(A, Command::NewCluster);
    lab
}

/// A new cluster in which `A` leads.
fn founded(releases: [Release; 3]) -> Lab<RaftNode> {
    let mut lab = started(0, releases);
    lab.run(2 * SECOND);
    let leader = node(&lab, A).leader().unwrap();
    assert!(matches!(outcome(&mut lab, leader, Command::TransferLeadership(Some(A))), Event::Done { .. }));
    lab.run(SECOND);
    lab
}

fn change(lab: &mut Lab<RaftNode>, change: Change) {
    lab.submit(A, Command::ChangeMembership(vec![change]));
    lab.run(2 * SECOND);
}

/// Asserts that the leader waits for exactly these members, however long it runs.
#[track_caller]
fn assert_waits_for(lab: &mut Lab<RaftNode>, members: &[NodeId]) {
    lab.run(3 * SECOND);
    assert_eq!(node(lab, A).cluster_version(), ClusterVersion::Previous);
    assert_eq!(node(lab, A).members_to_upgrade().collect::<Vec<_>>(), members);
}

#[track_caller]
fn assert_upgrades(lab: &mut Lab<RaftNode>, members: &[NodeId]) {
    lab.run(3 * SECOND);
    for &id in members {
        assert!(node(lab, id).is_upgraded(), "{id}");
    }
}

#[test]
pub(crate) fn a_new_cluster_is_upgraded_although_its_members_fail_before_the_first_entry() {
    let mut lab = started(0, [New; 3]);
    while [A, B].iter().any(|id| node(&lab, *id).identity().stage != Stage::Admitted) {
        lab.run(MILLI);
    }
    lab.run(10 * MILLI);
    assert_eq!(node(&lab, A).entries().count(), 0);

    lab.crash(C);
    for id in [A, B] {
        start(&mut lab, id, New);
        assert!(node(&lab, id).is_upgraded());
    }
    assert!(writes(&mut lab, A, "first"));
    assert_upgrades(&mut lab, &[A, B]);
}

#[test]
pub(crate) fn a_cluster_with_an_old_initial_member_is_upgraded_by_one_entry_after_that_member() {
    let mut lab = founded([New, New, Old]);
    assert_waits_for(&mut lab, &[C]);
    let last = node(&lab, A).status().last.index;

    start(&mut lab, C, New);
    assert_upgrades(&mut lab, &[A, B, C]);
    assert_eq!(node(&lab, A).status().last.index, last.next());

    lab.lose(|_, _, message| matches!(message.body, Body::Hello(_)));
    lab.run(SECOND);
    assert_eq!(lab.lost(), [], "the leader still asks");
}

#[test]
pub(crate) fn a_first_start_continues_if_an_initial_member_is_upgraded_after_the_first_pledge() {
    let mut lab = started(0, [New, New, Old]);
    lab.lose(|from, _, message| {
        from == A && matches!(message.body, Body::Hello(hello) if hello.stage == Stage::Pledged)
    });
    lab.run(SECOND);
    assert_eq!(node(&lab, A).identity().stage, Stage::Pledged);

    start(&mut lab, C, New);
    lab.run(SECOND);
    lab.lose(|_, _, _| false);
    assert_upgrades(&mut lab, &[A, B, C]);
}

#[test]
pub(crate) fn the_leader_waits_for_learners_and_joining_nodes() {
    for addition in [Change::AddLearner { id: D, address: "d".into() }, add(D)] {
        let mut lab = founded([New, New, Old]);
        change(&mut lab, addition);
        start(&mut lab, C, New);
        assert_waits_for(&mut lab, &[D]);

        start(&mut lab, D, Old);
        assert_waits_for(&mut lab, &[D]);

        start(&mut lab, D, New);
        assert_upgrades(&mut lab, &[A, B, C, D]);
    }
}

#[test]
fn a_joining_node_that_cannot_catch_up_does_not_delay_the_upgrade() {
    let mut lab = founded([New, New, Old]);
    lab.lose(|_, to, message| {
        to == D && matches!(&message.body, Body::Append { entries, .. } if !entries.is_empty())
    });
    start(&mut lab, D, New);
    change(&mut lab, add(D));

    start(&mut lab, C, New);
    assert_upgrades(&mut lab, &[A, B, C]);
    assert!(node(&lab, A).members().joining().eq([D]));
}

#[test]
pub(crate) fn the_report_of_a_member_that_is_down_expires() {
    let mut lab = founded([New, Old, New]);
    assert_waits_for(&mut lab, &[B]);

    lab.crash(C);
    lab.run(SECOND / 2);
    start(&mut lab, B, New);
    lab.submit(A, Command::Campaign);
    assert_waits_for(&mut lab, &[C]);

    change(&mut lab, Change::Remove { id: C });
    assert_upgrades(&mut lab, &[A, B]);
}

#[test]
pub(crate) fn a_member_that_is_rolled_back_withdraws_its_report_with_its_first_response() {
    let mut lab = founded([New, Old, New]);
    start(&mut lab, C, Old);
    lab.run(SECOND / 10);
    start(&mut lab, B, New);
    assert_waits_for(&mut lab, &[C]);
}

#[test]
pub(crate) fn a_report_from_another_wal_does_not_count() {
    let mut lab = founded([New, New, Old]);
    lab.crash(C);
    lab.replace_disk(C, Image::default());
    start(&mut lab, C, New);
    assert_waits_for(&mut lab, &[C]);
}

#[test]
pub(crate) fn the_version_is_known_once_its_entry_is_committed() {
    let mut lab = founded([New, New, Old]);
    let last = node(&lab, A).status().last.index;
    lab.lose(move |_, _, message| matches!(message.body, Body::Appended { matched, .. } if matched > last));
    start(&mut lab, C, New);
    lab.run(SECOND / 4);
    assert_eq!(node(&lab, B).status().last.index, last.next());
    assert_eq!([A, B].map(|id| node(&lab, id).cluster_version()), [ClusterVersion::Unknown; 2]);

    lab.lose(|_, _, _| false);
    assert_upgrades(&mut lab, &[A, B, C]);
}

#[test]
pub(crate) fn the_version_survives_a_compaction_a_snapshot_from_the_leader_and_a_restart() {
    let mut lab = founded([New, New, Old]);
    start(&mut lab, C, New);
    assert_upgrades(&mut lab, &[A, B, C]);

    let upto = node(&lab, A).status().delivered;
    lab.submit(A, Command::Compact { upto, state: "state".into() });
    lab.run(SECOND);
    start(&mut lab, A, New);
    assert_eq!(node(&lab, A).entries().count(), 0);
    assert!(node(&lab, A).is_upgraded());

    lab.run(2 * SECOND);
    let leader = node(&lab, A).leader().unwrap();
    outcome(&mut lab, leader, Command::TransferLeadership(Some(A)));
    lab.run(SECOND);
    lab.crash(C);
    start(&mut lab, D, New);
    assert_eq!(node(&lab, D).cluster_version(), ClusterVersion::Unknown);
    change(&mut lab, add(D));
    assert_eq!(node(&lab, D).status().counters.installs, 1);
    assert_upgrades(&mut lab, &[A, B, D]);
}

#[test]
pub(crate) fn an_old_node_joins_an_upgraded_cluster_only_after_its_own_upgrade() {
    let mut lab = founded([New; 3]);
    start(&mut lab, D, Old);
    change(&mut lab, add(D));
    assert_eq!(node(&lab, D).entries().count(), 0);
    assert!(node(&lab, A).members_to_upgrade().eq([D]));

    let ignored = node(&lab, A).last_ignored().unwrap();
    assert_eq!((ignored.peer, ignored.reason), (D, IgnoreReason::EarlierRelease));
    assert!(ignored.reason.needs_operator());

    start(&mut lab, D, New);
    assert_upgrades(&mut lab, &[A, D]);
    assert!(node(&lab, A).members().voters().contains(D));
}

/// 0.2.0 drops the bit when it decodes a membership.
#[test]
pub(crate) fn a_change_from_a_follower_that_is_rolled_back_keeps_the_version() {
    const HEADER_BYTES: usize = 16 + 8;
    const MEMBER_BYTES: usize = 8 + 2 + 1;

    let mut lab = founded([New; 3]);
    lab.lose(|_, _, message| matches!(message.body, Body::Forward { .. }));
    lab.submit(B, Command::ChangeMembership(vec![Change::AddLearner { id: D, address: "d".into() }]));
    lab.run(10 * MILLI);

    let (_, _, forwarded) = lab.lost().remove(0);
    let Body::Forward { incarnation, sequence, payloads } = forwarded.body else { panic!("{forwarded:?}") };
    let mut payload = payloads[0].to_vec();
    for member in payload[HEADER_BYTES..].chunks_mut(MEMBER_BYTES) {
        assert_ne!(member[8] & 0x80, 0);
        member[8] &= !0x80;
    }

    let body = Body::Forward { incarnation, sequence, payloads: [payload.into()].into() };
    lab.send(B, A, message(&lab, B, A, forwarded.term, body));
    lab.run(SECOND);
    assert!(node(&lab, A).members().learners().contains(&D));
    assert!(node(&lab, A).is_upgraded());
}

#[test]
pub(crate) fn a_configured_list_that_is_left_unrecorded_stays_out_of_the_log() {
    let mut lab = Lab::new();
    for id in [A, B, C] {
        lab.replace_disk(id, Image { incarnation: 1, ..Image::default() });
        start(&mut lab, id, New);
        lab.node_mut(id).unwrap().leave_members_unrecorded();
    }
    assert!(writes(&mut lab, A, "first"));
    assert_eq!(node(&lab, A).members().at().0, 0);
}

/// 0.2.0 decodes these bytes as a `Hello` without the release, and does not read its term.
#[test]
fn the_release_travels_in_the_term_of_a_hello() {
    let mut lab = started(0, [New; 3]);
    lab.lose(|_, _, _| true);
    lab.run(SECOND);
    let (_, _, sent) = lab.lost().remove(0);
    let Body::Hello(mut hello) = sent.body else { panic!("{sent:?}") };
    assert!(hello.is_upgraded);

    let bytes = postcard::to_vec(&sent).unwrap();
    assert_eq!(postcard::from_bytes(&bytes), Ok(sent.clone()));

    hello.is_upgraded = false;
    let without = Message { term: Term(u64::MAX - 3), body: Body::Hello(hello), ..sent };
    assert_eq!(postcard::to_vec(&without).unwrap(), bytes);
}

/// Nodes are upgraded, rolled back and stopped at random, on a network that loses messages.
#[test]
fn the_version_rises_only_if_every_member_has_just_run_the_new_release() {
    // A report lasts for an election timeout, and needs a moment to arrive.
    let age_max = 310 * MILLI;

    for seed in depth::seeds(3_000) {
        let mut rng = Rng::new(seed);
        let mut losses = rng.fork(1);
        let mut lab = started(seed, [New, New, Old]);
        lab.run(2 * SECOND);
        lab.lose(move |_, _, _| losses.below(10) == 0);

        let mut running = BTreeMap::from([(A, Some(New)), (B, Some(New)), (C, Some(Old))]);
        let mut was_new_at = BTreeMap::from([A, B, C].map(|id| (id, Time::ZERO)));
        let recorded_at = node(&lab, A).members().at();
        for _ in 0..2_000 {
            if rng.below(40) == 0 {
                let id = NodeId(1 + rng.below(3));
                let release = [None, Some(Old), Some(Old), Some(New)][usize::try_from(rng.below(4)).unwrap()];
                running.insert(id, release);
                match release {
                    Some(release) => start(&mut lab, id, release),
                    None => lab.crash(id),
                }
            }

            lab.run(5 * MILLI);
            for (id, release) in &running {
                if *release == Some(New) {
                    was_new_at.insert(*id, lab.now());
                }
            }

            let mut nodes = running.keys().filter_map(|id| lab.node(*id));
            if nodes.any(|node| node.members().at() > recorded_at) {
                let is_recent = |at: &Time| lab.now().since(*at) <= age_max;
                assert!(was_new_at.values().all(is_recent), "seed {seed}: {was_new_at:?}");
                break;
            }
        }

        lab.lose(|_, _, _| false);
        for id in [A, B, C] {
            start(&mut lab, id, New);
        }
        assert_upgrades(&mut lab, &[A, B, C]);
    }
}
