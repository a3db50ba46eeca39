//! Paxos registers, written by `examples/setting.rs`.

use std::path::Path;

use bytes::Bytes;
use quorate_machine::{NodeId, Tag};
use quorate_paxos::registers::{Command, Config, Event, Registers};
use quorate_quorum::Voters;

use crate::running::{Node, copy, start, stop};

const KEY: Bytes = Bytes::from_static(b"setting");

fn nodes(data: &Path) -> Vec<Node<Registers>> {
    let voters = Voters::majority([1, 2, 3].map(NodeId)).unwrap();
    start(data, "setting", 3, |node| Config::new(node, voters.clone()))
}

fn holds(version: u64, value: &'static str) -> Event {
    Event::Value { tag: Tag(1), version, value: Some(value.into()) }
}

#[tokio::test]
async fn a_setting_keeps_its_version_and_can_be_changed() {
    assert_setting_continues("d58f5e6/setting").await;
    assert_setting_continues("117ec2b6/setting").await;
}

async fn assert_setting_continues(stored: &str) {
    let data = copy(stored);
    let mut running = nodes(data.path());
    for node in &mut running {
        assert_eq!(node.call(Command::Read { key: KEY }).await, holds(3, "green"));
    }

    let swap = Command::Swap { key: KEY, version: 3, value: Some("blue".into()) };
    assert_eq!(running[0].call(swap).await, holds(4, "blue"));

    stop(running).await;

    let mut running = nodes(data.path());
    for node in &mut running {
        assert_eq!(node.call(Command::Read { key: KEY }).await, holds(4, "blue"));
    }
    stop(running).await;
}
