//! Leaders, moves and splits.

use quorate_shards::{
    Error, Layout,
    machine::{Command, NodeId},
};
use quorate_sim::depth::is_full;

use crate::{
    bank::Bank,
    lab::{Cluster, transfer},
};

#[test]
fn leaders_spread_again_when_a_node_is_lost_and_when_it_returns() {
    let mut cluster = Cluster::new(3, Layout::Hash(60));
    assert_eq!([1, 2, 3].map(|id| cluster.shards_led_by(id)), [20; 3]);
    cluster.lab.crash(NodeId(1));
    cluster.run_millis(6_000);
    assert_eq!([2, 3].map(|id| cluster.shards_led_by(id)), [30; 2]);
    cluster.start(1);
    cluster.run_millis(6_000);
    assert_eq!([1, 2, 3].map(|id| cluster.shards_led_by(id)), [20; 3]);
}

#[test]
fn a_node_that_stops_transfers_leadership_within_an_election_timeout() {
    let mut cluster = Cluster::new(3, Layout::Hash(60));
    cluster.lab.node_mut(NodeId(1)).unwrap().hand_over();
    assert!(!cluster.node(1).has_handed_over());
    cluster.run_millis(500);
    assert!(cluster.node(1).has_handed_over());
    assert_eq!([2, 3].map(|id| cluster.shards_led_by(id)), [30; 2]);
}

#[test]
fn a_stopping_node_regains_no_leadership_across_a_broken_link() {
    let mut cluster = Cluster::new(3, Layout::Hash(6));
    cluster.lab.lose(|from, to, _| (from.0, to.0) == (1, 2));
    cluster.run_millis(3_000);
    cluster.lab.node_mut(NodeId(1)).unwrap().hand_over();
    cluster.run_millis(10_000);
    assert!(cluster.status(1).parts.iter().all(|part| part.is_resting && part.leader != Some(1)));
}

#[test]
fn a_shard_works_after_a_restart_although_most_other_nodes_stay_down() {
    let mut cases = vec![(Layout::Hash(2), 0)];
    for splits in (0..8).step_by(if is_full() { 1 } else { 5 }) {
        cases.push((Layout::Ranges, splits));
    }

    for (layout, splits) in cases {
        let mut cluster = Cluster::new(5, layout);
        for at in 1..=splits {
            cluster.call(1, Command::split::<Bank>(&at)).unwrap();
            cluster.settle(1);
        }
        cluster.write(1, 100, 5).unwrap();
        cluster.run_millis(5_000);
        let part = cluster.node(1).part_of(&100_u64).unwrap();
        let nodes = cluster.status(1).parts.remove(part as usize - 1).nodes;
        for id in 1..=5 {
            cluster.lab.crash(NodeId(id));
        }
        cluster.start(nodes[0]);
        cluster.start(nodes[1]);
        assert_eq!(cluster.read(nodes[0], 100), Ok(5), "{layout:?} after {splits} splits");
    }
}

#[test]
fn a_new_node_gets_its_share_with_the_fewest_moves_few_at_a_time() {
    let mut cluster = Cluster::new(4, Layout::Hash(40));
    let before = cluster.status(1).parts;
    cluster.add(1, 5);
    let mut written = 0;
    let mut moving_max = 0;
    cluster.settle_with(1, |cluster| {
        moving_max = moving_max.max(cluster.status(1).parts.iter().filter(|part| part.is_moving).count());
        assert_eq!(cluster.write(2, written, 1), Ok(1));
        written += 1;
    });
    cluster.run_millis(5_000);
    let mut arrivals = Vec::new();
    for (old, new) in before.iter().zip(cluster.status(1).parts) {
        arrivals.extend(new.nodes.into_iter().filter(|node| !old.nodes.contains(node)));
    }
    // The 40 shards have 120 replicas, of which node 5 gets a fifth.
    assert_eq!(arrivals, [5; 24]);
    assert_eq!(moving_max, 4);

    for id in 1..=5 {
        let replicas = cluster.status(id).parts.iter().filter(|part| part.applied.is_some()).count();
        assert_eq!(replicas, 24);
        assert_eq!(cluster.shards_led_by(id), 8);
    }
    assert!((0..written).all(|account| cluster.read(5, account) == Ok(1)));
}

#[test]
fn nodes_that_join_one_after_another_get_mostly_different_shards() {
    let mut cluster = Cluster::new(7, Layout::Hash(48));
    for id in [8, 9] {
        cluster.add(1, id);
        cluster.settle(1);
    }

    // Each node has 16 shards. In a random placement, two nodes share 4.
    let shards = cluster.status(1).parts;
    let shared = shards.iter().filter(|shard| shard.nodes.contains(&8) && shard.nodes.contains(&9)).count();
    assert!(shared <= 7, "the new nodes share {shared} shards");
}

#[test]
fn each_node_can_be_replaced_and_stopped_immediately() {
    for nodes in [1, 3] {
        let mut cluster = Cluster::new(nodes, Layout::Hash(8));
        cluster.call(1, Command::transact::<Bank>((0..50).map(|account| (account, 1)))).unwrap();
        for old in 1..=nodes {
            cluster.add(old, old + 10);
            cluster.settle(old);
            cluster.call(11, Command::remove(NodeId(old))).unwrap();
            cluster.settle(11);
            cluster.lab.crash(NodeId(old));
        }
        assert!((0..50).all(|account| cluster.read(11, account) == Ok(1)));
    }
}

#[test]
fn a_node_that_is_lost_while_shards_move_to_it_can_be_removed() {
    for millis in (0..2_000).step_by(if is_full() { 50 } else { 450 }) {
        let mut cluster = Cluster::new(3, Layout::Hash(8));
        cluster.call(1, Command::transact::<Bank>((0..30).map(|account| (account, 1)))).unwrap();
        cluster.add(1, 4);
        cluster.run_millis(millis);
        cluster.lab.crash(NodeId(4));
        cluster.call(1, Command::remove(NodeId(4))).unwrap();
        cluster.settle(1);
        cluster.lab.crash(NodeId(2));
        assert!((0..30).all(|account| cluster.read(3, account) == Ok(1)));
    }
}

#[test]
fn ranges_split_under_transfers() {
    let mut cluster = Cluster::with(5, |settings| {
        settings.layout = Layout::Ranges;
        settings.piece_bytes = 16;
    });
    let all = |amount| Command::transact::<Bank>((0..100).map(|account| (account, amount)));
    cluster.call(1, all(100)).unwrap();
    for at in [50, 20, 80, 50, 21] {
        cluster.call(1, Command::split::<Bank>(&at)).unwrap();
    }

    let mut expected = vec![100; 100];
    let mut from = 0;
    cluster.settle_with(1, |cluster| {
        let to = (from + 37) % 100;
        cluster.call(3, transfer(from as u64, to as u64, 1)).unwrap();
        expected[from] -= 1;
        expected[to] += 1;
        from = (from + 13) % 100;
    });
    assert_eq!(cluster.call(4, all(0)), Ok(expected));

    cluster.run_millis(5_000);
    assert_eq!([1, 2, 3, 4, 5].map(|id| cluster.shards_led_by(id)), [1; 5]);
    let parts = cluster.status(1).parts;
    let keys = parts.iter().map(|part| cluster.node(part.nodes[0]).state::<Bank>(part.id).unwrap().0.len());
    assert_eq!(keys.sum::<usize>(), 100);
}

#[test]
fn impossible_changes_are_rejected_with_their_cause() {
    let mut cluster = Cluster::new(2, Layout::Hash(2));
    cluster.call(1, Command::remove(NodeId(2))).unwrap();
    cluster.settle(1);
    assert_eq!(cluster.write(2, 1, 1), Err(Error::Removed));

    for (command, cause) in [
        (Command::remove(NodeId(1)), "the last node"),
        (Command::remove(NodeId(9)), "no node 9"),
        (Command::add(NodeId(2), ""), "another id"),
        (Command::add(NodeId(1 << 32), ""), "highest id"),
        (Command::split::<Bank>(&1), "by hash"),
    ] {
        let error = cluster.call(1, command).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn shards_without_a_majority_do_not_hold_up_the_repair_of_others() {
    let mut cluster = Cluster::new(5, Layout::Hash(64));
    let before = cluster.status(1).parts;
    for lost in [4, 5].map(NodeId) {
        cluster.lab.crash(lost);
        cluster.submit(1, Command::remove(lost));
    }

    cluster.run_millis(30_000);
    for (old, new) in before.iter().zip(cluster.status(1).parts) {
        let is_repaired = !new.is_moving && new.nodes.iter().all(|node| *node <= 3);
        let has_lost_majority = old.nodes.contains(&4) && old.nodes.contains(&5);
        assert_eq!(is_repaired, !has_lost_majority, "{new:?}");
    }
}

#[test]
fn many_splits_of_one_range_run_concurrently() {
    let mut cluster = Cluster::new(3, Layout::Ranges);
    let parts = if is_full() { 200 } else { 40 };
    for at in 1..parts {
        cluster.submit(1, Command::split::<Bank>(&at));
    }
    cluster.run_millis(20_000);
    assert_eq!(cluster.status(1).parts.iter().filter(|part| part.first.is_some()).count() as u64, parts);
}
