//! A WAL whose snapshot lacks the leader of its last entry has either imported entries or a joining node's contacts. Whichever
//! list is right, the log has one majority.

use std::sync::Arc;

use quorate_paxos::{
    Machine, Outbox,
    identity::Envelope,
    log::{
        Body, Chunk, Command, Config, ConfigError, Durable, Effect, Epoch, Image, Index, Log, LogId, Message,
        RecoverError, Seed, Snapshot, Time, Voters,
    },
    synod::Ballot,
};
use quorate_subjects::paxos::log::{image_with_id_zero, unnamed};

use super::{
    lab::{ELECTION, Lab, both, id, voters},
    outcome,
};

/// The last imported entry. Its leader is in no list.
const IMPORTED: LogId = LogId { ballot: Ballot { round: 7, node: id(9) }, index: Index(5) };

fn epoch(ids: &[u64]) -> Epoch {
    Epoch { since: Index::ZERO, voters: unnamed(voters(ids)) }
}

/// The WAL of a release before 0.2, whose snapshot names these voters.
fn stored(ids: &[u64]) -> Image {
    let snapshot = Some(Snapshot::new(IMPORTED, epoch(ids), vec!["state".into()]));
    Image { promised: IMPORTED.ballot, base: IMPORTED, snapshot, ..Image::default() }
}

/// Starts a node with this list.
fn start(lab: &mut Lab, node: u64, list: &[u64]) {
    lab.start_with(Config { log_keep_entries: 0, ..Config::new(id(node), voters(list)) });
}

/// Nodes `ids`, which start from the same WAL with the same list.
fn cluster(ids: &[u64], image: &Image, list: &[u64]) -> Lab {
    let mut lab = Lab::upgraded(&[], &[], |_| {});
    for node in ids {
        lab.net.replace_disk(id(*node), image.clone());
        start(&mut lab, *node, list);
    }
    lab.pass(5 * ELECTION);
    lab
}

fn commits(lab: &mut Lab, node: u64) -> bool {
    let tag = lab.propose_and_pass(id(node), "a", 11 * ELECTION);
    outcome(lab, id(node), tag) == Some("proposed")
}

fn recover(image: Image, list: &[u64]) -> Log {
    let config = Config::new(id(1), voters(list));
    Log::recover(config, image, Seed::from_parts(7, 0), Time::ZERO).expect("a valid image")
}

fn checkpoint(log: &Log) -> Image {
    let mut image = Image::default();
    log.checkpoint(&mut |record| Log::absorb(&mut image, record).expect("records that fit"));
    image
}

#[test]
pub fn an_imported_log_has_one_majority_after_its_list_is_edited() {
    let all = [1, 2, 3, 4, 5];
    for has_run in [false, true] {
        let mut lab = cluster(if has_run { &all } else { &all[2..] }, &stored(&all), &all);
        lab.allow(|from, to, _| (from <= 2) == (to <= 2));
        for node in [1, 2] {
            if !has_run {
                lab.net.replace_disk(id(node), stored(&all));
            }
            start(&mut lab, node, &[1, 2, 9]);
        }
        lab.pass(5 * ELECTION);

        let expected = if has_run { voters(&all) } else { both(&all, &[1, 2, 9]) };
        assert_eq!(*lab.log(id(1)).voters(), expected);
        assert!(!commits(&mut lab, 1), "has run: {has_run}");
        assert!(commits(&mut lab, 3), "has run: {has_run}");
    }
}

#[test]
pub fn lists_that_have_agreed_once_survive_checkpoints() {
    let mut image = checkpoint(&recover(stored(&[1, 2, 3]), &[1, 2, 3]));
    for list in [&[1, 2, 3, 4, 5][..], &[1], &[4]] {
        let log = recover(image, list);
        assert_eq!(*log.voters(), voters(&[1, 2, 3]), "{list:?}");
        image = checkpoint(&log);
    }
}

#[test]
pub fn a_node_without_a_promise_does_not_take_a_later_list_for_its_contacts() {
    let last = LogId { ballot: Ballot { round: 7, node: id(2) }, ..IMPORTED };
    let snapshot = Some(Snapshot::new(last, epoch(&[1, 2, 3]), vec!["state".into()]));
    let lab = cluster(&[1], &Image { base: last, snapshot, ..Image::default() }, &[1, 2, 3]);

    let image = lab.net.disk(id(1)).expect("a valid WAL").clone();
    assert_eq!(image.promised, Ballot::ZERO);
    assert_eq!(*recover(image, &[4]).voters(), voters(&[1, 2, 3]));
}

/// The snapshot replaces the record of the initial voters. An operator then adds two nodes by editing the list, which has
/// reached only node 1 so far.
#[test]
pub fn a_snapshot_of_imported_entries_keeps_the_recorded_voters() {
    let mut lab = Lab::upgraded(&[], &[], |_| {});
    let start = |lab: &mut Lab, node, list: &[u64]| {
        lab.start_with(Config { applied: IMPORTED.index, ..Config::new(id(node), voters(list)) });
    };
    for node in 1..=5 {
        lab.net.replace_disk(id(node), Image { base: IMPORTED, ..Image::default() });
    }
    for node in 1..=3 {
        start(&mut lab, node, &[1, 2, 3]);
    }
    lab.pass(5 * ELECTION);
    lab.compact(id(1), "state");
    lab.pass(ELECTION);

    lab.allow(|from, to, _| matches!(from, 2 | 3) == matches!(to, 2 | 3));
    for node in [1, 4, 5] {
        start(&mut lab, node, &[1, 2, 3, 4, 5]);
    }
    lab.pass(5 * ELECTION);
    assert_eq!(*lab.log(id(1)).voters(), voters(&[1, 2, 3]));
    assert!(!commits(&mut lab, 1));
    assert!(commits(&mut lab, 2));
}

#[test]
pub fn a_fetched_snapshot_of_imported_entries_keeps_the_recorded_voters() {
    let mut lab = cluster(&[2, 3], &stored(&[1, 2, 3]), &[1, 2, 3]);
    lab.net.replace_disk(id(1), image_with_id_zero());
    start(&mut lab, 1, &[1, 2, 3]);
    lab.pass(5 * ELECTION);
    assert_eq!(lab.status(id(1)).snapshot, IMPORTED);

    start(&mut lab, 1, &[1]);
    assert_eq!(*lab.log(id(1)).voters(), voters(&[1, 2, 3]));
}

/// Node 1 has stored contacts. It leads, so its next snapshot ends at an entry of one of them.
#[test]
pub fn a_doubt_survives_a_compaction_and_ends_with_a_membership_change() {
    let mut lab = cluster(&[2], &stored(&[1, 2, 3]), &[1, 2, 3]);
    lab.net.replace_disk(id(1), stored(&[1]));
    start(&mut lab, 1, &[1, 2, 3]);
    assert_eq!(lab.elect(), id(1));
    assert!(commits(&mut lab, 1));
    lab.compact(id(1), "state");
    lab.pass(ELECTION);

    let on_disk = lab.net.disk(id(1)).expect("a valid WAL").clone();
    for image in [on_disk, checkpoint(lab.log(id(1)))] {
        assert_eq!(image.snapshot.as_ref().map(|snapshot| &snapshot.epoch), Some(&epoch(&[1])));
        for list in [[1, 2, 3], [1, 2, 4]] {
            assert_eq!(*recover(image.clone(), &list).voters(), both(&[1], &list));
        }
    }

    // No peer sees both lists.
    lab.allow(|_, _, body| !matches!(body, Body::Part(_)));
    lab.join(id(4), &[1]);
    let chunk = lab.intercept(1, 4, |body| matches!(body, Body::Part(_)));
    assert!(matches!(chunk.body, Body::Part(chunk) if chunk.epoch == epoch(&[1])));

    lab.change_voters(id(1), &[1, 2, 3]);
    lab.pass(5 * ELECTION);
    lab.restart(id(1));
    assert_eq!(*lab.log(id(1)).voters(), voters(&[1, 2, 3]));

    // Node 2 needs the promise of node 1.
    lab.allow(|from, _, body| from == 2 || *body != Body::PreVote);
    assert_eq!(lab.elect(), id(2));

    lab.pass(ELECTION);
    lab.compact(id(1), "state");
    lab.pass(ELECTION);
    start(&mut lab, 1, &[1, 4, 5]);
    assert_eq!(*lab.log(id(1)).voters(), voters(&[1, 2, 3]));
}

#[test]
pub fn a_doubt_ends_with_a_start_at_which_the_lists_agree() {
    let in_doubt = checkpoint(&recover(stored(&[1, 2, 3]), &[1, 2]));
    let confirmed = checkpoint(&recover(in_doubt, &[1, 2, 3]));
    assert_eq!(*recover(confirmed, &[1, 2]).voters(), voters(&[1, 2, 3]));
}

/// Only a driver without a `Stepper` can pass a message before the first wake.
#[test]
pub fn a_doubt_is_recorded_before_a_snapshot_that_arrives_before_the_start() {
    let mut image = stored(&[1, 2]);
    let mut log = recover(image.clone(), &[1, 2, 3, 4, 5]);
    let last = LogId { ballot: Ballot { round: 8, node: id(2) }, index: Index(9) };
    let body =
        Body::Part(Box::new(Chunk { last, epoch: epoch(&[2]), part: 0, parts: 1, bytes: "state".into() }));
    let mut out = Outbox::new();
    let message = Message {
        envelope: Envelope::ZERO,
        epoch: Index::ZERO,
        ballot: last.ballot,
        committed: last.index,
        body,
    };
    log.receive(Time::ZERO, id(2), message, &mut out);

    for effect in out.effects() {
        if let Effect::Persist { record, .. } = effect {
            Log::absorb(&mut image, record.clone()).expect("records that fit");
        }
    }
    assert_eq!(image.base, last);
    assert_eq!(*recover(image, &[1, 2, 3, 4, 5]).voters(), both(&[1, 2], &[1, 2, 3, 4, 5]));
}

/// With a release before 0.2, the operator has started two nodes with the longer list. They and node 1 are a majority of it.
#[test]
pub fn a_node_in_doubt_counts_for_no_node_that_only_its_configuration_names() {
    let mut lab = cluster(&[2, 3], &stored(&[1, 2, 3]), &[1, 2, 3]);
    lab.allow(|from, to, _| matches!(from, 2 | 3) == matches!(to, 2 | 3));
    lab.net.replace_disk(id(1), stored(&[1, 2, 3]));
    lab.net.replace_disk(id(4), image_with_id_zero());
    lab.net.replace_disk(id(5), image_with_id_zero());
    for node in [1, 4, 5] {
        start(&mut lab, node, &[1, 2, 3, 4, 5]);
    }
    assert!(commits(&mut lab, 2));

    let read = lab.net.submit(id(4), Command::Read);
    assert!(!commits(&mut lab, 4));
    assert_eq!(outcome(&lab, id(4), read), Some("refused"));
}

/// Without imported entries, the WAL of a node that has promised records no finding.
#[test]
pub fn an_ordinary_wal_has_only_the_count_of_starts_in_its_incarnation() {
    let (mut lab, leader) = Lab::with_leader(3);
    assert!(commits(&mut lab, leader.0));
    lab.compact(leader, "state");
    lab.pass(ELECTION);
    lab.restart(leader);
    lab.pass(ELECTION);
    assert_eq!(lab.net.disk(leader).expect("a valid WAL").incarnation, 2);
}

#[test]
pub fn a_joint_list_is_rejected_in_the_configuration_and_kept_in_the_wal() {
    let joint = both(&[1, 2], &[1, 3]);
    assert_eq!(Config::new(id(1), joint.clone()).validate(), Err(ConfigError::JointVoters));

    let epoch = Epoch { since: Index::ZERO, voters: unnamed(joint.clone()) };
    let image =
        Image { snapshot: Some(Snapshot::new(IMPORTED, epoch, vec!["state".into()])), ..stored(&[1]) };
    assert_eq!(*recover(image, &[1, 2, 3]).voters(), joint);
}

#[test]
pub fn two_lists_with_too_many_voters_are_rejected() {
    let most: Vec<u64> = (10..).take(Voters::MAX - 1).chain([1]).collect();
    let config = Config::new(id(1), voters(&most));
    let error = Log::recover(config, stored(&[1, 2]), Seed::from_parts(7, 0), Time::ZERO).err();
    assert_eq!(error, Some(RecoverError::VotersInDoubt { stored: Arc::new(voters(&[1, 2])) }));
}

/// Nodes 4 and 5 are started correctly as joining nodes, and later with the wrong list of node 1.
#[test]
pub fn joining_nodes_that_a_leader_in_doubt_names_do_not_vote() {
    let mut lab = Lab::upgraded(&[], &[], |_| {});
    for node in 1..=3 {
        lab.net.replace_disk(id(node), stored(&[1, 2, 3]));
    }
    start(&mut lab, 1, &[1, 4, 5]);
    for node in [2, 3] {
        lab.start_with(Config::new(id(node), voters(&[1, 2, 3])).with_election_timeout(3 * ELECTION));
    }
    for node in [4, 5] {
        lab.join(id(node), &[1]);
    }
    lab.pass(20 * ELECTION);
    assert!(commits(&mut lab, 2));

    // The first start with the wrong list reaches node 1, and the second does not.
    for _ in 0..2 {
        for node in [4, 5] {
            start(&mut lab, node, &[1, 4, 5]);
        }
        lab.pass(20 * ELECTION);
        lab.allow(|from, to, _| (from >= 4) == (to >= 4));
    }
    assert!(!commits(&mut lab, 4));
}

/// Node 1 fetches the entries from the other follower.
#[test]
pub fn the_recorded_voters_of_a_node_without_a_promise_survive_its_compaction() {
    let mut lab = cluster(&[2, 3], &image_with_id_zero(), &[1, 2, 3]);
    let leader = lab.elect().0;
    assert!(commits(&mut lab, leader));
    lab.allow(move |from, to, _| (from, to) != (leader, 1) && (from, to) != (1, leader));
    lab.net.replace_disk(id(1), image_with_id_zero());
    start(&mut lab, 1, &[1, 2, 3]);
    lab.pass(10 * ELECTION);
    lab.compact(id(1), "state");
    lab.pass(ELECTION);

    let image = lab.net.disk(id(1)).expect("a valid WAL").clone();
    assert_eq!(image.promised, Ballot::ZERO);
    assert!(image.base > LogId::ZERO);
    assert_eq!(*recover(image, &[2, 3]).voters(), voters(&[1, 2, 3]));
}

#[test]
pub fn a_node_in_doubt_counts_for_the_reads_of_its_leader() {
    let mut lab = cluster(&[2, 3], &stored(&[1, 2, 3]), &[1, 2, 3]);
    let leader = lab.elect();
    lab.net.replace_disk(id(1), stored(&[1]));
    start(&mut lab, 1, &[1, 2, 3]);
    lab.pass(ELECTION);
    lab.net.crash(if leader == id(2) { id(3) } else { id(2) });
    assert!(commits(&mut lab, leader.0));

    let read = lab.net.submit(leader, Command::Read);
    lab.pass(ELECTION);
    assert_eq!(outcome(&lab, leader, read), Some("readable"));
}

/// The cluster would depend on a majority of each list, even after the doubt.
#[test]
pub fn a_change_to_joint_voters_is_rejected() {
    let (mut lab, leader) = Lab::with_leader(3);
    let change = lab.net.submit(leader, Command::ChangeVoters(both(&[1], &[1, 2, 3])));
    lab.pass(5 * ELECTION);
    assert_eq!(outcome(&lab, leader, change), Some("refused"));
}

/// The confirmation is written before the snapshot that needs it.
#[test]
pub fn a_confirmation_survives_a_crash_that_loses_its_snapshot() {
    let confirmed = checkpoint(&recover(stored(&[1, 2, 3]), &[1, 2, 3]));
    let image = Image { incarnation: confirmed.incarnation, ..Image::default() };
    assert_eq!(checkpoint(&recover(image.clone(), &[1, 2, 3])), image);
}

/// Nodes 1 and 2 are a majority of both lists.
#[test]
pub fn a_joining_node_does_not_follow_a_leader_in_doubt() {
    let mut lab = Lab::upgraded(&[], &[], |_| {});
    for node in [1, 2] {
        lab.net.replace_disk(id(node), stored(&[1, 2, 3]));
        start(&mut lab, node, &[1, 2, 4]);
    }
    lab.join(id(4), &[1, 2]);
    lab.pass(5 * ELECTION);

    assert!(commits(&mut lab, 1));
    assert_eq!(lab.net.disk(id(4)).expect("a valid WAL").promised, Ballot::ZERO);
}
