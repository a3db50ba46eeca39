//! Nodes that have lost a data directory: a store that has rejoined.

use std::{collections::BTreeMap, fs, path::Path};

use quorate_host::Identity;
use quorate_kv::{Node, NodeConfig};
use quorate_machine::NodeId;

use crate::{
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
