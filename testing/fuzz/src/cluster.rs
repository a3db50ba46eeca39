//! The body of the targets for gossip, the Paxos log, two-phase commit and the leaderless store.
//!
//! An input scripts a cluster of real nodes, and forges or alters some of their messages. Real peers echo the
//! random numbers and checksums that a fuzzer cannot guess, so a few bytes reach a deep state. Because any peer may
//! lie, each node is checked alone:
//!
//! - nothing panics, which includes the invariants that a debug build checks after each step;
//! - each command gets at most one response, and no node sends a message to itself;
//! - a wake moves the deadline forward, and an early wake changes nothing;
//! - tickets rise, and a checkpoint folds to the same image as the records;
//! - the node recovers that image from a crash that keeps all acknowledged records.
//!
//! The first byte selects the size of the cluster and its limits. Then follow [`Turn`]s in postcard. Invalid ones
//! are skipped byte by byte.

use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{Machine, NodeId, OutboxOf, Tag, Ticket, Time};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    encoding::{encode, values},
    node::{ImageOf, MessageOf, Node, Protocol, START},
};

/// The number of steps after which the rest of an input is ignored.
const STEPS_MAX: u32 = 600;
/// The time that each step takes.
const STEP: Duration = Duration::from_micros(200);

/// What happens next, with messages `M` and a caller's actions `A`.
///
/// A `node` is an index, modulo the size of the cluster. In a set of nodes, the lowest bit is the first node.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Turn<M, A> {
    /// The cluster runs by itself for this many steps.
    Run(u8),
    /// The caller of a node submits a command.
    Submit { node: u8, action: A },
    /// A node receives any message. Its sender may not exist.
    Forge { node: u8, from: u8, message: M },
    /// The message that was sent `age` messages ago arrives, whether it is in flight, lost or delivered.
    Replay { age: u8 },
    /// The same, with one of its numbers changed.
    Alter { age: u8, position: u8, edit: Edit },
    /// A part of a message arrives.
    Partial { node: u8, from: u8 },
    /// The oldest message in flight is lost.
    Lose,
    /// From now on, `Run` loses the messages from the first set of nodes, and those to the second.
    Cut { from: u8, to: u8 },
    /// From now on, `Run` does not sync the disks of this set of nodes.
    StallDisks(u8),
    /// A disk acknowledges the ticket that is `behind` the latest. If that is negative, it was never issued.
    Sync { node: u8, behind: i8 },
    /// This many milliseconds pass without a step.
    Wait(u16),
    /// A node is woken, whether that is due or not.
    Wake { node: u8 },
    /// A node crashes and restarts. It loses at most `lost` records, and no acknowledged ones.
    Crash { node: u8, lost: u8 },
    /// A node restarts with an empty disk.
    Wipe { node: u8 },
}

/// A change of a number. Both kinds wrap around, so that one byte gives the highest numbers.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Edit {
    /// Adds to it.
    Add(i64),
    /// Replaces it.
    Set(i64),
}

/// The first byte of an input. Its two lowest bits select the size of the cluster, and the others its limits.
#[derive(Clone, Copy)]
pub(crate) struct Choice(u8);

impl Choice {
    /// Two to five nodes.
    pub(crate) fn ids(self) -> impl Iterator<Item = NodeId> {
        (1..=2 + u64::from(self.0 % 4)).map(NodeId)
    }

    pub(crate) fn pick<T: Copy>(self, bit: u8, values: [T; 2]) -> T {
        values[usize::from(self.0 >> bit & 1)]
    }
}

/// A protocol with a caller.
pub(crate) trait Member:
    Protocol<Machine: Machine<Message: Clone + Serialize + DeserializeOwned>>
{
    /// A command in a form that takes few bytes.
    type Action: DeserializeOwned;

    fn new(id: NodeId, choice: Choice) -> Self;

    /// The disk with which this node begins a run. A wipe leaves an empty one.
    fn first_disk(&self) -> ImageOf<Self> {
        Default::default()
    }

    fn submit(
        &mut self,
        machine: &mut Self::Machine,
        now: Time,
        tag: Tag,
        action: Self::Action,
        out: &mut OutboxOf<Self::Machine>,
    );

    /// The response to an event that the caller still owes.
    fn owed_action(&self) -> Option<Self::Action> {
        None
    }
}

pub(crate) fn payload(length: impl Into<usize>) -> Bytes {
    vec![b'p'; length.into()].into()
}

/// Whether a set of the first eight nodes contains this one.
pub(crate) fn contains(set: u8, id: NodeId) -> bool {
    (1..=8).contains(&id.0) && set >> (id.0 - 1) & 1 == 1
}

pub(crate) fn run<P: Member>(data: &[u8]) {
    let Some((choice, rest)) = data.split_first() else { return };
    let mut cluster = Cluster::<P>::new(Choice(*choice));
    for turn in values(rest) {
        if cluster.steps >= STEPS_MAX {
            break;
        }
        cluster.play(turn);
    }

    for node in &mut cluster.nodes {
        node.check_checkpoint();
        node.crash(cluster.now, 0);
        node.wake(cluster.now);
    }
}

#[derive(Clone)]
struct Envelope<M> {
    from: NodeId,
    to: NodeId,
    message: M,
}

struct Cluster<P: Member> {
    choice: Choice,
    nodes: Vec<Node<P>>,
    now: Time,
    steps: u32,
    /// All messages that were sent. Those from `next_message` on are in flight.
    messages: Vec<Envelope<MessageOf<P>>>,
    next_message: usize,
    cut_from: u8,
    cut_to: u8,
    stalled_disks: u8,
}

impl<P: Member> Cluster<P> {
    fn new(choice: Choice) -> Self {
        let mut cluster = Self {
            choice,
            nodes: Vec::new(),
            now: START,
            steps: 0,
            messages: Vec::new(),
            next_message: 0,
            cut_from: 0,
            cut_to: 0,
            stalled_disks: 0,
        };
        cluster.nodes = choice.ids().map(|id| cluster.new_node(id, P::first_disk)).collect();
        cluster
    }

    /// No two starts in a run have the same seed.
    fn new_node(&self, id: NodeId, disk_of: fn(&P) -> ImageOf<P>) -> Node<P> {
        let seed = id.0 << 32 | u64::from(self.steps) << 16;
        let member = P::new(id, self.choice);
        let disk = disk_of(&member);
        Node::with_disk(id, member, disk, seed, self.now)
    }

    fn play(&mut self, turn: Turn<MessageOf<P>, P::Action>) {
        self.begin_step();
        let now = self.now;
        match turn {
            Turn::Run(steps) => self.run(steps),
            Turn::Submit { node, action } => submit(self.node(node), now, action),
            Turn::Forge { node, from, message } => self.node(node).receive(now, NodeId(from.into()), message),
            Turn::Replay { age } => {
                if let Some(envelope) = self.sent_before(age) {
                    self.deliver(envelope);
                }
            }
            Turn::Alter { age, position, edit } => {
                let Some(envelope) = self.sent_before(age) else { return };
                if let Some(message) = altered(&envelope.message, position, edit) {
                    self.deliver(Envelope { message, ..envelope });
                }
            }
            Turn::Partial { node, from } => self.node(node).receive_partial(now, NodeId(from.into())),
            Turn::Lose => self.next_message = self.messages.len().min(self.next_message + 1),
            Turn::Cut { from, to } => {
                self.cut_from = from;
                self.cut_to = to;
            }
            Turn::StallDisks(nodes) => self.stalled_disks = nodes,
            Turn::Sync { node, behind } => {
                let node = self.node(node);
                let ticket = node.issued().0.wrapping_add_signed(-i64::from(behind));
                node.acknowledge(now, Ticket(ticket));
            }
            Turn::Wait(millis) => self.now = now + Duration::from_millis(millis.into()),
            Turn::Wake { node } => self.node(node).wake(now),
            Turn::Crash { node, lost } => self.node(node).crash(now, lost.into()),
            Turn::Wipe { node } => {
                let id = self.node(node).id();
                *self.node(node) = self.new_node(id, |_| Default::default());
            }
        }
    }

    /// Puts the messages of the previous step in flight.
    fn begin_step(&mut self) {
        self.steps += 1;
        self.now += STEP;
        for node in &mut self.nodes {
            for (to, message) in node.take_sent() {
                self.messages.push(Envelope { from: node.id(), to, message });
            }
        }
    }

    fn node(&mut self, index: u8) -> &mut Node<P> {
        let size = self.nodes.len();
        &mut self.nodes[usize::from(index) % size]
    }

    fn sent_before(&self, age: u8) -> Option<Envelope<MessageOf<P>>> {
        self.messages.iter().nth_back(age.into()).cloned()
    }

    fn deliver(&mut self, Envelope { from, to, message }: Envelope<MessageOf<P>>) {
        if let Some(node) = self.nodes.iter_mut().find(|node| node.id() == to) {
            node.receive(self.now, from, message);
        }
    }

    fn run(&mut self, steps: u8) {
        for _ in 0..steps {
            self.run_step();
            self.begin_step();
        }
    }

    /// Messages come first, then callers and disks, and then the earliest timer.
    fn run_step(&mut self) {
        while let Some(envelope) = self.messages.get(self.next_message) {
            self.next_message += 1;
            let exists = self.nodes.iter().any(|node| node.id() == envelope.to);
            let is_cut = contains(self.cut_from, envelope.from) || contains(self.cut_to, envelope.to);
            if exists && !is_cut {
                self.deliver(envelope.clone());
                return;
            }
        }

        for node in &mut self.nodes {
            if let Some(action) = node.protocol().owed_action() {
                submit(node, self.now, action);
                return;
            }
            if node.awaits_disk() && !contains(self.stalled_disks, node.id()) {
                node.acknowledge(self.now, node.issued());
                return;
            }
        }

        let timers = self.nodes.iter_mut().filter_map(|node| Some((node.deadline()?, node)));
        let Some((due, node)) = timers.min_by_key(|(due, _)| *due) else { return };
        if due < Time::MAX {
            self.now = self.now.max(due);
            node.wake(self.now);
        }
    }
}

fn submit<P: Member>(node: &mut Node<P>, now: Time, action: P::Action) {
    node.submit(now, |member, machine, tag, out| member.submit(machine, now, tag, action, out));
}

/// Changes one of the varints of which postcard's encoding consists. Returns `None` if the result is no message.
fn altered<M: Serialize + DeserializeOwned>(message: &M, position: u8, edit: Edit) -> Option<M> {
    let mut numbers: Vec<u64> = values(&encode(message)).collect();
    let index = usize::from(position).checked_rem(numbers.len())?;
    numbers[index] = match edit {
        Edit::Add(difference) => numbers[index].wrapping_add_signed(difference),
        Edit::Set(number) => 0_u64.wrapping_add_signed(number),
    };

    // Another variant or a longer list needs further fields.
    numbers.extend([0; 16]);
    let bytes: Vec<u8> = numbers.iter().flat_map(encode).collect();
    postcard::from_bytes(&bytes).ok()
}
