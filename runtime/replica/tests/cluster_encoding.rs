//! Which encoding a node writes.

use std::time::Duration;

use quorate_machine::{Durable as _, NodeId, Seed, Time};
use quorate_quorum::Voters;
use quorate_raft::{Image, Index, LogId, RaftNode, Term};
use quorate_replica::{
    Change, Command, Config, Encoding, Event, Failure, RaftConfig, SnapshotReader, SnapshotWriter,
    StateMachine, Unreadable,
    checks::{encoding_of_snapshot, first_records, write_state_as},
    detached::Detached,
};
use serde::{Deserialize, Serialize};

use crate::lab::{
    EntryKind, Lab, ReadNumber, TextLab, Texts, config, kind_of, started_lab, started_lab_storing,
};

const SECOND: Duration = Duration::from_secs(1);

fn kinds_on(disk: &Image) -> Vec<EntryKind> {
    disk.entries.iter().filter_map(kind_of).collect()
}

fn config_of(id: u64, voters: &[u64]) -> Config {
    Config::new(RaftConfig::new(NodeId(id), Voters::majority(voters.iter().copied().map(NodeId)).unwrap()))
}

#[test]
pub(crate) fn a_cluster_with_the_id_zero_keeps_its_bytes_even_without_a_command() {
    let ids = [1, 2, 3].map(NodeId);
    let mut lab: TextLab = started_lab_storing(Encoding::Positions, 1, &ids, |id| {
        (config_of(id.0, &[1, 2, 3]), Texts::default())
    });
    lab.crash(NodeId(3)); // so it is not upgraded
    lab.run(SECOND * 2);
    lab.submit(NodeId(1), Command::Compact);
    lab.run(SECOND);
    let snapshot = lab.disk(NodeId(1)).unwrap().snapshot.clone().unwrap();
    assert_eq!(snapshot.parts().concat(), [1, 0, 0, 0, 0, 0, 0, 0, 0]);

    lab.submit(NodeId(1), Command::Write("ann".into()));
    lab.run(SECOND);
    let entry = lab.disk(NodeId(1)).unwrap().entries.back().unwrap().payload.data().unwrap();
    let (_, _, command): (u64, u64, String) = postcard::from_bytes(entry).unwrap();
    assert_eq!(command, "ann");
}

#[test]
fn a_new_cluster_keeps_names_after_a_compaction_and_a_restart() {
    let mut node = Lab::start(config(), Texts::default());
    node.write("ann".into());
    node.submit(Command::Compact);

    let mut node = node.restart(config(), Texts::default());
    assert_eq!(node.write("ben".into()), 2);
    assert_eq!(encoding_of_snapshot(node.disk().snapshot.as_ref().unwrap().parts()), Encoding::Names);
    assert_eq!(kinds_on(node.disk()).last(), Some(&EntryKind::Names));
}

/// The log of a restored cluster, after a node has written while it joined.
fn after_a_joining_node_has_written(members: &[u64], encoding: Encoding) -> Vec<EntryKind> {
    let mut lab = TextLab::new();
    let parts = write_state_as(encoding, &mut Texts::default(), 100).unwrap();
    for &id in members {
        let config = config_of(id, members);
        let last = LogId { term: Term(1), index: Index(1) };
        let mut disk = Image::default();
        for record in first_records(&config.raft, last, parts.clone(), 7, &Seed::from_parts(id, 1)) {
            RaftNode::absorb(&mut disk, record).unwrap();
        }
        lab.replace_disk(NodeId(id), disk);
        lab.start(NodeId(id), (config, Texts::default())).unwrap();
    }
    lab.submit(NodeId(1), Command::NewCluster);
    write_while_joining(&mut lab, members)
}

/// Returns the log of node 1.
fn write_while_joining(lab: &mut TextLab, members: &[u64]) -> Vec<EntryKind> {
    lab.run(SECOND);

    lab.start(NodeId(9), (config_of(9, members), Texts::default())).unwrap();
    lab.submit(NodeId(9), Command::Write("ann".into()));
    lab.submit(NodeId(1), Command::Change(Change { add: vec![(NodeId(9), "".into())], remove: Vec::new() }));
    lab.run(SECOND * 3);
    kinds_on(lab.disk(NodeId(1)).unwrap())
}

#[test]
pub(crate) fn a_joining_node_writes_the_first_command_of_a_new_cluster_with_names() {
    let mut lab: TextLab = started_lab(0, &[NodeId(1)], |id| (config_of(id.0, &[1]), Texts::default()));
    assert_eq!(write_while_joining(&mut lab, &[1]), [EntryKind::NamesAndInitialState]);
}

/// A restored cluster has an id, whatever its encoding.
#[test]
fn a_joining_node_waits_for_the_encoding_of_its_cluster() {
    assert_eq!(after_a_joining_node_has_written(&[1], Encoding::Positions), [EntryKind::Migrated]);
    assert_eq!(after_a_joining_node_has_written(&[1, 2], Encoding::Names), [EntryKind::Names]);
}

#[test]
pub(crate) fn writes_that_wait_for_the_encoding_are_limited_and_have_no_effect() {
    let mut lab: TextLab = started_lab(0, &[1, 2, 3].map(NodeId), |id| {
        let mut config = config_of(id.0, &[1, 2, 3]);
        config.raft.proposal_bytes_max = 1_000;
        config.raft.log_bytes_max = 10_000;
        config.snapshot_log_bytes_min = 1_000;
        (config, Texts::default())
    });
    lab.crash(NodeId(2));
    lab.crash(NodeId(3));

    let failures_within = |lab: &mut TextLab, time| {
        lab.run(time);
        let failure =
            |(_, event)| if let Event::Failed { failure, .. } = event { Some(failure) } else { None };
        lab.take_events().into_iter().filter_map(failure).collect::<Vec<_>>()
    };
    for _ in 0..15 {
        lab.submit(NodeId(1), Command::Write("x".repeat(900)));
    }
    assert_eq!(failures_within(&mut lab, SECOND), [Failure::Busy; 4]);
    assert_eq!(failures_within(&mut lab, SECOND * 3), [Failure::NoLeader; 11]);
}

/// Only names can store this.
#[derive(Serialize, Deserialize)]
#[serde(tag = "type")]
enum Note {
    Text { text: String },
}

#[derive(Default)]
struct Notes<const HAS_POSITIONS: bool>(Vec<Note>);

type WithNames = Notes<false>;
type ByPosition = Notes<true>;

impl<const HAS_POSITIONS: bool> StateMachine for Notes<HAS_POSITIONS> {
    type Command = String;
    type Reply = usize;
    const ENCODING: Encoding = if HAS_POSITIONS { Encoding::Positions } else { Encoding::Names };

    fn apply(&mut self, text: String) -> usize {
        if !text.is_empty() {
            self.0.push(Note::Text { text });
        }
        self.0.len()
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

fn starts_with_positions(disk: &Image) -> bool {
    type Node = Detached<WithNames, ReadNumber<WithNames>>;
    let node = Node::recover(config(), disk.clone(), Seed::from_parts(1, 9), Time::ZERO).unwrap();
    node.started_with_positions()
}

/// With positions, the node would stop at each snapshot, whichever program it runs.
#[test]
fn a_node_returns_to_names_after_commands_by_position_and_reports_those() {
    for (has_snapshot, commands) in [(true, 1), (true, 2), (false, 2)] {
        let mut node = Lab::start(config(), WithNames::default());
        node.write("ann".into());
        if has_snapshot {
            node.submit(Command::Compact);
        }
        assert!(!starts_with_positions(node.disk()));

        let mut node = node.restart(config(), ByPosition::default());
        for _ in 0..commands {
            node.write("ben".into());
        }
        assert!(starts_with_positions(node.disk()));

        let mut node = node.restart(config(), WithNames::default());
        assert_eq!(node.write("cleo".into()), commands + 2);
        node.submit(Command::Compact);

        let disk = node.disk();
        let snapshot = disk.snapshot.as_ref().unwrap();
        assert_eq!(snapshot.last.index, disk.last());
        assert_eq!(encoding_of_snapshot(snapshot.parts()), Encoding::Names);
    }
}
