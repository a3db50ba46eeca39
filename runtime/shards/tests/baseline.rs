//! Ordinary conditions are no worse than the recorded baseline.

use bytes::Bytes;
use quorate_shards::{
    Part, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    machine::{Command, Config, Event, Lab, Node, NodeId, Tag},
};
use quorate_sim::overload::{Baseline, Ended, IDS, Workload};

use crate::overload::start_node;

/// The default number of shards.
const SHARDS: u32 = 64;

/// Keeps all values, so that a snapshot is as large as the log that it replaces.
#[derive(Clone, Default)]
struct Values(Vec<Bytes>);

impl StateMachine for Values {
    type Command = (u64, Bytes);
    type Reply = ();

    fn apply(&mut self, (_, value): (u64, Bytes)) {
        self.0.push(value);
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

impl Part for Values {
    type Key = u64;
    type Change = Bytes;
    type Query = ();
    type Answer = ();

    fn read(&self, _: &u64, (): ()) {}
}

/// Writes of new keys, with the default settings.
#[derive(Default)]
struct Writes;

impl Workload for Writes {
    type Node = Node;

    fn start(&mut self, lab: &mut Lab<Node>, id: NodeId) {
        start_node(lab, id, Config::new::<Values>(id, IDS));
    }

    fn write(&mut self, lab: &mut Lab<Node>, id: NodeId, nth: usize, payload: Bytes) -> Option<Tag> {
        Some(lab.submit(id, Command::write::<Values>(nth as u64, payload)))
    }

    fn read(&mut self, lab: &mut Lab<Node>, id: NodeId, nth: usize) -> Option<Tag> {
        Some(lab.submit(id, Command::read::<Values>(&(nth as u64), &())))
    }

    fn on_event(&mut self, _: &mut Lab<Node>, _: NodeId, event: Event, ended: &mut Ended) {
        if let Event::Done { tag, result } = event {
            ended.push((tag, result.is_ok()));
        }
    }

    fn progress(node: &Node) -> u64 {
        let states = (1..=SHARDS).filter_map(|shard| node.state::<Values>(shard));
        states.map(|values| values.0.len() as u64).sum()
    }
}

#[test]
fn shards_keep_their_baseline() {
    Baseline::default()
        .with_light_load::<Writes>()
        .with_restarts::<Writes>()
        .with_partitions::<Writes>()
        .assert("tests/baseline/shards.md");
}
