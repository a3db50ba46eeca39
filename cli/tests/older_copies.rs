//! Nodes whose data directories are restored from older copies, such as volume snapshots.

use std::{fs, path::PathBuf};

use crate::common::{Nodes, assert_contains, content, eventually, output, stderr};

fn copy_path(nodes: &Nodes, id: u16) -> PathBuf {
    nodes.cluster.directory().join(format!("copy-{id}"))
}

/// Kills a node, and copies its directory.
fn copy(nodes: &mut Nodes, id: u16) {
    nodes.kill(id);
    let to = copy_path(nodes, id);
    fs::create_dir(&to).unwrap();
    for (path, bytes) in content(&nodes.data(id)) {
        fs::write(to.join(path.file_name().unwrap()), bytes).unwrap();
    }
}

/// Kills a node, and replaces its directory by the copy.
fn restore(nodes: &mut Nodes, id: u16) {
    nodes.wipe(id);
    fs::rename(copy_path(nodes, id), nodes.data(id)).unwrap();
}

fn set(nodes: &Nodes, id: u16, value: &str) {
    eventually("a write", || nodes.client(id).call(&["SET", "key", value]).filter(|reply| reply == "OK"));
}

fn term(nodes: &Nodes, id: u16) -> u64 {
    nodes.info(id, "raft_term").unwrap().parse().unwrap()
}

#[test]
fn the_node_with_the_newest_copy_exits_and_its_writes_can_be_rescued() {
    let mut nodes = Nodes::start(3);
    set(&nodes, 3, "before");
    for id in [1, 2] {
        copy(&mut nodes, id);
    }
    for id in [1, 2] {
        nodes.restart(id);
    }
    for _ in 0..10 {
        set(&nodes, 3, "only on node 3");
    }
    let newest_term = term(&nodes, 3);

    // With its marks, node 3 would stop the copies before there is a conflict.
    nodes.kill(3);
    fs::remove_file(nodes.data(3).join("MARKS")).unwrap();
    for id in [1, 2] {
        restore(&mut nodes, id);
    }
    for id in [1, 2] {
        nodes.restart(id);
    }

    // Node 3 would depose a leader of a lower term, and the other two would stop instead.
    eventually("a later term", || {
        let leader = nodes.leader();
        nodes.client(leader).call(&["QUORATE", "TRANSFER"]);
        (term(&nodes, leader) > newest_term + 3).then_some(())
    });
    set(&nodes, 1, "after");

    let stopped = output(&nodes.arguments(3));
    assert!(!stopped.status.success());
    assert_contains(&stderr(&stopped), "committed entries conflict with its leader's log");
    assert_contains(&stderr(&stopped), "Keep this node's data directory");
    assert_contains(&stderr(&stopped), "quorate rescue");
    set(&nodes, 2, "later");

    // A supervisor restarts the node.
    let before = content(&nodes.data(3));
    let restarted = output(&nodes.arguments(3));
    assert!(!restarted.status.success());
    assert_contains(&stderr(&restarted), "does not start again");
    assert_contains(&stderr(&restarted), "quorate rescue");
    assert!(content(&nodes.data(3)) == before, "the directory has changed");

    let dump = nodes.cluster.directory().join("dump");
    let rescued = output(&["rescue", nodes.data(3).to_str().unwrap(), dump.to_str().unwrap()]);
    assert!(rescued.status.success(), "{}", stderr(&rescued));
    assert!(String::from_utf8_lossy(&fs::read(dump).unwrap()).contains("only on node 3"));
}

#[test]
fn a_node_from_an_older_copy_stops_until_its_disk_is_replaced() {
    let mut nodes = Nodes::start(3);
    copy(&mut nodes, 3);
    nodes.restart(3);
    set(&nodes, 3, "first");
    nodes.kill(3);

    // Without node 2, a write shows that node 1 has accepted this start.
    nodes.kill(2);
    nodes.restart(3);
    set(&nodes, 3, "second");

    restore(&mut nodes, 3);
    for _ in 0..2 {
        let stopped = output(&nodes.arguments(3));
        assert!(!stopped.status.success());
        assert_contains(&stderr(&stopped), "is an old copy of this node's data directory");
        assert_contains(&stderr(&stopped), "quorate member replace-disk");
    }

    nodes.wipe(3);
    nodes.restart(2);
    nodes.restart(3);
    nodes.replace_disk(3);
    eventually("a read", || nodes.client(3).call(&["GET", "key"]).filter(|value| value == "second"));
}
