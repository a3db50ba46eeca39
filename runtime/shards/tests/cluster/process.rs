//! A node as a host drives it, and its clients.

use std::{collections::BTreeMap, fmt::Debug, hash::Hasher, io::Write as _, mem, ops::Range, time::Duration};

use quorate_consistency::txn::ListOp;
use quorate_machine::{Durable, Effect, Input, InputOf, Machine, NodeId, OutboxOf, Tag, Time};
use quorate_shards::{
    Error, Status,
    machine::{Command, Config, Event, Image, Message, Node, Record, RecoverError, Reply},
};
use quorate_sim::{Answers, App};

use super::{
    lists::{Change, Lists},
    plans::{KEYS, RETRY_FOREVER, Request},
};

#[derive(Clone)]
pub(crate) struct Setup {
    pub(crate) config: Config,
    pub(crate) expects_checkpoints: bool,
    /// A node whose messages never arrive here. The simulator's own partitions end with the safety phase.
    pub(crate) ignored_sender: Option<NodeId>,
    /// When the messages of the directory's group do not arrive here.
    pub(crate) misses_directory: Option<Range<Time>>,
}

/// Accepts commands that a trace can show, and calls the methods that the simulator does not know.
#[derive(Clone)]
pub(crate) struct Process {
    pub(crate) node: Node,
    ignored_sender: Option<NodeId>,
    misses_directory: Option<Range<Time>>,
    /// The status after the latest wake, and after the one before.
    pub(crate) status: Status,
    pub(crate) before: Status,
    /// The shards whose replicas the node has deleted.
    pub(crate) deleted: Vec<u32>,
    /// When the node last sent more than a heartbeat, and whether that is long ago.
    last_traffic_at: Time,
    pub(crate) is_quiet: bool,
    pending: BTreeMap<Tag, (Request, Time)>,
    /// The requests that have failed in the latest step.
    pub(crate) failures: Vec<Failure>,
}

#[derive(Clone)]
pub(crate) struct Failure {
    pub(crate) request: Request,
    pub(crate) submitted_at: Time,
    pub(crate) error: Error,
}

impl Machine for Process {
    type Message = Message;
    type Command = Request;
    type Record = Record;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Receive { from, .. } if self.ignored_sender == Some(from) => {}
            Input::Receive { message, .. }
                if self.misses_directory.as_ref().is_some_and(|span| span.contains(&now))
                    && format!("{message:?}").contains("Group { group: 0,") => {}
            Input::Receive { from, message } => self.node.step(now, Input::Receive { from, message }, out),
            Input::Persisted(ticket) => self.node.step(now, Input::Persisted(ticket), out),
            Input::Submit { tag, command } => {
                self.pending.insert(tag, (command.clone(), now));
                let command = match command {
                    Request::Read(key) => Command::read::<Lists>(&key, &()),
                    Request::Transact(changes) => Command::transact::<Lists>(changes),
                    Request::Split(at) => Command::split::<Lists>(&at),
                    Request::Add(node) => Command::add(node, ""),
                    Request::Remove(node) => Command::remove(node),
                    Request::HandOver => {
                        self.node.hand_over();
                        Command::refresh()
                    }
                };
                self.node.step(now, Input::Submit { tag, command }, out);
            }
            Input::Wake => {
                self.node.step(now, Input::Wake, out);
                self.before = mem::replace(&mut self.status, self.node.status());
                let had = self.before.parts.iter().filter(|part| part.applied.is_some()).map(|part| part.id);
                self.deleted.extend(had.filter(|part| self.node.state::<Lists>(*part).is_none()));
            }
        }

        self.failures.clear();
        for effect in out.effects() {
            let Effect::Emit(Event::Done { tag, result }) = effect else { continue };
            if let (Some((request, submitted_at)), Err(error)) = (self.pending.remove(tag), result) {
                self.failures.push(Failure { request, submitted_at, error: error.clone() });
            }
        }

        let sends_traffic = |message| {
            !begins_with(message, b"Message(Heartbeat") && !begins_with(message, b"Message(Removed")
        };
        if out
            .effects()
            .iter()
            .any(|effect| matches!(effect, Effect::Send { message, .. } if sends_traffic(message)))
        {
            self.last_traffic_at = now;
        }
        self.is_quiet = now.since(self.last_traffic_at) > Duration::from_millis(600);
    }

    fn deadline(&self) -> Option<Time> {
        self.node.deadline()
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        self.node.digest(hasher);
    }
}

impl Durable for Process {
    type Config = Setup;
    type Image = Image;
    type Error = RecoverError;

    fn absorb(image: &mut Image, record: Record) -> Result<(), RecoverError> {
        Node::absorb(image, record)
    }

    fn recover(setup: Setup, image: Image, seed: u64, now: Time) -> Result<Self, RecoverError> {
        let mut node = Node::recover(setup.config, image, seed, now)?;
        if setup.expects_checkpoints {
            node.expect_checkpoints();
        }

        Ok(Self {
            status: node.status(),
            before: node.status(),
            deleted: Vec::new(),
            last_traffic_at: now,
            is_quiet: false,
            pending: BTreeMap::new(),
            failures: Vec::new(),
            ignored_sender: setup.ignored_sender,
            misses_directory: setup.misses_directory,
            node,
        })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        self.node.checkpoint(record);
    }
}

/// Messages and records are opaque, except for their `Debug` text. Formatting all of it would be slow.
pub(crate) fn begins_with<const N: usize>(value: &dyn Debug, text: &[u8; N]) -> bool {
    let mut start = [0; N];
    let _ = write!(&mut start[..], "{value:?}");
    start == *text
}

pub(crate) type Ops = Vec<ListOp<u64, u16>>;

/// The pending requests of one node, each with whether it is retried until it succeeds.
#[derive(Default)]
pub(crate) struct Clients(BTreeMap<Tag, (Request, bool)>);

impl App<Process> for Clients {
    type Op = Ops;

    fn on_client(
        &mut self,
        number: u64,
        tag: Tag,
        request: &Request,
        answers: &mut Answers<'_, Request, Ops>,
    ) {
        answers.invoke(tag, ops(request, &[]));
        self.0.insert(tag, (request.clone(), number >= RETRY_FOREVER));
    }

    fn on_event(&mut self, event: &Event, answers: &mut Answers<'_, Request, Ops>) {
        let Event::Done { tag, result } = event else { return };
        let Some((request, retries_forever)) = self.0.remove(tag) else { return };
        match result {
            Ok(replies) => answers.ok(*tag, ops(&request, replies)),
            Err(Error::Unknown) => answers.info(*tag, Ops::new()),
            Err(_) => answers.fail(*tag, Ops::new()),
        }

        if result.is_ok() && answers.rng().below(2) == 0 {
            // A stale read is most likely right after another request.
            let read = Request::Read(answers.rng().below(KEYS));
            self.on_client(0, answers.submit(read.clone()), &read, answers);
        } else if result.is_err() && retries_forever {
            let again = answers.submit_after(Duration::from_millis(20), request.clone());
            self.on_client(RETRY_FOREVER, again, &request, answers);
        }
    }

    fn on_crash(&mut self) {
        self.0.clear();
    }
}

impl Clients {
    pub(crate) fn waiting(&self) -> Option<&Request> {
        self.0.values().next().map(|(request, _)| request)
    }
}

fn ops(request: &Request, replies: &[Reply]) -> Ops {
    let changes = match request {
        Request::Read(key) => &[(*key, Change::Read)][..],
        Request::Transact(changes) => changes,
        Request::Split(_) | Request::Add(_) | Request::Remove(_) | Request::HandOver => &[],
    };
    let mut ops = Ops::new();
    for (index, &(key, change)) in changes.iter().enumerate() {
        if let Change::Append(value) | Change::AppendToEven(value) = change {
            ops.push(ListOp::Append(key, value));
        }
        ops.push(ListOp::Read(
            key,
            replies.get(index).and_then(|reply| reply.decode().ok()).unwrap_or_default(),
        ));
    }
    ops
}
