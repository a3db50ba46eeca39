//! Nodes that have lost a data directory: a store that has rejoined, and Raft nodes in the middle of a rejoin.

use std::{collections::BTreeMap, fs, path::Path, time::Duration};

use quorate_host::Identity;
use quorate_kv::{Node, NodeConfig};
use quorate_machine::{Lab, NodeId};
use quorate_raft::node::{Builder, Command, RaftNode};

use crate::{
    primitives::stored,
    running::{addresses, any_port, copy, path_of, soon},
    store::assert_replies,
};

/// Starts these nodes of a store of three.
async fn start_store(data: &Path, ids: [u64; 2]) -> Vec<Node> {
    let peers = addresses([1, 2, 3]).map(|(id, address)| (NodeId(id), address.parse().unwrap()));
    let mut nodes = Vec::new();
    for id in ids {
        let identity = Identity { cluster: "quorate".into(), node: NodeId(id) };
        let config = NodeConfig::new(identity, data.join(id.to_string()), any_port(), BTreeMap::from(peers));
        nodes.push(Node::start(config.unwrap()).await.unwrap());
    }

    for node in &nodes {
        soon(node.role().wait_for(|view| view.leader.is_some())).await.unwrap();
    }
    nodes
}

/// Only two nodes run at a time, so each write needs node 3, which has rejoined.
#[tokio::test]
async fn a_store_node_that_has_rejoined_keeps_its_keys_and_its_stamp() {
    assert_rejoined_store_continues("18ace622/store").await;
    assert_rejoined_store_continues("117ec2b6/store-rejoined").await;
}

async fn assert_rejoined_store_continues(store: &str) {
    let data = copy(store);
    for (other, count) in [(1, ":44\r\n"), (2, ":45\r\n")] {
        let nodes = start_store(data.path(), [3, other]).await;
        let calls =
            [("GET before", "$4\r\nloss\r\n"), ("GET after", "$6\r\nrejoin\r\n"), ("INCR count", count)];
        assert_replies(&nodes[0], &calls).await;

        for node in nodes {
            soon(node.stop()).await.unwrap();
        }
    }

    let stored = fs::read_to_string(path_of(store).join("3/REJOIN")).unwrap();
    let stamp = stored.lines().find(|line| line.starts_with("own ")).unwrap();
    let current = fs::read_to_string(data.path().join("3/REJOIN")).unwrap();
    assert!(current.lines().any(|line| line == stamp), "{current}");
}

const VOTERS: [NodeId; 5] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4), NodeId(5)];
/// This node has requested its barrier.
const REQUESTING: NodeId = NodeId(4);
/// This node has received its barrier, but no entries.
const ADMITTED: NodeId = NodeId(5);

/// The nodes start without `Builder::rejoin`, so only their WALs say that they rejoin.
fn start_raft(lab: &mut Lab<RaftNode>, ids: &[NodeId]) {
    for &id in ids {
        lab.start(id, Builder::new(id, VOTERS.map(|id| (id, ""))).unwrap()).unwrap();
    }
    lab.run(Duration::from_secs(10));
}

#[test]
fn raft_nodes_in_the_middle_of_a_rejoin_complete_it() {
    assert_rejoin_completes("18ace622/raft");
    assert_rejoin_completes("117ec2b6/raft-rejoining");
}

fn assert_rejoin_completes(data: &str) {
    let mut lab = stored::<RaftNode>(data, &VOTERS);

    // These three would be a majority, but a node without a barrier does not vote.
    start_raft(&mut lab, &[VOTERS[0], REQUESTING, ADMITTED]);
    for id in [REQUESTING, ADMITTED] {
        assert!(lab.node(id).unwrap().is_rejoining(), "{id}");
        assert_eq!(lab.node(id).unwrap().leader(), None, "{id}");
    }

    // The node with a barrier votes, so one more node makes a majority.
    start_raft(&mut lab, &[VOTERS[1]]);
    lab.crash(VOTERS[0]);
    lab.run(Duration::from_secs(10));
    lab.submit(REQUESTING, Command::Propose("today".into()));
    lab.run(Duration::from_secs(1));

    for id in [REQUESTING, ADMITTED] {
        let node = lab.node(id).unwrap();
        assert!(!node.is_rejoining(), "{id}");
        let lines: Vec<_> = node.entries().filter_map(|(_, entry)| entry.payload.data().cloned()).collect();
        assert_eq!(lines, ["first", "second", "today"], "{id}");
    }
}
