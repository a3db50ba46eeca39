//! The record of the initial voters in imported Paxos logs without a snapshot. `2226cb42/write_paxos.rs` wrote them,
//! and `040d5696/write_paxos.rs` has continued one.

use std::time::Duration;

use bytes::Bytes;
use quorate_machine::{Lab, NodeId};
use quorate_paxos::{
    Voters,
    log::{Command, Config, Event, Index, Log},
};

use crate::primitives::from_checkpoints;

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
/// The record ends at the log's base in the first, and at index 0 in the second.
const FILES: [&str; 2] = ["2226cb42/paxos.records", "117ec2b6/paxos.records"];

/// Starts these nodes with themselves as the voters, and proposes a line. Returns the lines that node 1 delivers.
fn start_and_propose(lab: &mut Lab<Log>, nodes: &[NodeId], line: &'static str) -> Vec<Bytes> {
    let voters = Voters::majority(nodes.iter().copied()).unwrap();
    for &id in nodes {
        let mut config = Config::new(id, voters.clone());
        config.applied = Index(5);
        lab.start(id, config).unwrap();
    }

    lab.run(Duration::from_secs(5));
    lab.submit(NODES[0], Command::Propose(line.into()));
    lab.run(Duration::from_secs(1));

    let mut lines = Vec::new();
    for (node, event) in lab.take_events() {
        if let (NodeId(1), Event::Committed { entries, .. }) = (node, event) {
            lines.extend(entries.iter().filter_map(|entry| entry.payload.data().cloned()));
        }
    }
    lines
}

#[test]
fn an_imported_log_keeps_its_entries() {
    for file in FILES {
        let mut lab = from_checkpoints::<Log>(file);
        let mut expected = vec!["imported", "first"];
        for line in ["today", "after a restart"] {
            expected.push(line);
            assert_eq!(start_and_propose(&mut lab, &NODES, line), expected, "{file}");
        }
    }
}

#[test]
fn a_voter_does_not_commit_alone_after_its_list_was_edited() {
    for file in FILES {
        let lines = start_and_propose(&mut from_checkpoints::<Log>(file), &NODES[..1], "alone");
        assert!(!lines.contains(&"alone".into()), "{file}");
    }
}

/// The snapshots end at an entry of a stored voter, so only the incarnation shows the doubt.
#[test]
fn a_doubt_about_the_initial_voters_and_their_confirmation_are_kept() {
    let mut lab = from_checkpoints::<Log>("040d5696/paxos.records");
    let all = Voters::majority(NODES).unwrap();
    for id in NODES {
        lab.start(id, Config::new(id, Voters::majority([id]).unwrap())).unwrap();
    }
    assert_eq!(*lab.node(NODES[0]).unwrap().voters(), Voters::joint(NODES, [NODES[0]]).unwrap());
    assert_eq!(*lab.node(NODES[1]).unwrap().voters(), all);

    assert_eq!(start_and_propose(&mut lab, &NODES, "today"), ["imported", "first", "second", "today"]);
    assert_eq!(*lab.node(NODES[0]).unwrap().voters(), all);
}
