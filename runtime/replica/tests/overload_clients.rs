//! The workloads of the overload property: clients that have sessions, and retry twice after `Unknown`.

use std::{collections::BTreeMap, convert::Infallible, iter};

use bytes::Bytes;
use quorate_machine::{Lab, NodeId, Tag};
use quorate_replica::{
    Command, Config, Event, Failure, RaftConfig, Replica, Request, Response, Role, Sessions, SnapshotError,
    SnapshotReader, SnapshotWriter, StateMachine, Voters,
    detached::{self, Detached},
    persistent::{
        Applier, Batch, Metadata, Owner, Persistent, PersistentStateMachine, Replies, Rows, initialize,
    },
};
use quorate_sim::{
    depth::is_full,
    overload::{Ended, EventOf, IDS, Workload},
};

use crate::lab::founded_image;

const RETRIES_MAX: u32 = 2;
/// A replica copies its commands, which makes fast links expensive to simulate.
const MBIT_MAX: f64 = 200.0;

/// Each outstanding write needs a session. The quick tier has at most 1,500 such writes.
fn sessions_per_node() -> usize {
    if is_full() { 1_300 } else { 500 }
}

fn config(id: NodeId) -> Config {
    Config::new(RaftConfig::new(id, Voters::majority(IDS).unwrap()))
}

#[derive(Clone)]
struct Write {
    session: u64,
    number: u64,
    command: Bytes,
    /// The tag of the first attempt, if this is a retry.
    first: Option<Tag>,
    retries: u32,
}

#[derive(Default)]
pub(crate) struct Callers {
    idle_sessions: Vec<u64>,
    writes: BTreeMap<Tag, Write>,
    pub(crate) failures: Vec<Failure>,
}

impl Callers {
    fn begin(&mut self, nth: usize, command: Bytes) -> Option<Write> {
        let session = self.idle_sessions.pop()?;
        Some(Write { session, number: nth as u64 + 1, command, first: None, retries: 0 })
    }

    /// Returns a write to submit again.
    fn on_event<R>(&mut self, event: &Event<R, ()>, ended: &mut Ended) -> Option<Write> {
        if let Event::Failed { failure, .. } = event {
            self.failures.push(*failure);
        }

        let tag = event.tag()?;
        let has_succeeded = !matches!(event, Event::Failed { .. });
        let Some(write) = self.writes.remove(&tag) else {
            ended.push((tag, has_succeeded));
            return None;
        };

        let first = write.first.unwrap_or(tag);
        if matches!(event, Event::Failed { failure: Failure::Unknown, .. }) && write.retries < RETRIES_MAX {
            return Some(Write { first: Some(first), retries: write.retries + 1, ..write });
        }

        self.idle_sessions.push(write.session);
        ended.push((first, has_succeeded));
        None
    }
}

/// Discards its commands.
#[derive(Clone, Default, Hash)]
pub(crate) struct Sink {
    metadata: BTreeMap<u32, Vec<u8>>,
}

impl StateMachine for Sink {
    type Command = Bytes;
    type Reply = ();

    fn apply(&mut self, _: Bytes) {}

    fn snapshot(&mut self, _: &mut SnapshotWriter) {}

    fn restore(&mut self, _: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        Ok(())
    }
}

impl Sink {
    fn store(&mut self, metadata: &Metadata) {
        self.metadata.extend(metadata.iter().map(|(key, value)| (key, value.to_vec())));
    }
}

impl PersistentStateMachine for Sink {
    type Command = Bytes;
    type Reply = ();
    type Row = ();
    type Staging = ();
    type Error = Infallible;

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>, Infallible> {
        Ok(self.metadata.get(&key).cloned())
    }

    fn apply(&mut self, batch: Batch<Bytes>) -> Result<Replies<()>, Infallible> {
        let replies = batch.try_map(|_, _| Ok::<(), Infallible>(()))?;
        self.store(replies.metadata());
        Ok(replies)
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn snapshot(&self) -> Result<Rows<(), Infallible>, Infallible> {
        Ok(Box::new(iter::empty()))
    }

    fn begin_install(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn write_chunk((): &mut (), _: Vec<()>) -> Result<(), Infallible> {
        Ok(())
    }

    fn finish_install(&mut self, (): (), metadata: &Metadata) -> Result<(), Infallible> {
        self.store(metadata);
        Ok(())
    }
}

#[derive(Default)]
pub(crate) struct InMemory {
    pub(crate) callers: Callers,
}

impl InMemory {
    fn submit(&mut self, lab: &mut Lab<<Self as Workload>::Node>, id: NodeId, write: Write) -> Tag {
        let Write { session, number, command, .. } = write.clone();
        let tag = lab.submit(id, Command::Write(Request::Once { session, number, command }));
        self.callers.writes.insert(tag, write);
        tag
    }
}

impl Workload for InMemory {
    type Node = Replica<Sessions<Sink>, fn(&Sessions<Sink>)>;
    const MBIT_MAX: f64 = MBIT_MAX;

    fn start(&mut self, lab: &mut Lab<Self::Node>, id: NodeId) {
        let is_first_start = lab.disk(id).is_none_or(|image| image.incarnation == 0);
        if is_first_start {
            lab.replace_disk(id, founded_image(id, IDS));
        }
        lab.start(id, (config(id), Sessions::new(Sink::default()))).unwrap();

        if is_first_start {
            for _ in 0..sessions_per_node() {
                lab.submit(id, Command::Write(Request::Open { sessions_max: 10_000 }));
            }
        }
    }

    fn write(&mut self, lab: &mut Lab<Self::Node>, id: NodeId, nth: usize, payload: Bytes) -> Option<Tag> {
        let write = self.callers.begin(nth, payload)?;
        Some(self.submit(lab, id, write))
    }

    fn read(&mut self, lab: &mut Lab<Self::Node>, id: NodeId, _: usize) -> Option<Tag> {
        Some(lab.submit(id, Command::Read(|_| ())))
    }

    fn on_event(&mut self, lab: &mut Lab<Self::Node>, id: NodeId, event: EventOf<Self>, ended: &mut Ended) {
        match &event {
            Event::Applied { reply: Response::Opened(session), .. } => {
                self.callers.idle_sessions.push(*session);
            }
            Event::Applied { reply, .. } => assert_eq!(*reply, Response::Reply(())),
            _ => {}
        }

        if let Some(retry) = self.callers.on_event(&event, ended) {
            self.submit(lab, id, retry);
        }
    }

    fn is_leader(node: &Self::Node) -> bool {
        node.role() == Role::Leader
    }

    fn progress(node: &Self::Node) -> u64 {
        node.applied().0
    }
}

type SinkQuery = fn(&Sink);

/// The workload of a persistent state machine. Its databases take no time.
#[derive(Default)]
pub(crate) struct InDatabase {
    callers: Callers,
    appliers: BTreeMap<NodeId, Applier<Sink, SinkQuery>>,
}

impl InDatabase {
    fn submit(&mut self, lab: &mut Lab<<Self as Workload>::Node>, id: NodeId, write: Write) -> Tag {
        let Write { session, number, command, .. } = write.clone();
        let tag = lab.submit(id, detached::Command::Ask(Command::WriteOnce { session, number, command }));
        self.callers.writes.insert(tag, write);
        tag
    }
}

impl Workload for InDatabase {
    type Node = Detached<Persistent<Sink>, SinkQuery>;
    const MBIT_MAX: f64 = MBIT_MAX;

    fn start(&mut self, lab: &mut Lab<Self::Node>, id: NodeId) {
        let database = self.appliers.get(&id).map(|applier| applier.state().clone());
        let is_first_start = database.is_none();

        let owner = Owner::new("overload", id, 1);
        let mut state = Persistent::new(database.unwrap_or_default());
        if is_first_start {
            lab.replace_disk(id, founded_image(id, IDS));
            initialize(&mut state, &owner).unwrap();
        }

        let applier = Applier::open(state, config(id), &owner).unwrap();
        lab.start(id, applier.setup()).unwrap();
        self.appliers.insert(id, applier);

        if is_first_start {
            for _ in 0..sessions_per_node() {
                lab.submit(id, detached::Command::Ask(Command::OpenSession));
            }
        }
    }

    fn write(&mut self, lab: &mut Lab<Self::Node>, id: NodeId, nth: usize, payload: Bytes) -> Option<Tag> {
        let write = self.callers.begin(nth, payload)?;
        Some(self.submit(lab, id, write))
    }

    fn read(&mut self, lab: &mut Lab<Self::Node>, id: NodeId, _: usize) -> Option<Tag> {
        Some(lab.submit(id, detached::Command::Ask(Command::Read(|_| ()))))
    }

    fn on_event(&mut self, lab: &mut Lab<Self::Node>, id: NodeId, event: EventOf<Self>, ended: &mut Ended) {
        match event {
            detached::Event::Work(job) => {
                let applier = self.appliers.get_mut(&id).unwrap();
                applier.push(job);
                while let Some(done) = applier.work(lab.now()) {
                    lab.submit(id, detached::Command::Done(done));
                }
            }
            detached::Event::Tell(Event::SessionOpened { session, .. }) => {
                self.callers.idle_sessions.push(session);
            }
            detached::Event::Tell(event) => {
                if let Some(retry) = self.callers.on_event(&event, ended) {
                    self.submit(lab, id, retry);
                }
            }
        }
    }

    fn is_leader(node: &Self::Node) -> bool {
        node.raft().role() == Role::Leader
    }

    fn progress(node: &Self::Node) -> u64 {
        node.applied().0
    }
}
