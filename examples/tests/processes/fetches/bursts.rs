//! Bursts of writes to `raft_sqlite`, with its default settings and without proxies.

use std::{convert::identity, process::Command};

use quorate_sim::harness::{Cluster, Process, eventually};

use super::{Settings, traced, without_proxies};

const BURST: usize = 1_000;

pub(crate) fn a_burst_succeeds_on_each_node() {
    for node in start_cluster(identity).nodes.values() {
        assert_burst_succeeds(node);
    }
}

pub(crate) fn the_writes_of_a_burst_share_their_syncs() {
    // This delays each sync of the event loop by 5 ms, and logs it.
    let options = ["-etrace=fsync,fdatasync", "-einject=fsync,fdatasync:delay_exit=5000"];
    let cluster = start_cluster(|command| traced(&command, &options));
    let count_syncs = || [1, 2, 3].map(|id| cluster[id].output().matches("sync(").count());

    for node in cluster.nodes.values() {
        let before = count_syncs();
        assert_burst_succeeds(node);

        for (before, after) in before.into_iter().zip(count_syncs()) {
            assert!(before > 0, "strace reports no syncs");
            assert!(after - before <= 20, "{} syncs", after - before);
        }
    }
}

fn start_cluster(wrap: impl Fn(Command) -> Command) -> Cluster<Settings> {
    let mut cluster = without_proxies::<3>("raft_sqlite");
    for id in 1..=3 {
        let (node, _) = Process::server(&mut wrap(cluster.command("new", id)));
        cluster.nodes.insert(id, node);
    }

    for node in cluster.nodes.values() {
        eventually("a first write", || (node.ask("put first 1") == "first: ok").then_some(()));
    }
    cluster
}

fn assert_burst_succeeds(node: &Process) {
    let lines: Vec<_> = (0..BURST).map(|nth| format!("put key-{nth} value")).collect();
    node.send(lines.join("\n"));

    for _ in 0..BURST {
        let outcome = node.line();
        assert!(outcome.ends_with(": ok"), "{outcome}");
    }
}
