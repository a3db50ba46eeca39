//! Small state machines, and one node whose state machine can be another one after a restart.

use std::{fmt::Debug, time::Duration};

use quorate_machine::NodeId;
use quorate_quorum::Voters;
use quorate_raft::Image;
use quorate_replica::{
    Command, Config, Event, Query, Replica, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
};
use serde::{Serialize, de::DeserializeOwned};

pub(crate) type Node<S> = Replica<S, Look<S>>;
pub(crate) type NodeEvent<S> = Event<<S as StateMachine>::Reply, u64>;

/// The only query of these tests: one number of the state.
pub(crate) struct Look<S>(pub(crate) fn(&S) -> u64);

impl<S> Query<S> for Look<S> {
    type Answer = u64;

    fn answer(self, state: &S) -> u64 {
        (self.0)(state)
    }
}

/// Counts its commands. Its snapshots are padded with `other` bytes.
#[derive(Debug, Default)]
pub(crate) struct Texts {
    pub(crate) count: u64,
    pub(crate) other: usize,
}

impl StateMachine for Texts {
    type Command = String;
    type Reply = u64;

    fn apply(&mut self, _: String) -> u64 {
        self.count += 1;
        self.count
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.count);
        to.put(&vec![7; self.other]);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        self.count = from.read()?;
        from.take(self.other).map(drop)
    }
}

pub(crate) type TextLab = quorate_machine::Lab<Node<Texts>>;

/// A number, and the function that applies a command to it.
pub(crate) struct Sum<C>(pub(crate) u64, pub(crate) fn(C, u64) -> u64);

impl<C: Serialize + DeserializeOwned> StateMachine for Sum<C> {
    type Command = C;
    type Reply = u64;

    fn apply(&mut self, command: C) -> u64 {
        self.0 = (self.1)(command, self.0);
        self.0
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

pub(crate) fn config() -> Config {
    Config::new(quorate_raft::Config::new(NodeId(1), Voters::majority([NodeId(1)]).unwrap()))
}

pub(crate) struct Lab<S: StateMachine> {
    net: quorate_machine::Lab<Node<S>>,
    /// The seed must differ after each restart, as for every machine.
    seed: u64,
}

impl<S: StateMachine<Reply: Debug>> Lab<S> {
    /// Starts a node with an empty disk.
    pub(crate) fn start(config: Config, state: S) -> Self {
        Self::recover(config, state, Image::default(), 1)
    }

    fn recover(config: Config, state: S, image: Image, seed: u64) -> Self {
        let mut net = quorate_machine::Lab::with_seed(seed);
        net.replace_disk(NodeId(1), image);
        net.start(NodeId(1), (config, state)).unwrap();
        Self { net, seed }
    }

    /// Starts the node again with what is on its disk. `state` is the state before the first command.
    pub(crate) fn restart<T: StateMachine<Reply: Debug>>(mut self, config: Config, state: T) -> Lab<T> {
        self.net.run(Duration::from_secs(1)); // until all is on disk
        Lab::recover(config, state, self.net.disk(NodeId(1)).unwrap().clone(), self.seed + 1)
    }

    pub(crate) fn replica(&self) -> &Node<S> {
        self.net.node(NodeId(1)).unwrap()
    }

    pub(crate) fn write(&mut self, command: S::Command) -> S::Reply {
        match self.submit(Command::Write(command)).pop() {
            Some(Event::Applied { reply, .. }) => reply,
            other => panic!("{other:?}"),
        }
    }

    /// Submits a command, runs the node until the command has ended, and returns all events but changes of
    /// the role.
    pub(crate) fn submit(&mut self, command: Command<S::Command, Look<S>>) -> Vec<NodeEvent<S>> {
        let tag = self.net.submit(NodeId(1), command);
        let mut events = Vec::new();
        let mut within = Duration::from_secs(10);
        while let Some((_, event)) = self.net.next_event(within) {
            if event.tag() == Some(tag) {
                within = Duration::ZERO;
            }
            if !matches!(event, Event::Role { .. }) {
                events.push(event);
            }
        }

        events
    }
}
