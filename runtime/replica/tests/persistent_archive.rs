//! A follower that was absent receives only what it lacks.

use quorate_machine::NodeId;
use quorate_replica::persistent::{Message, StreamCounters};

use crate::{
    databases::Cluster,
    persistent::{ALL, SECOND},
};

/// A database of 400 kB, and a follower that has missed the last 100 kB, three times the log's capacity.
fn with_absent_follower(archive_bytes_max: u64) -> (Cluster, NodeId) {
    let mut cluster = Cluster::new(1);
    cluster.archive_bytes_max = Some(archive_bytes_max);
    restart_all(&mut cluster);
    cluster.run_with_writes(7 * SECOND, 1000);

    let absent = ALL.into_iter().find(|id| Some(*id) != cluster.leader()).unwrap();
    cluster.kill(absent);
    cluster.run_with_writes(2 * SECOND, 1000);
    cluster.run(SECOND);
    (cluster, absent)
}

fn restart_all(cluster: &mut Cluster) {
    for id in cluster.running() {
        cluster.kill(id);
        cluster.start(id).unwrap();
    }
}

/// The archives lose their unsynced entries, so an absent follower needs a snapshot.
fn leave_gap_in_archives(cluster: &mut Cluster) {
    for id in cluster.running() {
        cluster.cut_power(id);
        cluster.start(id).unwrap();
    }
}

/// Starts the follower, lets it catch up, and returns its counters.
fn catch_up(cluster: &mut Cluster, follower: NodeId) -> StreamCounters {
    cluster.start(follower).unwrap();
    cluster.settle_and_check(&ALL);
    cluster.counters(follower)
}

#[test]
pub(crate) fn a_follower_receives_only_what_it_lacks_from_restarted_nodes() {
    let (mut cluster, follower) = with_absent_follower(1 << 20);
    restart_all(&mut cluster);
    let counters = catch_up(&mut cluster, follower);
    assert_eq!(counters.installed, 0, "{counters:?}");
    assert!((90_000..120_000).contains(&counters.bytes_received), "{counters:?}");
}

#[test]
pub(crate) fn a_follower_that_lacks_more_than_the_archive_has_receives_a_snapshot() {
    let (mut cluster, follower) = with_absent_follower(50_000);
    assert_eq!(catch_up(&mut cluster, follower).installed, 1);
}

#[test]
pub(crate) fn a_stream_continues_with_a_snapshot_at_a_gap_in_the_archive() {
    let (mut cluster, follower) = with_absent_follower(1 << 20);
    leave_gap_in_archives(&mut cluster);
    assert_eq!(catch_up(&mut cluster, follower).installed, 1);
    assert_eq!(ALL.map(|id| cluster.counters(id).opened).iter().sum::<u64>(), 1);
}

#[test]
fn a_follower_whose_requests_are_lost_still_receives_only_what_it_lacks() {
    let (mut cluster, follower) = with_absent_follower(1 << 20);
    // The message type is private, so only its debug output shows the variant.
    cluster.lab.lose(|_, _, message: &Message| {
        message.bytes_bound() < 100 && format!("{message:?}").contains("Resume")
    });
    cluster.start(follower).unwrap();
    cluster.run(10 * SECOND);
    assert_eq!(cluster.counters(follower).bytes_received, 0);

    cluster.lab.lose(|_, _, _| false);
    cluster.settle_and_check(&ALL);
    assert_eq!(cluster.counters(follower).installed, 0);
}

#[test]
pub(crate) fn a_follower_that_is_killed_after_an_install_continues_from_its_database() {
    let (mut cluster, follower) = with_absent_follower(1 << 20);
    leave_gap_in_archives(&mut cluster);
    cluster.start(follower).unwrap();
    while cluster.counters(follower).installed == 0 {
        cluster.run_with_writes(SECOND / 50, 1000);
    }

    cluster.kill(follower);
    assert_eq!(catch_up(&mut cluster, follower).installed, 0);
    assert!(cluster.counters(follower).bytes_received > 0);
}

#[test]
pub(crate) fn a_follower_frees_its_archive_for_the_rows_that_it_stages() {
    let (mut cluster, follower) = with_absent_follower(50_000);
    assert!(cluster.archives[&follower].bytes() > 40_000);
    cluster.start(follower).unwrap();
    while cluster.counters(follower).bytes_received < 100_000 {
        cluster.tick();
    }
    assert_eq!(cluster.counters(follower).installed, 0);
    assert_eq!(cluster.archives[&follower].bytes(), 0);
}
