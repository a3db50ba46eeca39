//! Nodes that lose their data directories, and return with the same command line.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "clients of their own threads, against real processes"
)]

mod export;
mod load;
mod replies;
mod stale_reads;

use std::fs;

use quorate_sim::depth::is_full;

use self::load::check_under_load;
use crate::common::{
    Client, Nodes, Process, assert_contains, eventually, free_ports, output, output_of, quorate,
    serve_single, stderr,
};

fn start() -> Nodes {
    Nodes::start_with(3, &["--rejoin", "--snapshot-log-bytes-min=4K", "--checkpoint-bytes-min=16K"])
}

fn wipe(nodes: &mut Nodes, id: u16) {
    nodes.kill(id);
    fs::remove_dir_all(nodes.data(id)).unwrap();
}

/// Transfers leadership to a node. That succeeds only if the node has all entries and gets the others' votes.
fn make_leader(nodes: &mut Nodes, id: u16) {
    eventually("a leadership transfer", || {
        let leader = nodes.leader();
        if leader != id {
            nodes.client(leader).call(&["QUORATE", "TRANSFER", &id.to_string()]);
        }
        (leader == id).then_some(())
    });
}

fn set(nodes: &Nodes, id: u16, key: &str) {
    eventually("a write", || (nodes.client(id).call(&["SET", key, "kept"])? == "OK").then_some(()));
}

fn assert_kept(client: &mut Client, key: &str) {
    let value = eventually("a read", || client.call(&["GET", key]).filter(|reply| !reply.starts_with('-')));
    assert_eq!(value, "kept", "key {key}");
}

#[test]
fn each_node_is_wiped_in_turn_under_load_and_the_history_is_linearizable() {
    check_under_load(&mut start(), |nodes, load| {
        // Node 1 is wiped as a follower and then as the leader, node 2 as a follower, and node 3 as the leader.
        // The quick tier stops after node 1.
        let wipes = [(1, 2), (1, 1), (2, 3), (3, 3)];
        for (id, leader) in wipes.into_iter().take(if is_full() { 4 } else { 2 }) {
            make_leader(nodes, leader);
            load.wait_for_more_writes();
            wipe(nodes, id);
            load.wait_for_more_writes();

            nodes.restart(id);
            nodes.running(id).wait_for("this node has rejoined the cluster");
        }

        // Each election and each commit needs both remaining nodes.
        for id in nodes.ids().filter(|id| is_full() || *id == 2) {
            make_leader(nodes, id);
            nodes.kill(id);
            nodes.leader();
            load.wait_for_more_writes();
            nodes.restart(id);
        }
    });
}

#[test]
fn with_two_of_three_directories_lost_the_cluster_stays_down_and_logs_the_reason() {
    let mut nodes = start();
    set(&nodes, 3, "before");
    make_leader(&mut nodes, 3);

    let folder = nodes.folder.path().to_owned();
    let aside = |id: u16| folder.join(format!("aside-{id}"));
    for id in [1, 2] {
        nodes.kill(id);
        fs::rename(nodes.data(id), aside(id)).unwrap();
    }

    for id in [1, 2] {
        nodes.restart(id);
    }
    for id in [1, 2] {
        nodes.running(id).wait_for("If a majority has lost its data, the cluster stays down");
        assert_eq!(nodes.info(id, "raft_term").as_deref(), Some("0"));
    }
    nodes.running(3).wait_for("peer waits with an empty data directory");
    for id in [1, 3] {
        let reply = nodes.client(id).call(&["GET", "before"]).unwrap();
        assert!(reply.starts_with("-CLUSTERDOWN"), "{reply}");
    }

    // With one directory back, the other node can rejoin.
    wipe(&mut nodes, 1);
    fs::rename(aside(1), nodes.data(1)).unwrap();
    nodes.restart(1);
    nodes.running(2).wait_for("this node has rejoined the cluster");
    assert_kept(&mut nodes.client(2), "before");
}

#[test]
fn a_corrupt_directory_stops_its_node_which_rejoins_once_it_is_set_aside() {
    let mut nodes = start();
    set(&nodes, 3, "before");
    nodes.kill(3);

    let marker = fs::read(nodes.data(3).join("CURRENT")).unwrap();
    fs::write(nodes.data(3).join("CURRENT"), "damaged").unwrap();
    let failed = output(&nodes.arguments(3));
    assert!(!failed.status.success());
    assert_contains(&stderr(&failed), "set the whole data directory aside");

    let aside = nodes.folder.path().join("aside");
    fs::rename(nodes.data(3), &aside).unwrap();
    nodes.restart(3);
    nodes.running(3).wait_for("this node has rejoined the cluster");
    assert_kept(&mut nodes.client(3), "before");

    // The old directory must never be used again, even if it is repaired.
    wipe(&mut nodes, 3);
    fs::write(aside.join("CURRENT"), marker).unwrap();
    fs::rename(aside, nodes.data(3)).unwrap();
    let stopped = output(&nodes.arguments(3));
    assert!(!stopped.status.success());
    assert_contains(&stderr(&stopped), "is not the data directory that node");
}

#[test]
fn a_wiped_node_that_was_started_without_the_flag_rejoins_as_its_hint_says() {
    let mut nodes = start();
    set(&nodes, 3, "before");
    wipe(&mut nodes, 3);

    let mut arguments = nodes.arguments(3);
    arguments.retain(|argument| argument != "--rejoin");
    let stopped = output(&arguments);
    assert_contains(&stderr(&stopped), "move this directory aside and start the node with --rejoin");

    fs::rename(nodes.data(3), nodes.folder.path().join("aside")).unwrap();
    nodes.restart(3);
    nodes.running(3).wait_for("this node has rejoined the cluster");
    assert_kept(&mut nodes.client(3), "before");
}

fn restart_with_no_bootstrap(nodes: &mut Nodes, id: u16) {
    nodes.restart_with(id, |arguments| quorate(&[arguments, &["--no-bootstrap"]].concat()));
}

#[test]
fn a_bootstrap_is_logged_and_does_not_happen_again_with_no_bootstrap() {
    let mut nodes = start();
    set(&nodes, 1, "before");
    let leader = nodes.leader();
    nodes.running(leader).wait_for("bootstraps a new, empty cluster");

    let folder = nodes.folder.path().to_owned();
    let aside = |id: u16| folder.join(format!("aside-{id}"));
    for id in nodes.ids() {
        nodes.kill(id);
        fs::rename(nodes.data(id), aside(id)).unwrap();
    }
    for id in nodes.ids() {
        restart_with_no_bootstrap(&mut nodes, id);
    }
    for id in nodes.ids() {
        nodes.running(id).wait_for("because `no_bootstrap` (--no-bootstrap) is set");
        assert_eq!(nodes.info(id, "raft_term").as_deref(), Some("0"));
    }

    for id in [1, 2] {
        wipe(&mut nodes, id);
        fs::rename(aside(id), nodes.data(id)).unwrap();
        restart_with_no_bootstrap(&mut nodes, id);
    }
    nodes.running(3).wait_for("this node has rejoined the cluster");
    assert_kept(&mut nodes.client(3), "before");
}

#[test]
fn a_single_node_with_no_bootstrap_waits_and_says_why() {
    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    let node = Process::start(serve_single(folder.path().join("data"), port, &["--no-bootstrap"]));
    node.wait_for("waits because `no_bootstrap` (--no-bootstrap) is set");

    let reply = Client::open(port).unwrap().call(&["SET", "key", "lost"]).unwrap();
    assert!(reply.starts_with("-CLUSTERDOWN"), "{reply}");
}

#[test]
fn a_single_node_with_rejoin_fails_with_the_reason() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let failed = output_of(serve_single(&data, free_ports(1), &["--rejoin"]));

    assert_contains(&stderr(&failed), "rejoin needs a list of at least three nodes");
    assert!(!failed.status.success());
    assert!(!data.exists());
}
