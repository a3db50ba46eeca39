//! The same state machine in many groups and in one.

use bytes::Bytes;
use quorate_machine::{Durable, NodeId, Seed, Time};
use quorate_replica::{self as replica, RaftConfig, Replica, Voters};
use quorate_shards::{
    Layout, Part, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    machine::{Command, Config, Event, Image, Node},
};

use crate::cluster::{NEW_CLUSTER, Subject};

/// Keeps nothing, so that only the overhead is measured.
#[derive(Clone, Default)]
pub(crate) struct Sink;

impl StateMachine for Sink {
    type Command = (u64, Bytes);
    type Reply = u64;

    fn apply(&mut self, (key, _): (u64, Bytes)) -> u64 {
        key
    }

    fn snapshot(&mut self, _: &mut SnapshotWriter) {}

    fn restore(&mut self, _: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        Ok(())
    }
}

impl Part for Sink {
    type Key = u64;
    type Change = Bytes;
    type Query = ();
    type Answer = ();

    fn read(&self, _: &u64, (): ()) {}
}

impl Subject for Node {
    fn start(id: NodeId, nodes: &[NodeId], shards: u32) -> Self {
        let mut config = Config::new::<Sink>(id, nodes.iter().copied());
        config.settings.layout = Layout::Hash(shards);
        Self::recover(config, Image::default(), Seed::from_parts(id.0, 0), Time::ZERO)
            .expect("the configuration is valid")
    }

    fn new_cluster() -> Option<Command> {
        Some(Command::new_cluster())
    }

    fn write(key: u64, value: Bytes) -> Command {
        Command::write::<Sink>(key, value)
    }

    fn is_written(event: Event) -> bool {
        if matches!(event, Event::Done { tag: NEW_CLUSTER, result: Ok(_) }) {
            return false;
        }

        assert!(
            matches!(&event, Event::Done { tag, result: Ok(replies) } if replies[0].decode() == Ok(tag.0)),
            "a write has a wrong reply: {event:?}"
        );
        true
    }
}

pub(crate) type Single = Replica<Sink, fn(&Sink)>;

impl Subject for Single {
    fn start(id: NodeId, nodes: &[NodeId], _: u32) -> Self {
        let voters = Voters::majority(nodes.iter().copied()).expect("there are nodes");
        let config = (replica::Config::new(RaftConfig::new(id, voters)), Sink);
        Self::recover(config, <Self as Durable>::Image::default(), Seed::from_parts(id.0, 0), Time::ZERO)
            .expect("the configuration is valid")
    }

    fn new_cluster() -> Option<Self::Command> {
        Some(replica::Command::NewCluster)
    }

    fn write(key: u64, value: Bytes) -> Self::Command {
        replica::Command::Write((key, value))
    }

    fn is_written(event: Self::Event) -> bool {
        assert!(!matches!(event, replica::Event::Failed { .. }), "{event:?}");
        let replica::Event::Applied { tag, reply, .. } = event else { return false };
        assert_eq!(reply, tag.0, "a write has a wrong reply");
        true
    }
}
