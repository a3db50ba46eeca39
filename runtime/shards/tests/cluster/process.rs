//! A node as a host drives it, and its clients.

use std::{collections::BTreeMap, fmt::Debug, hash::Hasher, io::Write as _, mem, ops::Range, time::Duration};

use quorate_consistency::txn::ListOp;
use quorate_machine::{Durable, Effect, Input, InputOf, Machine, NodeId, OutboxOf, Seed, Tag, Time};
use quorate_shards::{
    Error, Status,
    machine::{Command, Config, Event, Image, Message, Node, Record, RecoverError, Reply},
};
use quorate_sim::{Answers, App};

use super::{
    lists::{Change, Lists},
    plans::{KEYS, RETRY_FOREVER, Request},
};

const QUIET_AFTER: Duration = Duration::from_millis(600);

#[derive(Clone)]
pub(crate) struct Setup {
    pub(crate) config: Config,
    pub(crate) expects_checkpoints: bool,
    /// A node whose messages never arrive here. The simulator's own partitions end with the safety phase.
    pub(crate) ignored_sender: Option<NodeId>,
    /// When the messages of the directory's group do not arrive here.
    pub(crate) misses_directory: Option<Range<Time>>,
}

/// Wraps a node. Its commands are [`Request`]s, which are readable in a trace, and it calls the node's
/// methods that the simulator does not know. It also records what the invariants need.
#[derive(Clone)]
pub(crate) struct Process {
    pub(crate) node: Node,
    ignored_sender: Option<NodeId>,
    misses_directory: Option<Range<Time>>,
    /// The status after the latest wake.
    pub(crate) status: Status,
    /// The status after the wake before that.
    pub(crate) previous_status: Status,
    /// The shards whose replicas the node has deleted.
    pub(crate) deleted: Vec<u32>,
    /// When the node last sent more than a heartbeat.
    last_traffic_at: Time,
    /// Whether that is more than [`QUIET_AFTER`] ago.
    pub(crate) is_quiet: bool,
    /// The requests that have not ended, and when they were submitted.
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

impl Process {
    fn drops(&self, now: Time, from: NodeId, message: &Message) -> bool {
        if self.ignored_sender == Some(from) {
            return true;
        }

        // Group 0 is the directory.
        let misses_directory = self.misses_directory.as_ref().is_some_and(|period| period.contains(&now));
        misses_directory && format!("{message:?}").contains("Group { group: 0,")
    }

    fn observe_status(&mut self) {
        self.previous_status = mem::replace(&mut self.status, self.node.status());
        for shard in &self.previous_status.parts {
            let had_replica = shard.applied.is_some();
            if had_replica && Lists::on(&self.node, shard.id).is_none() {
                self.deleted.push(shard.id);
            }
        }
    }

    fn observe_failures(&mut self, out: &OutboxOf<Self>) {
        self.failures.clear();
        for effect in out.effects() {
            let Effect::Emit(Event::Done { tag, result }) = effect else { continue };
            let Some((request, submitted_at)) = self.pending.remove(tag) else { continue };
            if let Err(error) = result {
                self.failures.push(Failure { request, submitted_at, error: error.clone() });
            }
        }
    }

    fn observe_traffic(&mut self, now: Time, out: &OutboxOf<Self>) {
        for effect in out.effects() {
            let Effect::Send { message, .. } = effect else { continue };
            let is_routine =
                begins_with(message, b"Message(Heartbeat") || begins_with(message, b"Message(Removed");
            if !is_routine && !is_hello(message) {
                self.last_traffic_at = now;
                break;
            }
        }
        self.is_quiet = now.since(self.last_traffic_at) > QUIET_AFTER;
    }
}

impl Machine for Process {
    type Message = Message;
    type Command = Request;
    type Record = Record;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Receive { from, message } if self.drops(now, from, &message) => {}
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
                    Request::NewCluster => Command::new_cluster(),
                    Request::HandOver => {
                        self.node.hand_over();
                        Command::refresh()
                    }
                };
                self.node.step(now, Input::Submit { tag, command }, out);
            }
            Input::Wake => {
                self.node.step(now, Input::Wake, out);
                self.observe_status();
            }
        }

        self.observe_failures(out);
        self.observe_traffic(now, out);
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

    fn recover(setup: Setup, image: Image, seed: Seed, now: Time) -> Result<Self, RecoverError> {
        let mut node = Node::recover(setup.config, image, seed, now)?;
        if setup.expects_checkpoints {
            node.expect_checkpoints();
        }

        Ok(Self {
            status: node.status(),
            previous_status: node.status(),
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

/// Whether the first item is about a WAL's identity. A node that is never added keeps asking for those.
fn is_hello(message: &Message) -> bool {
    let mut start = [0; 256];
    let _ = write!(&mut start[..], "{message:?}");
    String::from_utf8_lossy(&start).contains("Hello(")
}

pub(crate) type Ops = Vec<ListOp<u64, u16>>;

/// The clients of one node.
#[derive(Default)]
pub(crate) struct Clients {
    pending: BTreeMap<Tag, PendingRequest>,
    /// The operator's request for a new cluster, and whether it has had a response.
    new_cluster: Option<Tag>,
    has_cluster: bool,
}

struct PendingRequest {
    request: Request,
    /// Whether it is retried until it succeeds.
    retries_forever: bool,
}

impl App<Process> for Clients {
    type Op = Ops;

    fn on_start(&mut self, answers: &mut Answers<'_, Request, Ops>) {
        if answers.node() == NodeId(1) && !self.has_cluster {
            self.new_cluster = Some(answers.submit(Request::NewCluster));
        }
    }

    fn on_client(
        &mut self,
        number: u64,
        tag: Tag,
        request: &Request,
        answers: &mut Answers<'_, Request, Ops>,
    ) {
        answers.invoke(tag, ops(request, &[]));
        let retries_forever = number >= RETRY_FOREVER;
        self.pending.insert(tag, PendingRequest { request: request.clone(), retries_forever });
    }

    fn on_event(&mut self, event: &Event, answers: &mut Answers<'_, Request, Ops>) {
        let Event::Done { tag, result } = event else { return };
        self.has_cluster |= self.new_cluster == Some(*tag);
        let Some(PendingRequest { request, retries_forever }) = self.pending.remove(tag) else { return };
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
        self.pending.clear();
    }
}

impl Clients {
    pub(crate) fn waiting(&self) -> Option<&Request> {
        self.pending.values().next().map(|pending| &pending.request)
    }
}

/// The operations of a request in the history. Each reply is the whole list, so each key is also read.
fn ops(request: &Request, replies: &[Reply]) -> Ops {
    let changes = match request {
        Request::Read(key) => &[(*key, Change::Read)][..],
        Request::Transact(changes) => changes,
        Request::Split(_)
        | Request::Add(_)
        | Request::Remove(_)
        | Request::HandOver
        | Request::NewCluster => &[],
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
