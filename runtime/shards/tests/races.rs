//! Orders of events that random fault schedules rarely reach. Messages are opaque, so these tests choose them
//! by their `Debug` text.

use std::time::Duration;

use quorate_shards::{
    Error, Layout, PartStatus,
    machine::{Command, Config, Message, NodeId},
};

use crate::{
    bank::Bank,
    cluster::lists::{Change, Lists},
    lab::{Cluster, transfer},
};

/// How a message shows that it is for the directory, the Raft group that replicates the table of shards.
const DIRECTORY_GROUP: &str = "group: 0,";

#[test]
pub(crate) fn a_replaced_leader_answers_no_read() {
    let (mut cluster, leader, follower) = one_range();
    cluster.lab.pause(NodeId(leader));
    cluster.lab.lose(move |_, to, _| to.0 == leader);
    cluster.write(follower, 1, 5).unwrap();
    cluster.lab.resume(NodeId(leader));
    assert_eq!(cluster.read(leader, 1), Err(Error::Unavailable));
}

#[test]
pub(crate) fn call_ids_are_not_reused_after_the_disk_loses_a_start_record() {
    let (mut cluster, _, follower) = one_range();
    cluster.lab.delay_disk(NodeId(follower), Duration::MAX);
    cluster.start(follower);
    let _ = cluster.write(follower, 1, 5); // it may use a call id, whatever its outcome
    cluster.start(follower);
    cluster.lab.delay_disk(NodeId(follower), Duration::from_millis(1));
    assert_eq!(cluster.write(follower, 2, 7), Ok(7));
}

#[test]
pub(crate) fn a_rejected_write_stays_rejected_when_it_is_retried() {
    let (mut cluster, leader, follower) = one_range();
    delay_messages_with(&mut cluster, "Answer(", 1_000);
    let tag = cluster.submit(follower, Command::write::<Bank>(1, -5));
    cluster.run_millis(50);
    cluster.write(leader, 1, 5).unwrap();
    assert!(matches!(cluster.result(tag), Err(Error::Rejected { .. })));
    assert_eq!(cluster.read(leader, 1), Ok(5));
}

#[test]
pub(crate) fn no_read_sees_half_of_a_transaction() {
    let (mut cluster, leader, _) = one_range();
    cluster.write(leader, 1, 5).unwrap();
    split(&mut cluster, leader);
    cluster.run_millis(5_000);
    delay_messages_with(&mut cluster, "request: Commit(", 300);
    cluster.submit(leader, transfer(1, 200, 5));
    assert!((0..1_000).any(|_| cluster.read(leader, 1) == Ok(0)));
    assert_eq!(cluster.read(leader, 200), Ok(5));
}

#[test]
pub(crate) fn a_write_that_is_retried_after_a_split_is_applied_once() {
    let (mut cluster, leader, follower) = one_range();
    cluster.lab.lose(move |_, to, message| to.0 == follower && mentions(message, "Answer("));
    let tag = cluster.submit(follower, Command::write::<Bank>(200, 5));
    split(&mut cluster, leader);
    cluster.lab.lose(|_, _, _| false);
    assert_eq!(cluster.result(tag), Ok(vec![5]));
}

#[test]
pub(crate) fn a_split_continues_from_a_replica_with_a_different_encoding() {
    let mut cluster = Cluster::unstarted(3, |_| {});
    for id in (1..=3).map(NodeId) {
        let mut config = Config::new::<Lists>(id, (1..=3).map(NodeId));
        config.settings.layout = Layout::Ranges;
        config.settings.piece_bytes = 4;
        cluster.lab.start(id, config).unwrap();
    }
    cluster.create();

    cluster.submit(1, Command::transact::<Lists>((1..50).map(|key| (key, Change::Append(7)))));
    cluster.run_millis(8_000);
    let (leader, follower) = leader_and_follower(&cluster);
    cluster.submit(1, Command::read::<Lists>(&1, &())); // changes the leader's bytes
    cluster.submit(1, Command::split::<Lists>(&1));

    // Wait until the new shard has loaded some of its keys.
    assert!((0..5_000).any(|_| {
        cluster.run_millis(1);
        cluster.status(follower).parts.get(1).is_some_and(|new| new.applied > Some(10))
    }));

    cluster.lab.crash(NodeId(leader));
    cluster.settle(follower);
    cluster.run_millis(1_000);
    let values = &cluster.node(follower).state::<Lists>(2).unwrap().values;
    assert_eq!(*values, (1..50).map(|key| (key, vec![7])).collect());
}

#[test]
pub(crate) fn a_leader_with_an_old_table_does_not_resume_an_abandoned_move() {
    let mut cluster = Cluster::with(5, |settings| {
        settings.layout = Layout::Hash(12);
        settings.moves_max = 12;
    });
    cluster.add(1, 6);
    let has_moving_shard = |cluster: &Cluster, id| cluster.status(id).parts.iter().any(|part| part.is_moving);
    let is_for_a_shard =
        |message: &Message| mentions(message, "Group {") && !mentions(message, DIRECTORY_GROUP);
    cluster.lab.lose(move |_, to, message| to.0 == 6 && is_for_a_shard(message));
    cluster.run_millis(3_000);
    assert!(has_moving_shard(&cluster, 2) && has_moving_shard(&cluster, 6));

    // Nodes 2 and 6 miss that the moves to 6 are given up. Then 2 leads again.
    cluster.lab.lose(|from, to, _| matches!((from.0, to.0), (2 | 6, _) | (_, 2 | 6)));
    cluster.call(1, Command::remove(NodeId(6))).unwrap();
    cluster.run_millis(10_000); // a move to node 2 cannot complete
    assert!(cluster.status(1).parts.iter().all(|shard| !shard.nodes.contains(&6)));
    cluster.lab.lose(|_, to, message| matches!(to.0, 2 | 6) && mentions(message, DIRECTORY_GROUP));
    cluster.run_millis(10_000);
    cluster.lab.lose(|_, _, _| false);
    cluster.lab.crash(NodeId(6));
    cluster.run_millis(5_000);
    cluster.settle(1);
    assert_eq!(cluster.status(1).nodes, [1, 2, 3, 4, 5]);

    cluster.lab.crash(NodeId(2));
    assert!((0..60).all(|account| cluster.write(1, account, 1) == Ok(1)));
}

#[test]
pub(crate) fn quiescent_replicas_notice_that_they_are_alone() {
    let (mut cluster, ..) = one_range();
    cluster.lab.lose(|_, _, _| true);
    cluster.run_millis(5_000);
    assert_eq!([1, 2, 3].map(|id| cluster.status(id).parts[0].leader), [None; 3]);
}

#[test]
pub(crate) fn a_follower_that_has_missed_a_commit_does_not_quiesce() {
    let (mut cluster, leader, follower) = one_range();
    cluster.submit(leader, Command::write::<Bank>(1, 5));
    cluster.run_millis(1);
    cluster.lab.lose(move |_, to, message| to.0 == follower && mentions(message, "Raft("));
    cluster.run_millis(800);
    cluster.lab.lose(|_, _, _| false);
    cluster.run_millis(5_000);
    assert_eq!(cluster.node(follower).state::<Bank>(1).unwrap().0.get(&1), Some(&5));
}

/// A replaced leader acknowledges every commit that it has forgotten. So no watermark may pass a transaction number
/// that the coordinator can use again.
#[test]
fn a_transfer_is_applied_in_both_shards_after_its_coordinator_has_lost_a_start_record() {
    let mut cluster = Cluster::new(4, Layout::Hash(8));
    let coordinator = NodeId(1);
    let participant = NodeId(2);

    // A shard's first node leads it. The coordinator has no replica that could tell it the participant's leader.
    let from = key_in_shard(&cluster, |shard| shard.nodes[0] == coordinator.0);
    let to = key_in_shard(&cluster, |shard| shard.nodes[0] == participant.0 && !shard.nodes.contains(&1));
    let other = key_in_shard(&cluster, |shard| shard.nodes[0] == 3);
    cluster.write(1, from, 5).unwrap();

    // The participant remembers a transaction. Its inquiry about it, and one of its heartbeats, are delayed.
    lose_messages_with(&mut cluster, &["Finish(Commit)", "Ask"]);
    let tag = cluster.submit(1, transfer(from, to, 0));
    cluster.run_millis(300);
    let inquiry = take_lost(&mut cluster, participant, coordinator, "Ask");
    lose_messages_with(&mut cluster, &["Over(", "Heartbeat("]);
    cluster.run_millis(100);
    let heartbeat = take_lost(&mut cluster, participant, coordinator, "Heartbeat(");
    lose_messages_with(&mut cluster, &["Over("]);
    cluster.result(tag).unwrap();
    cluster.run_millis(1_000);

    // In its next term, the coordinator begins a transaction and answers the inquiry, but stores nothing.
    cluster.start(coordinator.0);
    cluster.run_millis(8_000);
    cluster.lab.lose(|_, _, _| true);
    cluster.lab.delay_disk(coordinator, Duration::MAX);
    cluster.submit(1, transfer(from, other, 0));
    cluster.run_millis(5);
    cluster.lab.send(participant, coordinator, inquiry);
    cluster.run_millis(5);
    let answer = take_lost(&mut cluster, coordinator, participant, "Finish(Abort)");
    cluster.start(coordinator.0);
    cluster.lab.delay_disk(coordinator, Duration::from_millis(1));

    // The participant's leader receives the answer, and is suspended. Its successor votes for the next transfer.
    cluster.lab.send(coordinator, participant, answer);
    cluster.run_millis(5);
    cluster.lab.pause(participant);
    cluster.lab.lose(move |_, to, message| {
        let is_commit = mentions(message, "Finish(Commit)");
        if to == participant { !is_commit } else { is_commit }
    });
    cluster.run_millis(8_000);
    cluster.submit(1, transfer(from, to, 5));
    cluster.run_millis(50);

    // The late heartbeat directs the commit to the replaced leader, which alone receives it, and then resumes.
    cluster.lab.send(participant, coordinator, heartbeat);
    cluster.run_millis(500);
    cluster.lab.resume(participant);
    cluster.run_millis(50);
    cluster.lab.lose(|_, _, _| false);
    cluster.run_millis(5_000);
    assert_eq!([from, to].map(|key| cluster.read(1, key)), [Ok(0), Ok(5)]);
}

/// Three nodes with one shard, its leader, and a follower.
fn one_range() -> (Cluster, u64, u64) {
    let cluster = Cluster::new(3, Layout::Ranges);
    let (leader, follower) = leader_and_follower(&cluster);
    (cluster, leader, follower)
}

/// The follower is never node 1, which leads the directory.
fn leader_and_follower(cluster: &Cluster) -> (u64, u64) {
    let leader = cluster.status(1).parts[0].leader.unwrap();
    (leader, if leader == 2 { 3 } else { 2 })
}

fn split(cluster: &mut Cluster, on: u64) {
    cluster.call(on, Command::split::<Bank>(&100)).unwrap();
    cluster.settle(on);
}

fn delay_messages_with(cluster: &mut Cluster, text: &'static str, millis: u64) {
    cluster
        .lab
        .delay(move |_, _, message| Duration::from_millis(if mentions(message, text) { millis } else { 1 }));
}

fn lose_messages_with(cluster: &mut Cluster, texts: &'static [&str]) {
    cluster.lab.lose(move |_, _, message| texts.iter().any(|text| mentions(message, text)));
}

/// A lost message with this text, to be delivered late.
fn take_lost(cluster: &mut Cluster, from: NodeId, to: NodeId, text: &str) -> Message {
    for (sender, receiver, message) in cluster.lab.lost() {
        if sender == from && receiver == to && mentions(&message, text) {
            return message;
        }
    }
    panic!("{from} has not sent {text} to {to}");
}

fn key_in_shard(cluster: &Cluster, condition: impl Fn(&PartStatus) -> bool) -> u64 {
    let shard = cluster.status(1).parts.into_iter().find(condition).expect("there is such a shard");
    (0..u64::MAX).find(|key| cluster.node(1).part_of(key) == Some(shard.id)).unwrap()
}

fn mentions(message: &Message, text: &str) -> bool {
    format!("{message:?}").contains(text)
}
