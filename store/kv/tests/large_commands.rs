//! A command that takes several election timeouts to cross a link.

use std::time::Duration;

use quorate_kv::{
    Operation,
    core::{Command, Config, Core, Event},
};
use quorate_machine::{Lab, NodeId};
use quorate_quorum::Voters;
use quorate_raft::Message;
use quorate_sim::harness::NarrowLinks;

#[test]
fn a_large_command_causes_no_election() {
    let ids = [1, 2, 3].map(NodeId);
    let mut lab: Lab<Core> = Lab::new();
    for id in ids {
        let raft = quorate_raft::Config::new(id, Voters::majority(ids).unwrap());
        lab.start(id, Config::new(raft)).unwrap();
    }
    lab.submit(ids[0], Command::NewCluster);

    let mut links = NarrowLinks::new(1_000_000, Message::bytes_bound);
    links.run(&mut lab, Duration::from_secs(3));
    lab.take_events();

    let operations = vec![Operation::Increment { key: vec![0; 900_000].into(), by: 1 }];
    lab.submit(ids[0], Command::Write { at_ms: 1_000_000, operations });
    links.run(&mut lab, Duration::from_secs(3));

    let events = lab.take_events();
    assert!(matches!(events[..], [(_, Event::Answered { .. })]), "{events:?}");
}
