//! A command that takes several election timeouts to cross a link.

use std::time::Duration;

use quorate_kv::{
    Operation,
    core::{Command, Event},
};
use quorate_machine::NodeId;
use quorate_raft::Message;
use quorate_sim::harness::NarrowLinks;

use crate::lab::started_lab;

#[test]
fn a_large_command_causes_no_election() {
    let mut lab = started_lab(3, |_| {});
    let mut links = NarrowLinks::new(1_000_000, Message::bytes_bound);

    let operations = vec![Operation::Increment { key: vec![0; 900_000].into(), by: 1 }];
    lab.submit(NodeId(1), Command::Write { at_ms: 1_000_000, operations });
    links.run(&mut lab, Duration::from_secs(3));

    let events = lab.take_events();
    assert!(matches!(events[..], [(_, Event::Answered { .. })]), "{events:?}");
}
