//! Small state machines, and one node whose state machine can be another one after a restart.

use std::{fmt::Debug, time::Duration};

use quorate_machine::{Durable, NodeId};
use quorate_quorum::Voters;
use quorate_raft::{ClusterId, Entry, Identity, Image, Peer, Stage, WalId};
use quorate_replica::{
    Broken, Command, Config, Encoding, Event, Query, Replica, SnapshotReader, SnapshotWriter, StateMachine,
    Unreadable,
};
use serde::{Serialize, de::DeserializeOwned};

pub(crate) type Node<S> = Replica<S, ReadNumber<S>>;
pub(crate) type NodeEvent<S> = Event<<S as StateMachine>::Reply, u64>;

/// The only query of these tests: one number of the state.
pub(crate) struct ReadNumber<S>(pub(crate) fn(&S) -> u64);

impl<S> Query<S> for ReadNumber<S> {
    type Answer = u64;

    fn answer(self, state: &S) -> u64 {
        (self.0)(state)
    }
}

/// Counts its commands. Its snapshots are padded with `padding` bytes.
#[derive(Debug, Default)]
pub(crate) struct Texts {
    pub(crate) count: u64,
    pub(crate) padding: usize,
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
        to.put(&vec![7; self.padding]);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        self.count = from.read()?;
        from.take(self.padding).map(drop)
    }
}

pub(crate) type TextLab = quorate_machine::Lab<Node<Texts>>;

/// A number that commands of any type change.
pub(crate) struct Sum<C> {
    pub(crate) value: u64,
    /// Returns the value after a command, given the value before it.
    apply: fn(C, u64) -> u64,
}

impl<C> Sum<C> {
    pub(crate) const fn new(apply: fn(C, u64) -> u64) -> Self {
        Self { value: 0, apply }
    }
}

impl<C: Serialize + DeserializeOwned> StateMachine for Sum<C> {
    type Command = C;
    type Reply = u64;

    fn apply(&mut self, command: C) -> u64 {
        self.value = (self.apply)(command, self.value);
        self.value
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.value);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.value)
    }
}

/// Holds the value of its last command.
pub(crate) struct Register<T>(pub(crate) T);

impl<T: Serialize + DeserializeOwned> StateMachine for Register<T> {
    type Command = T;
    type Reply = ();

    fn apply(&mut self, value: T) {
        self.0 = value;
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

/// A state machine that asks for positions, unless the parameter is false.
pub(crate) struct ByPosition<S, const IS_BY_POSITION: bool = true> {
    pub(crate) state: S,
}

impl<S> ByPosition<S> {
    pub(crate) const fn new(state: S) -> Self {
        Self { state }
    }
}

impl<S: StateMachine, const IS_BY_POSITION: bool> StateMachine for ByPosition<S, IS_BY_POSITION> {
    type Command = S::Command;
    type Reply = S::Reply;
    const ENCODING: Encoding = if IS_BY_POSITION { Encoding::Positions } else { Encoding::Names };

    fn apply(&mut self, command: S::Command) -> S::Reply {
        self.state.apply(command)
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        self.state.snapshot(to);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        self.state.restore(from)
    }
}

/// The disk of node `id` in a cluster that the `initial` members have just created. It is empty on any other node.
pub(crate) fn founded_image(id: NodeId, initial: impl IntoIterator<Item = NodeId>) -> Image {
    let peer = |node: NodeId| Peer { node, wal: WalId(100 + node.0 % 100) };
    let mut initial: Vec<Peer> = initial.into_iter().map(peer).collect();
    if !initial.contains(&peer(id)) {
        return Image::default();
    }

    initial.sort_unstable();
    let cluster = ClusterId::of_upgraded(&initial);
    let identity = Identity { own: peer(id), stage: Stage::Admitted, cluster, initial };
    Image { identity: Some(identity), ..Image::default() }
}

/// Starts the `initial` members of a cluster that they have just created. No time has passed in the lab.
pub(crate) fn started_lab<M: Durable<Image = Image, Error: Debug>>(
    seed: u64,
    initial: &[NodeId],
    config: impl FnMut(NodeId) -> M::Config,
) -> quorate_machine::Lab<M> {
    started_lab_storing(Encoding::Names, seed, initial, config)
}

/// Like [`started_lab`]. A cluster that stores positions has the id zero.
pub(crate) fn started_lab_storing<M: Durable<Image = Image, Error: Debug>>(
    encoding: Encoding,
    seed: u64,
    initial: &[NodeId],
    mut config: impl FnMut(NodeId) -> M::Config,
) -> quorate_machine::Lab<M> {
    let mut lab = quorate_machine::Lab::with_seed(seed);
    for &id in initial {
        let has_id = encoding == Encoding::Names;
        lab.replace_disk(
            id,
            if has_id { founded_image(id, initial.iter().copied()) } else { image_without_id() },
        );
        lab.start(id, config(id)).unwrap();
    }
    lab
}

/// A disk with the id zero. Its node accepts messages with [`Envelope::ZERO`](quorate_raft::Envelope::ZERO).
pub(crate) fn image_without_id() -> Image {
    Image { incarnation: 1, ..Image::default() }
}

/// The formats of a log entry with a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryKind {
    Positions,
    Names,
    NamesAndInitialState,
    Migrated,
}

pub(crate) fn kind_of(entry: &Entry) -> Option<EntryKind> {
    match entry.payload.data()?[9] {
        2 => Some(EntryKind::Names),
        3 => Some(EntryKind::NamesAndInitialState),
        4 => Some(EntryKind::Migrated),
        _ => Some(EntryKind::Positions),
    }
}

pub(crate) fn config() -> Config {
    Config::new(quorate_raft::Config::new(NodeId(1), Voters::majority([NodeId(1)]).unwrap()))
}

pub(crate) struct Lab<S: StateMachine> {
    lab: quorate_machine::Lab<Node<S>>,
    /// The seed must differ after each restart, as for every machine.
    seed: u64,
}

impl<S: StateMachine<Reply: Debug>> Lab<S> {
    /// Starts the only node of a new cluster.
    pub(crate) fn start(config: Config, state: S) -> Self {
        Self::start_storing(Encoding::Names, config, state)
    }

    /// Starts the only node of a cluster with the id zero, which begins with positions, and migrates.
    pub(crate) fn start_by_position(config: Config, state: S) -> Self {
        Self::start_storing(Encoding::Positions, config, state)
    }

    fn start_storing(encoding: Encoding, config: Config, state: S) -> Self {
        let mut start = Some((config, state));
        Self { lab: started_lab_storing(encoding, 1, &[NodeId(1)], |_| start.take().unwrap()), seed: 1 }
    }

    /// Starts the node again with what is on its disk. `state` is the state before the first command.
    pub(crate) fn restart<T: StateMachine<Reply: Debug>>(mut self, config: Config, state: T) -> Lab<T> {
        let seed = self.seed + 1;
        let mut lab = quorate_machine::Lab::with_seed(seed);
        lab.replace_disk(NodeId(1), self.disk().clone());
        lab.start(NodeId(1), (config, state)).unwrap();
        Lab { lab, seed }
    }

    pub(crate) fn disk(&mut self) -> &Image {
        self.lab.run(Duration::from_secs(1)); // until all is on disk
        self.lab.disk(NodeId(1)).unwrap()
    }

    pub(crate) fn replica(&self) -> &Node<S> {
        self.lab.node(NodeId(1)).unwrap()
    }

    pub(crate) fn write(&mut self, command: S::Command) -> S::Reply {
        match self.submit(Command::Write(command)).pop() {
            Some(Event::Applied { reply, .. }) => reply,
            other => panic!("{other:?}"),
        }
    }

    /// Waits until the node has applied its log, or has stopped.
    pub(crate) fn replay(&mut self) -> Result<&S, Broken> {
        for event in self.submit(Command::ReadBarrier) {
            if let Event::Broken(why) = event {
                return Err(why);
            }
        }
        Ok(self.replica().state())
    }

    /// Submits a command, runs the node until the command has ended, and returns all events but changes of
    /// the role.
    pub(crate) fn submit(&mut self, command: Command<S::Command, ReadNumber<S>>) -> Vec<NodeEvent<S>> {
        let tag = self.lab.submit(NodeId(1), command);
        let mut events = Vec::new();
        let mut within = Duration::from_secs(10);
        while let Some((_, event)) = self.lab.next_event(within) {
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
