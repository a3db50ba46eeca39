//! A list on three leaderless replicas, written by `examples/list.rs`.

use std::path::Path;

use bytes::Bytes;
use quorate_replication::{
    Seen,
    store::{Command, Config, Copies, Event, Store},
};

use crate::running::{Node, copy, start, stop};

const KEY: Bytes = Bytes::from_static(b"list");

fn nodes(data: &Path) -> Vec<Node<Store>> {
    start(data, "list", 3, |node| Config::new(node, [1, 2, 3].map(quorate_machine::NodeId)))
}

/// Reads the list from the disk of one node alone.
async fn items(node: &mut Node<Store>) -> Vec<Bytes> {
    let read = Command::Get { key: KEY, copies: Copies::One, seen: Seen::default() };
    let Event::Got { values, .. } = node.call(read).await else { panic!("the list cannot be read") };
    let mut items = values.to_vec();
    items.sort();
    items
}

#[tokio::test]
async fn every_node_has_all_items_and_takes_more() {
    assert_list_continues("d58f5e6/list").await;
    assert_list_continues("117ec2b6/list").await;
}

async fn assert_list_continues(stored: &str) {
    let data = copy(stored);
    let mut running = nodes(data.path());
    for node in &mut running {
        assert_eq!(items(node).await, ["bread", "milk", "salt"]);
    }

    let add =
        Command::Put { key: KEY, value: Some("tea".into()), copies: Copies::All, seen: Seen::default() };
    assert!(matches!(running[1].call(add).await, Event::Stored { .. }));

    stop(running).await;

    let mut running = nodes(data.path());
    for node in &mut running {
        assert_eq!(items(node).await, ["bread", "milk", "salt", "tea"]);
    }
    stop(running).await;
}
