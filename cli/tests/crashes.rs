//! Kills and restarts nodes. No acknowledged write may be lost.

#![allow(clippy::disallowed_methods, reason = "clients of their own threads, against real processes")]

use quorate_sim::depth::is_full;

use crate::common::{Client, Nodes, eventually};

/// Retries a command until a node has executed it. This is safe here, because the writes are idempotent.
fn set(nodes: &Nodes, id: u16, key: &str, value: &str) {
    eventually(&format!("SET {key} through node {id}"), || {
        (Client::open(nodes.client_port(id))?.call(&["SET", key, value])? == "OK").then_some(())
    });
}

#[test]
fn a_write_is_readable_on_all_nodes() {
    let nodes = Nodes::start(3);
    for id in nodes.ids() {
        let key = format!("from{id}");
        assert_eq!(nodes.client(id).call(&["SET", &key, "value"]).as_deref(), Some("OK"));

        for other in nodes.ids() {
            assert_eq!(
                nodes.client(other).call(&["GET", &key]).as_deref(),
                Some("value"),
                "{key} at {other}"
            );
        }
    }

    assert_eq!(nodes.client(1).call(&["GET", "nothing"]).as_deref(), Some("(nil)"));
}

#[test]
fn writes_continue_after_the_leader_is_killed_and_it_returns() {
    let mut nodes = Nodes::start(3);
    set(&nodes, 1, "before", "1");
    let leader = nodes.leader();
    nodes.kill(leader);

    let survivor = nodes.ids().find(|id| *id != leader).unwrap();
    set(&nodes, survivor, "meanwhile", "2");
    assert_ne!(nodes.leader(), leader);

    nodes.restart(leader);
    assert_eq!(nodes.client(leader).call(&["GET", "before"]).as_deref(), Some("1"));
    assert_eq!(nodes.client(leader).call(&["GET", "meanwhile"]).as_deref(), Some("2"));

    // Once another node is killed, every majority needs the restarted node.
    let other = nodes.ids().find(|id| *id != leader && *id != survivor).unwrap();
    nodes.kill(other);
    set(&nodes, leader, "after", "3");
    assert_eq!(nodes.client(survivor).call(&["GET", "after"]).as_deref(), Some("3"));
}

#[test]
fn killing_all_nodes_loses_no_acknowledged_write() {
    let mut nodes = Nodes::start(3);
    let writers: Vec<_> = nodes
        .ids()
        .map(|id| {
            let mut client = nodes.client(id);
            std::thread::spawn(move || {
                let mut acknowledged = 0_u32;
                // Continue until the connection breaks, because the node is killed.
                while let Some(reply) = client.call(&["SET", &format!("w{id}:{acknowledged}"), "kept"]) {
                    assert_eq!(reply, "OK");
                    acknowledged += 1;
                }
                acknowledged
            })
        })
        .collect();

    let keys_min = if is_full() { 600 } else { 90 };
    eventually("enough writes", || {
        let keys: u32 = nodes.client(1).call(&["DBSIZE"])?.parse().ok()?;
        (keys >= keys_min).then_some(())
    });
    for id in nodes.ids() {
        nodes.kill(id);
    }

    let acknowledged: Vec<u32> = writers.into_iter().map(|writer| writer.join().unwrap()).collect();

    for id in nodes.ids() {
        nodes.restart(id);
    }

    nodes.leader();
    let mut client = nodes.client(2);
    for (id, count) in nodes.ids().zip(&acknowledged) {
        assert!(*count > 0, "writer {id} wrote nothing");
        for index in 0..*count {
            let key = format!("w{id}:{index}");
            assert_eq!(
                client.call(&["GET", &key]).as_deref(),
                Some("kept"),
                "{key} of {acknowledged:?} is lost"
            );
        }
    }
}

#[test]
fn without_a_majority_nothing_is_acknowledged() {
    let mut nodes = Nodes::start(3);
    set(&nodes, 3, "before", "1");
    let leader = nodes.leader();
    let survivor = nodes.ids().find(|id| *id != leader).unwrap();
    for id in nodes.ids().filter(|id| *id != survivor) {
        nodes.kill(id);
    }

    let reply = nodes.client(survivor).call(&["SET", "lonely", "1"]).unwrap();
    // The node may have forwarded the command to a leader whose loss it has not noticed yet.
    assert!(reply.starts_with("-CLUSTERDOWN") || reply.starts_with("-UNKNOWN"), "{reply}");
}
