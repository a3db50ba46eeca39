//! Nodes that lose their data directories, or start with the wrong ones.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "clients of their own threads, against real processes"
)]

mod elections;
mod export;
mod load;
mod random;
mod replies;
mod stale_reads;

use std::{fs, path::PathBuf};

use quorate_sim::depth::is_full;

use self::load::check_under_load;
use crate::{
    common::{
        Client, METRICS_PORT_OFFSET, Nodes, Process, assert_contains, eventually, http_get, output,
        output_of, quorate, stderr, stdout, success,
    },
    exit_code::FAILURE,
};

fn start() -> Nodes {
    Nodes::start_with(
        3,
        &["--outcome-timeout=1s", "--snapshot-log-bytes-min=4K", "--checkpoint-bytes-min=16K"],
    )
}

/// Kills a node, and moves its directory away, as if its disk were not mounted. Returns where the directory is.
fn set_aside(nodes: &mut Nodes, id: u16) -> PathBuf {
    nodes.kill(id);
    let aside = tempfile::tempdir_in(nodes.cluster.directory()).unwrap().keep().join("data");
    fs::rename(nodes.data(id), &aside).unwrap();
    aside
}

/// Starts a node with a directory that was set aside, and deletes its current one.
fn restart_with_directory(nodes: &mut Nodes, id: u16, aside: PathBuf) {
    nodes.wipe(id);
    fs::rename(aside, nodes.data(id)).unwrap();
    nodes.restart(id);
}

fn assert_down(nodes: &Nodes, id: u16, reason: &str) {
    eventually(reason, || {
        let reply = nodes.client(id).call(&["GET", "before"]).unwrap();
        assert!(reply.starts_with("-CLUSTERDOWN"), "{reply}");
        reply.contains(reason).then_some(())
    });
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
            nodes.wipe(id);
            load.wait_for_more_writes();

            nodes.restart(id);
            nodes.replace_disk(id);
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
fn a_replacement_can_be_repeated_at_each_step() {
    let mut nodes = start();
    // A node that announces its address changes the membership too.
    let assert_changes_nothing = |nodes: &Nodes| {
        eventually("no change", || {
            stderr(&nodes.replace_disk(3)).contains("nothing was changed").then_some(())
        });
    };
    set(&nodes, 3, "before");
    assert_changes_nothing(&nodes);

    // The command is interrupted after the removal, and then while it waits for the node.
    nodes.wipe(3);
    nodes.leader();
    eventually("a removal", || output_of(nodes.member("remove 3")).status.success().then_some(()));
    Process::start(nodes.member(&nodes.replace_disk_words(3))).wait_for("node 3 does not respond");

    nodes.restart(3);
    nodes.replace_disk(3);
    assert_kept(&mut nodes.client(3), "before");
    assert_changes_nothing(&nodes);
}

#[test]
fn a_rolling_restart_with_a_wrong_path_stops_at_the_first_node_until_the_path_is_corrected() {
    let mut nodes = start();
    set(&nodes, 1, "before");
    let may_stop =
        |nodes: &Nodes, id: u16| output_of(nodes.member(&format!("ok-to-stop {id}"))).status.success();
    let metrics = nodes.client_port(1) + METRICS_PORT_OFFSET;
    let restart = |nodes: &mut Nodes, data: &str| {
        let right = nodes.data(1);
        let used = nodes.cluster.directory().join(data);
        nodes.running(1).stop();
        nodes.restart_with(1, |arguments| {
            let path = |word: &&'_ str| if right == **word { used.clone() } else { PathBuf::from(word) };
            let mut command = quorate(&arguments.iter().map(path).collect::<Vec<_>>());
            command.arg(format!("--metrics={metrics}"));
            command
        });
    };

    eventually("a quorum without node 1", || may_stop(&nodes, 1).then_some(()));
    restart(&mut nodes, "wrong");
    nodes
        .running(1)
        .wait_for("correct --data, or, if that directory is lost, run `quorate member replace-disk 1");
    let page = http_get(metrics, "/ready");
    assert!(page.starts_with("HTTP/1.1 503 "), "{page}");
    assert_contains(&page, "correct --data");
    assert_contains(&http_get(metrics, "/metrics"), "\nquorate_waits_for_operator 1\n");

    let advice = format!("run `quorate member {}`", nodes.replace_disk_words(1));
    eventually("the advice in the list", || {
        let list = output_of(nodes.member("list"));
        (stdout(&list).contains("has another data directory") && stderr(&list).contains(&advice))
            .then_some(())
    });
    assert!(!may_stop(&nodes, 2));
    assert!(!may_stop(&nodes, 3));
    set(&nodes, 2, "meanwhile");

    restart(&mut nodes, "1");
    eventually("readiness", || http_get(metrics, "/ready").starts_with("HTTP/1.1 200 ").then_some(()));
    eventually("a quorum without node 2", || may_stop(&nodes, 2).then_some(()));
    nodes.kill(2);
    for key in ["before", "meanwhile"] {
        assert_kept(&mut nodes.client(1), key);
    }
}

#[test]
fn with_two_of_three_directories_lost_the_cluster_stays_down_and_says_why() {
    const REASON: &str = "too many members run without their data directories";
    let mut nodes = start();
    set(&nodes, 3, "before");
    make_leader(&mut nodes, 3);

    let first = set_aside(&mut nodes, 1);
    nodes.wipe(2);
    for id in [1, 2] {
        nodes.restart(id);
    }
    for id in nodes.ids() {
        nodes.running(id).wait_for(REASON);
        assert_down(&nodes, id, "quorate rescue");
    }
    assert_contains(&stderr(&output_of(nodes.member("list"))), REASON);
    let rejected = output_of(nodes.member(&format!("{} --timeout 1s", nodes.replace_disk_words(2))));
    assert_eq!(rejected.status.code(), Some(FAILURE));
    assert_contains(&stderr(&rejected), REASON);

    // With one directory back, the other one can be replaced.
    restart_with_directory(&mut nodes, 1, first);
    nodes.replace_disk(2);
    assert_kept(&mut nodes.client(2), "before");
}

#[test]
fn a_corrupt_directory_stops_its_node_and_is_kept_out_after_its_replacement() {
    let mut nodes = start();
    set(&nodes, 3, "before");
    nodes.kill(3);

    let marker = fs::read(nodes.data(3).join("CURRENT")).unwrap();
    fs::write(nodes.data(3).join("CURRENT"), "damaged").unwrap();
    let failed = output(&nodes.arguments(3));
    assert!(!failed.status.success());
    assert_contains(&stderr(&failed), "set the whole data directory aside");
    assert_contains(&stderr(&failed), "quorate member replace-disk");

    let corrupt = set_aside(&mut nodes, 3);
    nodes.restart(3);
    nodes.replace_disk(3);
    assert_kept(&mut nodes.client(3), "before");

    // The old directory does not count, even if it is repaired, and it does not invalidate the new one.
    let new = set_aside(&mut nodes, 3);
    fs::write(corrupt.join("CURRENT"), marker).unwrap();
    fs::rename(corrupt, nodes.data(3)).unwrap();
    nodes.restart(3);
    nodes.running(3).wait_for("the cluster knows this node with another data directory");
    assert_down(&nodes, 3, "the cluster knows this node with another data directory");

    restart_with_directory(&mut nodes, 3, new);
    assert_kept(&mut nodes.client(3), "before");
}

#[test]
fn nodes_that_all_have_empty_directories_start_no_second_cluster() {
    let mut nodes = start();
    set(&nodes, 1, "before");

    let directories: Vec<_> = nodes.ids().map(|id| set_aside(&mut nodes, id)).collect();
    for id in nodes.ids() {
        nodes.restart(id);
    }
    for id in nodes.ids() {
        nodes.running(id).wait_for("has found no cluster");
    }
    assert_down(&nodes, 1, "check --data");

    for (id, directory) in nodes.ids().zip(directories) {
        restart_with_directory(&mut nodes, id, directory);
    }
    assert_kept(&mut nodes.client(3), "before");
}

#[test]
fn a_survivor_that_is_started_by_mistake_takes_no_part_in_the_cluster_of_its_rescued_data() {
    let mut nodes = start();
    set(&nodes, 3, "before");
    let survivor = set_aside(&mut nodes, 3);
    for id in [1, 2] {
        nodes.wipe(id);
    }

    let dump = nodes.cluster.directory().join("dump");
    let dump = dump.to_str().unwrap();
    success("rescue", &[survivor.to_str().unwrap(), dump]);
    for id in nodes.ids() {
        nodes.start_from(id, dump);
    }
    nodes.leader();

    restart_with_directory(&mut nodes, 3, survivor);
    nodes.running(3).wait_for("this node has no leader, and these peers belong to another cluster");
    set(&nodes, 1, "after");
    assert_kept(&mut nodes.client(2), "before");
    assert_down(&nodes, 3, "no leader");
}
