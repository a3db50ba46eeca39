//! A node that is started with a wrong path acknowledges nothing, and correcting the path is the whole repair.

use std::{fs, time::Duration};

use quorate_raft::Waiting;
use quorate_sim::harness::{Cluster, Process, eventually};

use crate::{fetches, groups, members};

/// A write, a read, and what that returns before and after the write.
struct Commands {
    write: &'static str,
    read: &'static str,
    before: &'static str,
    after: &'static str,
}

pub(crate) fn discovery_loses_no_write() {
    let commands = Commands { write: "put key new", read: "get key", before: "not set", after: r#""new""# };
    assert_no_write_is_lost(members::cluster(), &commands);
}

pub(crate) fn raft_sqlite_loses_no_write() {
    let commands =
        Commands { write: "put key new", read: "get key", before: "key is not set", after: "key = new" };
    assert_no_write_is_lost(fetches::without_proxies::<3>("fetches"), &commands);
}

pub(crate) fn multi_raft_loses_no_write() {
    let commands = Commands { write: "add 0 5", read: "get 0", before: "0: 0", after: "0: 5" };
    assert_no_write_is_lost(groups::cluster::<3>("groups", 1), &commands);
}

fn is_failure(response: &str) -> bool {
    ["error", "rejected", "unknown"].iter().any(|word| response.contains(word))
}

fn assert_no_write_is_lost<S>(mut cluster: Cluster<S>, commands: &Commands) {
    let read =
        |node: &Process| eventually("a read", || Some(node.ask(commands.read)).filter(|it| !is_failure(it)));

    cluster.create();
    for node in cluster.nodes.values() {
        assert_eq!(read(node), commands.before);

        // Only `discovery` knows this command. It adds its voters one by one.
        let is_settled =
            |response: String| is_failure(&response) || response.starts_with("voters [n1, n2, n3], leader");
        eventually("three voters", || is_settled(node.ask("members")).then_some(()));
    }

    // A wrong path leads to no directory.
    let right = cluster.directory().join("right");
    cluster.kill(3);
    fs::rename(cluster.path(3), &right).unwrap();
    cluster.start("start", 3);
    cluster[3].wait_for(&Waiting::Replacement.to_string());

    // With the wrong directory in its majority, node 1 would acknowledge this well within the time.
    cluster.kill(2);
    cluster[1].send(commands.write);
    let response = cluster[1].line_within(Duration::from_secs(3));
    assert!(response.as_deref().is_none_or(is_failure), "{response:?}");

    cluster.kill(1);
    cluster.wipe(3);
    fs::rename(right, cluster.path(3)).unwrap();
    cluster.start_each("start", [2, 3]);
    assert_eq!(read(&cluster[2]), commands.before);
    eventually("a write", || {
        (read(&cluster[3]) != commands.before || !is_failure(&cluster[3].ask(commands.write))).then_some(())
    });
    assert_eq!(read(&cluster[2]), commands.after);
}
