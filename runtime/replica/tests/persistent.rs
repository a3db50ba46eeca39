//! Persistent state machines, one case at a time.

use std::time::Duration;

use quorate_machine::NodeId;
use quorate_raft::Image;
use quorate_replica::{
    Broken, Command, Event, RecoverError,
    persistent::{DatabaseError, Message},
};
use quorate_sim::depth::is_full;

use crate::{
    databases::{Cluster, LOG_BYTES_MAX, STREAM_TIMEOUT},
    ledger::{Fault, Ledger},
};

pub(crate) const ALL: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
pub(crate) const SECOND: Duration = Duration::from_secs(1);

/// A cluster, its leader, and a follower that has been down during these seconds of writes at 50 kB/s.
pub(crate) fn with_absent_follower(seconds: u32) -> (Cluster, NodeId, NodeId) {
    let mut cluster = Cluster::new(1);
    cluster.run_with_writes(2 * SECOND, 1000);
    let leader = cluster.leader().unwrap();
    let absent = ALL.into_iter().find(|id| *id != leader).unwrap();
    cluster.cut_power(absent);
    cluster.run_with_writes(seconds * SECOND, 1000);
    (cluster, leader, absent)
}

fn lag(cluster: &Cluster, leader: NodeId, follower: NodeId) -> u64 {
    let committed = |id| cluster.lab.node(id).unwrap().raft().status().committed.0;
    committed(leader) - committed(follower)
}

/// Halves a number of seconds in the quick tier.
fn seconds(full: u32) -> u32 {
    if is_full() { full } else { full / 2 }
}

/// In the full tier the transfer takes 8 s, in which twelve times as much is written as the log may hold.
#[test]
pub(crate) fn one_snapshot_is_enough_although_the_log_is_compacted_during_the_transfer() {
    let (mut cluster, leader, absent) = with_absent_follower(seconds(30));
    cluster.start(absent).unwrap();
    for _ in 0..seconds(16) {
        cluster.run_with_writes(SECOND, 1000);
        assert!(cluster.lab.node(leader).unwrap().raft().status().log_bytes <= LOG_BYTES_MAX);
    }

    assert!(lag(&cluster, leader, absent) < 10);
    assert_eq!(cluster.counters(leader).opened, 1);
    assert_eq!(cluster.counters(absent).installed, 1);

    cluster.settle_and_check(&ALL);
}

#[test]
pub(crate) fn a_follower_that_lags_a_little_needs_no_snapshot() {
    let mut cluster = Cluster::new(1);
    cluster.run_with_writes(2 * SECOND, 100);
    let leader = cluster.leader().unwrap();
    let absent = ALL.into_iter().find(|id| *id != leader).unwrap();

    for _ in 0..20 {
        cluster.cut_power(absent);
        cluster.run_with_writes(SECOND / 2, 100);
        cluster.start(absent).unwrap();
        cluster.run_with_writes(SECOND / 2, 100);
    }

    assert!(cluster.lab.node(leader).unwrap().counters().compactions > 5);
    assert_eq!(cluster.counters(leader).opened, 0);

    cluster.settle_and_check(&ALL);
}

#[test]
pub(crate) fn the_log_is_compacted_although_each_run_writes_little() {
    let mut cluster = Cluster::new(1);
    for _ in 0..30 {
        cluster.run_with_writes(SECOND, 10);
        assert!(cluster.lab.node(ALL[0]).unwrap().raft().status().log_bytes < LOG_BYTES_MAX * 3 / 4);
        for id in ALL {
            cluster.cut_power(id);
            cluster.start(id).unwrap();
            cluster.busy_until.insert(id, cluster.lab.now() + SECOND / 2);
        }
    }

    assert!(cluster.ledger(ALL[0]).lines.len() > 500);
}

#[test]
pub(crate) fn a_stream_continues_under_another_leader() {
    let (mut cluster, leader, absent) = with_absent_follower(seconds(20));
    cluster.start(absent).unwrap();
    cluster.run_with_writes(seconds(2) * SECOND, 1000);
    assert_eq!(cluster.counters(leader).opened, 1);
    assert_eq!(cluster.counters(absent).installed, 0);

    cluster.ask(leader, Command::HandOver);
    cluster.run_with_writes(seconds(12) * SECOND, 1000);
    assert_ne!(cluster.leader(), Some(leader));
    assert_eq!(ALL.map(|id| cluster.counters(id).opened).iter().sum::<u64>(), 1);
    cluster.settle_and_check(&ALL);
}

#[test]
pub(crate) fn a_snapshot_is_dropped_if_the_log_of_another_leader_was_faster() {
    let mut cluster = Cluster::new(1);
    cluster.run(SECOND);
    let leader = cluster.leader().unwrap();
    let mut followers = ALL.into_iter().filter(|id| *id != leader);
    let absent = followers.next().unwrap();
    let never_compacts = followers.next().unwrap();
    cluster.never_compacts = Some(never_compacts);
    cluster.kill(never_compacts);
    cluster.start(never_compacts).unwrap();
    cluster.kill(absent);
    cluster.run_with_writes(10 * SECOND, 1);

    // The snapshot's chunks are lost while the follower gets the next leader's log. The follower does not get
    // the end of that log, because it would then close the stream.
    let is_chunk = |message: &Message| message.bytes_bound() > 256;
    cluster.lab.lose(move |from, to, message| (from, to) == (leader, absent) && is_chunk(message));
    cluster.start(absent).unwrap();
    cluster.run_with_writes(SECOND / 2, 1);
    cluster.lab.lose(move |_, to, _| to == absent);

    let snapshot_index = cluster.ledger(leader).applied;
    cluster.ask(leader, Command::HandOver);
    cluster.run_with_writes(SECOND, 2000);
    cluster.lab.lose(move |from, to, message| (from, to) == (leader, absent) && is_chunk(message));
    while cluster.ledger(absent).applied <= snapshot_index {
        cluster.tick();
    }

    cluster.lab.lose(move |from, to, _| (from, to) == (never_compacts, absent));
    cluster.run(SECOND);
    assert!(cluster.counters(absent).bytes_received > 50_000, "the whole snapshot and the backlog arrive");

    cluster.lab.lose(|_, _, _| false);
    cluster.settle_and_check(&ALL);
    assert_eq!(cluster.counters(absent).installed, 0);
}

#[test]
pub(crate) fn a_stream_outlasts_databases_that_are_busy_for_longer_than_its_timeout() {
    let (mut cluster, leader, absent) = with_absent_follower(10);
    cluster.start(absent).unwrap();
    for busy in [leader, absent] {
        cluster.run(SECOND);
        cluster.busy_until.insert(busy, cluster.lab.now() + 2 * STREAM_TIMEOUT);
        cluster.run(2 * STREAM_TIMEOUT);
    }

    cluster.settle_and_check(&ALL);
    assert_eq!(cluster.counters(leader).opened, 1);
}

#[test]
pub(crate) fn a_stream_begins_anew_after_its_sender_has_restarted() {
    let (mut cluster, leader, absent) = with_absent_follower(10);
    cluster.start(absent).unwrap();
    cluster.run_with_writes(SECOND, 1000);
    cluster.cut_power(leader);
    cluster.start(leader).unwrap();
    cluster.run_with_writes(seconds(10) * SECOND, 1000);
    cluster.settle_and_check(&ALL);
}

#[test]
pub(crate) fn a_snapshot_that_fails_does_not_stop_the_leader() {
    let (mut cluster, _, absent) = with_absent_follower(3);
    for id in cluster.running() {
        cluster.kill(id);
        cluster.closed.get_mut(&id).unwrap().fault = Some(Fault::FailsToSnapshot);
        cluster.start(id).unwrap();
    }

    cluster.start(absent).unwrap();
    let before = cluster.acknowledged.len();
    cluster.run_with_writes(5 * SECOND, 1000);
    assert!(cluster.acknowledged.len() > before + 150);

    let is_reported = |(_, event): &(_, _)| matches!(event, Event::StreamFailed { to, .. } if *to == absent);
    assert!(cluster.incidents.iter().all(is_reported));
    assert_eq!(cluster.incidents.len(), 2, "the follower pauses between attempts");
}

#[test]
pub(crate) fn a_database_that_fails_or_forgets_its_index_stops_its_node_alone() {
    for (fault, text) in [(Fault::FailsToApply, "the disk is full"), (Fault::ForgetsIndex, "must store it")] {
        let mut cluster = Cluster::new(1);
        cluster.kill(NodeId(3));
        cluster.closed.get_mut(&NodeId(3)).unwrap().fault = Some(fault);
        cluster.start(NodeId(3)).unwrap();
        cluster.run(3 * SECOND);

        let [(NodeId(3), Event::Broken(Broken::Database(why)))] = &cluster.incidents[..] else {
            panic!("{:?}", cluster.incidents);
        };
        assert!(why.to_string().contains(text), "{why}");

        cluster.kill(NodeId(3));
        cluster.run_with_writes(SECOND, 100);
        assert!(!cluster.acknowledged.is_empty());
    }
}

#[test]
pub(crate) fn a_node_does_not_start_without_its_database() {
    let (mut cluster, _, absent) = with_absent_follower(0);
    cluster.closed.insert(absent, Ledger::default());
    assert!(matches!(cluster.start(absent), Err(RecoverError::Database(DatabaseError::Missing))));
}

#[test]
pub(crate) fn a_node_does_not_start_with_a_database_but_no_log() {
    let (mut cluster, _, absent) = with_absent_follower(0);
    cluster.lab.replace_disk(absent, Image::default());
    assert!(matches!(cluster.start(absent), Err(RecoverError::Database(DatabaseError::OtherLog))));
}
