//! Reads, writes and transactions.

use std::time::Duration;

use quorate_shards::{
    Error, Layout,
    machine::{Command, NodeId},
};
use quorate_sim::depth::is_full;

use crate::{
    bank::{Bank, POISON},
    lab::{Cluster, transfer},
};

/// Accounts below 100 and those from there on are in different shards.
fn two_shards(nodes: u64) -> Cluster {
    let mut cluster = Cluster::new(nodes, Layout::Ranges);
    cluster.call(1, Command::split::<Bank>(&100)).unwrap();
    cluster.settle(1);
    cluster.run_millis(5_000);
    cluster
}

#[test]
fn any_node_serves_any_key() {
    for nodes in [1, 2, 3, 7] {
        let mut cluster = Cluster::new(nodes, Layout::Hash(16));
        for account in 0..if is_full() { 50 } else { 10 } {
            assert_eq!(cluster.write(1 + account % nodes, account, 5), Ok(5));
            assert_eq!(cluster.call(1, transfer(account, account + 50, 2)), Ok(vec![3, 2]));
            assert_eq!(cluster.read(nodes, account), Ok(3));
        }
    }
}

#[test]
fn a_rejected_transaction_changes_nothing() {
    let mut cluster = two_shards(3);
    for other in [2, 200] {
        let result = cluster.call(2, Command::transact::<Bank>([(1, 5), (other, -5)]));
        assert_eq!(result, Err(Error::Rejected { index: 1, reason: "overdrawn".to_owned() }));
        assert_eq!(cluster.read(3, 1), Ok(0));
    }
}

#[test]
fn conflicting_transactions_all_succeed() {
    let mut cluster = two_shards(3);
    cluster.call(1, Command::transact::<Bank>([(1, 1_000), (200, 1_000)])).unwrap();
    let command = |nth| if nth % 2 == 0 { transfer(1, 200, 2) } else { transfer(200, 1, 1) };
    let pairs: u32 = if is_full() { 100 } else { 20 };
    let tags: Vec<_> =
        (0..2 * u64::from(pairs)).map(|nth| cluster.submit(1 + nth % 3, command(nth))).collect();
    for tag in tags {
        assert_eq!(cluster.result(tag).unwrap().iter().sum::<i64>(), 2_000);
    }
    assert_eq!(cluster.read(1, 1), Ok(1_000 - i64::from(pairs)));
}

#[test]
fn a_transaction_survives_the_loss_of_either_leader_at_any_moment() {
    for nth in (0..60).step_by(if is_full() { 1 } else { 7 }) {
        let shard = usize::from(nth % 2 == 0);
        let micros = nth * 400;
        let mut cluster = two_shards(3);
        cluster.write(1, 1, 10).unwrap();
        let leader = cluster.status(1).parts[shard].leader.unwrap();
        let survivor = leader % 3 + 1;

        let tag = cluster.submit(survivor, transfer(1, 200, 3));
        cluster.lab.run(Duration::from_micros(micros));
        cluster.lab.crash(NodeId(leader));
        assert_eq!(cluster.result(tag), Ok(vec![7, 3]));
        assert_eq!(cluster.call(survivor, transfer(1, 200, 0)), Ok(vec![7, 3]));
    }
}

#[test]
fn hundreds_of_transactions_on_three_keys_all_succeed() {
    let mut cluster = Cluster::new(3, Layout::Hash(64));
    let count = if is_full() { 400 } else { 60 };
    let tags: Vec<_> =
        (0..count).map(|nth| cluster.submit(1 + nth % 3, transfer(nth % 3, (nth + 1) % 3, 0))).collect();
    assert_eq!(tags.into_iter().filter(|tag| cluster.result(*tag).is_ok()).count() as u64, count);
}

#[test]
fn a_broken_link_is_bypassed() {
    let mut cluster = Cluster::new(5, Layout::Hash(20));
    cluster.lab.lose(|from, to, _| matches!((from.0, to.0), (1 | 3, 2) | (2, 1)));
    for account in 0..60 {
        assert_eq!(cluster.write(2, account, 1), Ok(1));
    }
}

#[test]
fn without_a_majority_writes_are_unknown_and_reads_unavailable() {
    let mut cluster = Cluster::with(3, |settings| settings.calls_max = 1);
    cluster.lab.crash(NodeId(2));
    cluster.lab.crash(NodeId(3));
    assert_eq!(cluster.read(1, 1), Err(Error::Unavailable));
    assert_eq!(cluster.call(1, transfer(1, 2, 0)), Err(Error::Unavailable), "it is never sent");
    let first = cluster.submit(1, Command::write::<Bank>(1, 0));
    assert_eq!(cluster.write(1, 1, 1), Err(Error::Busy));
    assert_eq!(cluster.result(first), Err(Error::Unknown));
}

#[test]
fn calls_are_checked_before_they_are_sent() {
    let mut cluster = Cluster::new(3, Layout::Hash(8));
    let keys = |count| Command::transact::<Bank>((0..count).map(|account| (account, 1)));
    assert_eq!(cluster.call(1, keys(0)), Ok(vec![]));
    for (command, cause) in [(keys(u64::MAX), "1025 keys"), (transfer(1, 1, 0), "only once")] {
        assert!(matches!(cluster.call(1, command), Err(Error::Invalid(why)) if why.contains(cause)));
    }
    assert_eq!(cluster.call(1, keys(1_024)), Ok(vec![1; 1_024]));
}

#[test]
fn a_panic_in_a_read_fails_the_call_and_one_in_a_write_stops_the_node() {
    let mut cluster = Cluster::new(1, Layout::Hash(1));
    assert!(matches!(cluster.read(1, POISON), Err(Error::NoReply(why)) if why.contains("poison")));
    assert_eq!(cluster.write(1, POISON, 1), Err(Error::Unknown));
    assert_eq!(cluster.write(1, 1, 1), Err(Error::Stopped));
    let [why] = &cluster.broken[..] else { panic!("{:?}", cluster.broken) };
    assert!(why.starts_with("shard 1 cannot continue: the state machine panicked: poison."), "{why}");
}
