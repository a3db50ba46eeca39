//! Which encoding a node writes.

use std::time::Duration;

use quorate_machine::{Durable as _, NodeId, Seed};
use quorate_quorum::Voters;
use quorate_raft::{Image, Index, LogId, RaftNode, Term};
use quorate_replica::{
    Change, Command, Config, Encoding, Event, Failure, RaftConfig, SnapshotReader, SnapshotWriter,
    StateMachine, Unreadable,
    checks::{encoding_of_snapshot, first_records, write_state_as},
};

use crate::lab::{EntryKind, Lab, TextLab, Texts, config, founded, kind_of};

const SECOND: Duration = Duration::from_secs(1);

fn kinds_on(disk: &Image) -> Vec<EntryKind> {
    disk.entries.iter().filter_map(kind_of).collect()
}

fn config_of(id: u64, voters: &[u64]) -> Config {
    Config::new(RaftConfig::new(NodeId(id), Voters::majority(voters.iter().copied().map(NodeId)).unwrap()))
}

#[test]
pub(crate) fn a_cluster_of_the_last_release_keeps_its_bytes_even_without_a_command() {
    let mut node = Lab::start_by_position(config(), Texts::default());
    node.replay().unwrap();
    node.submit(Command::Compact);
    let snapshot = node.disk().snapshot.clone().unwrap();
    assert_eq!(snapshot.parts().concat(), [1, 0, 0, 0, 0, 0, 0, 0, 0]);

    node.write("ann".into());
    let entry = node.disk().entries.back().unwrap().payload.data().unwrap();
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
        for record in first_records(&config.raft, last, parts.clone(), &Seed::from_parts(id, 1)) {
            RaftNode::absorb(&mut disk, record).unwrap();
        }
        lab.replace_disk(NodeId(id), disk);
        lab.start(NodeId(id), (config, Texts::default())).unwrap();
    }
    lab.run(SECOND);

    lab.start(NodeId(9), (config_of(9, members), Texts::default())).unwrap();
    lab.submit(NodeId(9), Command::Write("ann".into()));
    lab.submit(NodeId(1), Command::Change(Change { add: vec![(NodeId(9), "".into())], remove: Vec::new() }));
    lab.run(SECOND * 3);
    kinds_on(lab.disk(NodeId(1)).unwrap())
}

/// A restored cluster has an id only if it began with one member, whatever its encoding.
#[test]
pub(crate) fn a_joining_node_waits_for_the_encoding_of_its_cluster() {
    assert_eq!(after_a_joining_node_has_written(&[1], Encoding::Positions), [EntryKind::Positions]);
    assert_eq!(after_a_joining_node_has_written(&[1, 2], Encoding::Names), [EntryKind::Names]);
}

#[test]
pub(crate) fn writes_that_wait_for_the_encoding_are_limited_and_have_no_effect() {
    let mut config = config_of(1, &[1, 2, 3]);
    config.raft.proposal_bytes_max = 1_000;
    config.raft.log_bytes_max = 10_000;
    config.snapshot_log_bytes_min = 1_000;
    let mut lab: TextLab = founded(TextLab::new(), &[1, 2, 3].map(NodeId));
    lab.start(NodeId(1), (config, Texts::default())).unwrap();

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

/// The same state machine, which asks for positions.
#[derive(Default)]
struct ByPosition(Texts);

impl StateMachine for ByPosition {
    type Command = String;
    type Reply = u64;
    const ENCODING: Encoding = Encoding::Positions;

    fn apply(&mut self, text: String) -> u64 {
        self.0.apply(text)
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        self.0.snapshot(to);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        self.0.restore(from)
    }
}

/// Otherwise it would seem safe to change a type.
#[test]
fn a_cluster_that_has_stored_a_value_by_position_does_not_return_to_names() {
    let mut node = Lab::start(config(), Texts::default());
    node.write("ann".into());
    node.submit(Command::Compact);

    let mut node = node.restart(config(), ByPosition::default());
    node.write("ben".into());
    node.write("cleo".into());

    let mut node = node.restart(config(), Texts::default());
    node.replay().unwrap();
    assert_eq!(node.write("dan".into()), 4);
    assert_eq!(kinds_on(node.disk()).last(), Some(&EntryKind::Positions));
}
