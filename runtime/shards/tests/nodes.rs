//! One broken, lagging or removed node, and what it does to the others.

use quorate_shards::{
    Error, Layout,
    machine::{Command, NodeId},
};

use crate::{bank::Bank, lab::Cluster};

#[test]
pub(crate) fn quiescent_shards_replace_a_leader_in_a_crash_loop() {
    let mut cluster = Cluster::new(3, Layout::Hash(8));
    cluster.add(1, 4);
    cluster.settle(1);
    cluster.run_millis(10_000);
    let led = cluster.status(4).parts.into_iter().find(|shard| shard.leader == Some(4) && shard.is_resting);
    let key =
        (0..1_000).find(|key| cluster.node(4).part_of(key) == led.as_ref().map(|shard| shard.id)).unwrap();

    // The crash loop outlasts the timeout of every write, so its end cannot help any of them.
    let mut writes = Vec::new();
    for round in 0..40 {
        cluster.lab.crash(NodeId(4));
        cluster.run_millis(20);
        cluster.start(4);
        cluster.run_millis(480);
        if round < 18 {
            writes.push(cluster.submit(1, Command::write::<Bank>(key, 1)));
        }
    }

    for write in writes {
        cluster.result(write).unwrap();
    }
}

#[test]
pub(crate) fn the_preferred_leader_of_a_shard_stops_winning_elections_in_a_crash_loop() {
    let mut cluster = Cluster::new(3, Layout::Hash(24));
    for round in 0..16 {
        cluster.lab.crash(NodeId(3));
        cluster.run_millis(20);
        cluster.start(3);
        cluster.run_millis(780);
        assert!(round < 4 || cluster.shards_led_by(3) == 0, "it leads after {round} restarts");
    }
    assert_eq!(cluster.shards_led_by(1) + cluster.shards_led_by(2), 24);
}

/// The node that will be the preferred leader of the second shard of five nodes.
fn preferred_leader_after_a_split() -> u64 {
    let mut cluster = Cluster::new(5, Layout::Ranges);
    cluster.call(1, Command::split::<Bank>(&100)).unwrap();
    cluster.run_millis(10_000);
    cluster.status(1).parts[1].nodes[0]
}

#[test]
pub(crate) fn a_new_shard_is_found_although_its_preferred_leader_does_not_know_it() {
    let mut cluster = Cluster::new(5, Layout::Ranges);
    // As with a hung disk, the node sends heartbeats, but its table of shards stays old. Group 0 is the
    // directory, which replicates that table.
    let lagging = preferred_leader_after_a_split();
    let healthy = (1..=5).find(|node| *node != lagging).unwrap();
    cluster.lab.lose(move |_, to, message| to.0 == lagging && format!("{message:?}").contains("group: 0,"));
    cluster.run_millis(5_000);
    cluster.call(healthy, Command::split::<Bank>(&100)).unwrap();
    cluster.run_millis(10_000);
    let new = cluster.status(healthy).parts.remove(1);
    assert!(new.first.is_some(), "the split is incomplete: {new:?}");
    assert_eq!(cluster.status(lagging).parts.len(), 1);
    assert_eq!(new.nodes[0], lagging, "it is the preferred leader");

    for caller in (1..=5).filter(|node| !new.nodes.contains(node)) {
        cluster.write(caller, 100, 1).unwrap();
    }
}

/// Splits the ranges of five nodes at many keys. Node 5 crashes this long after the first split was
/// requested.
fn splits_complete_with_a_crash_after(millis: u64) {
    let mut cluster = Cluster::new(5, Layout::Ranges);
    cluster.call(1, Command::split::<Bank>(&500)).unwrap();
    cluster.run_millis(millis);
    cluster.lab.crash(NodeId(5));
    for at in [250, 750, 100, 600, 900] {
        cluster.call(1, Command::split::<Bank>(&at)).unwrap();
        cluster.run_millis(8_000);
        let shards = cluster.status(1).parts;
        let is_split = shards.iter().any(|shard| shard.first.as_deref() == Some(&at.to_be_bytes()));
        assert!(is_split, "no split at {at}, with a crash after {millis} ms: {shards:#?}");
    }

    cluster.start(5);
    cluster.settle(1);
    assert!(cluster.status(1).parts.iter().any(|shard| shard.nodes.contains(&5)));
}

#[test]
pub(crate) fn splits_complete_while_a_node_is_down() {
    let step = if quorate_sim::depth::is_full() { 250 } else { 1_500 };
    for millis in (0..3_000).step_by(step) {
        splits_complete_with_a_crash_after(millis);
    }
}

#[test]
fn no_move_starts_to_a_node_that_is_down() {
    let mut cluster = Cluster::new(5, Layout::Ranges);
    cluster.lab.crash(NodeId(5));
    cluster.run_millis(3_000);
    for at in [1, 2] {
        cluster.call(1, Command::split::<Bank>(&at)).unwrap();
        cluster.run_millis(8_000);
        assert!(cluster.status(1).parts.iter().all(|shard| !shard.is_moving));
    }
}

#[test]
fn a_node_that_was_removed_while_down_learns_of_it() {
    let mut cluster = Cluster::new(4, Layout::Hash(8));
    cluster.lab.crash(NodeId(4));
    cluster.call(1, Command::remove(NodeId(4))).unwrap();
    cluster.settle(1);
    cluster.start(4);
    cluster.run_millis(1_000);
    assert_eq!(cluster.write(4, 1, 1), Err(Error::Removed));
}
