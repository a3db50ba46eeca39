//! Replicated registers, in schemes that are correct or have well-known flaws. Nothing is written to disk, so
//! a crashed node stays down.

use core::{convert::Infallible, hash::Hash as _, time::Duration};
use std::collections::{BTreeMap, BTreeSet};

use quorate_consistency::spec::Access;
use quorate_machine::{Clock, Durable, Input, InputOf, Machine, NodeId, OutboxOf, Seed, Tag, Time};

/// A replication scheme.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scheme {
    pub via: Via,
    pub stamp: Stamp,
    /// The write quorum. If this is one, the other nodes receive writes only by periodic anti-entropy.
    pub write: usize,
    /// The read quorum.
    pub read: usize,
    pub reads: Reads,
}

/// The node that executes operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Via {
    /// The node that receives the request.
    Any,
    /// The first node.
    Primary,
    /// An elected leader. Its followers abandon it after a timeout without messages.
    Holder,
}

/// How new versions are chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stamp {
    /// By the node's clock.
    Clock,
    /// Higher than all versions found.
    Above,
}

/// How reads are answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reads {
    /// With the newest value found, after enough nodes have stored it (Attiya, Bar-Noy and Dolev, 1995).
    WrittenBack,
    /// With the newest value found.
    Found,
    /// With the local value of the node that receives the request, whichever node executes writes.
    Local,
    /// With the leader's local value, while it has a lease according to its own clock.
    Leased,
}

/// A number and the node that chose it. The initial version has node 0.
pub type Version = (u64, u64);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Cell {
    pub version: Version,
    pub value: u64,
}

/// The registers of a node, by key.
type Held = BTreeMap<u64, Cell>;

/// A message between replicas. `op` is the number of an operation on the node that has sent the request, and
/// `held` has all registers of the sender.
#[derive(Clone, Debug)]
pub enum Message {
    /// The coordinator asks for the receiver's registers.
    Ask { op: u64 },
    /// The response to `Ask`.
    Answer { op: u64, held: Held },
    /// The receiver must merge these registers. Without an operation this is anti-entropy, and needs no
    /// response.
    Store { op: Option<u64>, held: Held },
    /// The response to `Store`.
    Stored { op: u64 },
    /// A client's operation, for the coordinator to execute.
    Forward { op: u64, access: Access<u64, u64> },
    /// The response to `Forward`.
    Done { op: u64, cell: Cell, held: Held },
    /// A heartbeat with its number. The sender leads, or offers to.
    Follow { pulse: u64 },
    /// The response to `Follow`.
    Followed { pulse: u64, held: Held },
}

/// The answer to a read or a write: the value that was read or written.
#[derive(Clone, Debug)]
pub struct Event {
    pub tag: Tag,
    pub cell: Cell,
}

#[derive(Clone, Debug)]
pub struct Config {
    pub id: NodeId,
    pub nodes: u64,
    pub scheme: Scheme,
}

#[derive(Clone, Copy, Debug)]
enum Client {
    Local(Tag),
    /// The node that has forwarded the operation, and the operation's number there.
    Remote(NodeId, u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Waits until there is a node to follow.
    Waiting,
    /// Waits for the coordinator's result.
    Forwarded,
    /// Waits for a read quorum.
    Querying,
    /// Waits for a write quorum.
    Storing,
    /// Waits for a lease.
    Lease,
}

#[derive(Clone, Debug)]
struct Operation {
    client: Client,
    access: Access<u64, u64>,
    phase: Phase,
    /// The nodes that have answered, including this one.
    from: BTreeSet<NodeId>,
    /// The answer.
    cell: Cell,
}

const TICK: Duration = Duration::from_millis(20);
/// How often nodes send their values to the others.
const GOSSIP_TICKS: u64 = 40;
/// After this long without a message, a node stops following the leader.
const TIMEOUT: Duration = Duration::from_millis(300);
/// How long the leader may rely on its followers. This is shorter than `TIMEOUT`, because clocks drift.
const LEASE: Duration = Duration::from_millis(200);
/// Nodes offer to lead at different times.
const STAGGER: Duration = Duration::from_millis(60);

#[derive(Clone)]
pub struct Replica {
    config: Config,
    clock: Clock,
    held: Held,
    /// The operations in progress, by their numbers.
    open: BTreeMap<u64, Operation>,
    /// How many operations have begun on this node.
    ops: u64,
    /// The highest version number that this node has chosen.
    issued: u64,
    ticks: u64,
    next_tick: Time,
    /// The node that this one follows.
    leader: Option<NodeId>,
    /// When this node last heard from the leader. If it is the leader, when a majority last followed it.
    last_contact: Time,
    /// When each heartbeat was sent.
    heartbeats: BTreeMap<u64, Time>,
    /// When the latest heartbeat that each other node has answered was sent.
    followed: BTreeMap<NodeId, Time>,
}

impl Machine for Replica {
    type Message = Message;
    type Command = Access<u64, u64>;
    type Record = ();
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let now = self.clock.advance(now);
        match input {
            Input::Submit { tag, command } => self.begin(now, Client::Local(tag), command, out),
            Input::Receive { from, message } => self.on_message(now, from, message, out),
            Input::Wake if now >= self.next_tick => self.on_tick(now, out),
            Input::Wake | Input::Persisted(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        Some(self.next_tick)
    }

    fn digest(&self, mut hasher: &mut dyn core::hash::Hasher) {
        (&self.held, self.open.keys().collect::<Vec<_>>(), self.issued).hash(&mut hasher);
        self.leader.hash(&mut hasher);
    }
}

impl Durable for Replica {
    type Config = Config;
    type Image = ();
    type Error = Infallible;

    fn absorb((): &mut (), (): ()) -> Result<(), Infallible> {
        Ok(())
    }

    fn recover(config: Config, (): (), _: Seed, now: Time) -> Result<Self, Infallible> {
        Ok(Self {
            config,
            clock: Clock::starting(now),
            held: Held::new(),
            open: BTreeMap::new(),
            ops: 0,
            issued: 0,
            ticks: 0,
            next_tick: now + TICK,
            leader: None,
            last_contact: now,
            heartbeats: BTreeMap::new(),
            followed: BTreeMap::new(),
        })
    }

    fn checkpoint(&self, _: &mut dyn FnMut(())) {}
}

impl Replica {
    fn others(&self) -> impl Iterator<Item = NodeId> + use<> {
        let id = self.config.id;
        (1..=self.config.nodes).map(NodeId).filter(move |node| *node != id)
    }

    fn majority(&self) -> usize {
        usize::try_from(self.config.nodes).unwrap_or(0) / 2 + 1
    }

    /// The node that executes operations, if it is known.
    fn coordinator(&self) -> Option<NodeId> {
        match self.config.scheme.via {
            Via::Any => Some(self.config.id),
            Via::Primary => Some(NodeId(1)),
            Via::Holder => self.leader,
        }
    }

    fn merge(&mut self, held: &Held) {
        for (key, cell) in held {
            let known = self.held.entry(*key).or_default();
            *known = (*known).max(*cell);
        }
    }

    fn begin(&mut self, now: Time, client: Client, access: Access<u64, u64>, out: &mut OutboxOf<Self>) {
        let op = self.ops;
        self.ops += 1;
        let open =
            Operation { client, access, phase: Phase::Waiting, from: BTreeSet::new(), cell: Cell::default() };
        self.open.insert(op, open);
        self.advance(now, op, out);
    }

    /// Continues a waiting operation, if that is possible now.
    fn advance(&mut self, now: Time, op: u64, out: &mut OutboxOf<Self>) {
        let id = self.config.id;
        let coordinator = self.coordinator();
        let scheme = self.config.scheme;
        let Some(open) = self.open.get_mut(&op) else { return };
        open.from = BTreeSet::from([id]);

        match (&open.access, coordinator) {
            (Access::Read(key), _) if scheme.reads == Reads::Local => {
                open.cell = self.held.get(key).copied().unwrap_or_default();
                self.finish(op, out);
            }
            (_, None) => {}
            (access, Some(coordinator)) if coordinator != id => {
                let access = access.clone();
                open.phase = Phase::Forwarded;
                out.send(coordinator, Message::Forward { op, access });
            }
            (Access::Read(_), Some(_)) if scheme.reads == Reads::Leased => {
                open.phase = Phase::Lease;
                self.read_by_lease(now, op, out);
            }
            (Access::Write(..), Some(_)) if scheme.stamp == Stamp::Clock => self.store(now, op, out),
            (_, Some(_)) => {
                open.phase = Phase::Querying;
                if scheme.read > 1 {
                    for node in self.others() {
                        out.send(node, Message::Ask { op });
                    }
                } else {
                    self.on_read_quorum(now, op, out);
                }
            }
        }
    }

    /// Continues an operation whose query a read quorum has answered.
    fn on_read_quorum(&mut self, now: Time, op: u64, out: &mut OutboxOf<Self>) {
        let reads = self.config.scheme.reads;
        let Some(open) = self.open.get_mut(&op) else { return };
        if let Access::Read(key) = open.access {
            open.cell = self.held.get(&key).copied().unwrap_or_default();
            if reads != Reads::WrittenBack {
                self.finish(op, out);
                return;
            }
        }

        self.store(now, op, out);
    }

    /// Gives a write its version, and sends the registers to a write quorum. A read writes them back
    /// unchanged.
    fn store(&mut self, now: Time, op: u64, out: &mut OutboxOf<Self>) {
        let id = self.config.id;
        let scheme = self.config.scheme;
        let highest = self.held.values().map(|cell| cell.version.0).max().unwrap_or(0);
        let Some(open) = self.open.get_mut(&op) else { return };
        open.phase = Phase::Storing;
        open.from = BTreeSet::from([id]);

        if let Access::Write(key, value) = open.access {
            let least = if scheme.stamp == Stamp::Clock { now.as_nanos() } else { highest + 1 };
            self.issued = least.max(self.issued + 1);
            open.cell = Cell { version: (self.issued, id.0), value };
            let known = self.held.entry(key).or_default();
            *known = open.cell.max(*known);
        }

        if scheme.write == 1 {
            self.finish(op, out);
            return;
        }

        let held = self.held.clone();
        for node in self.others() {
            out.send(node, Message::Store { op: Some(op), held: held.clone() });
        }
    }

    fn finish(&mut self, op: u64, out: &mut OutboxOf<Self>) {
        let Some(Operation { client, cell, .. }) = self.open.remove(&op) else { return };
        match client {
            Client::Local(tag) => out.emit(Event { tag, cell }),
            Client::Remote(node, op) => out.send(node, Message::Done { op, cell, held: self.held.clone() }),
        }
    }

    /// A lease guarantees that no other node has written. A write of this node that is still in progress may
    /// fail, so it does not count.
    fn read_by_lease(&mut self, now: Time, op: u64, out: &mut OutboxOf<Self>) {
        // The leader counts itself, and each follower that has answered within a lease.
        let supporters = self.followed.values().filter(|at| **at + LEASE > now).count() + 1;
        let is_writing = self.open.values().any(|open| open.phase == Phase::Storing);
        if supporters < self.majority() || is_writing || self.coordinator() != Some(self.config.id) {
            return;
        }

        if let Some(open) = self.open.get_mut(&op)
            && let Access::Read(key) = open.access
        {
            open.cell = self.held.get(&key).copied().unwrap_or_default();
            self.finish(op, out);
        }
    }

    fn on_message(&mut self, now: Time, from: NodeId, message: Message, out: &mut OutboxOf<Self>) {
        let is_from_coordinator = self.config.scheme.via == Via::Any || self.coordinator() == Some(from);
        match message {
            Message::Ask { op } if is_from_coordinator => {
                out.send(from, Message::Answer { op, held: self.held.clone() });
            }
            Message::Store { op, held } if is_from_coordinator => {
                self.merge(&held);
                if let Some(op) = op {
                    out.send(from, Message::Stored { op });
                }
            }
            Message::Ask { .. } | Message::Store { .. } => {}
            Message::Answer { op, held } => {
                self.merge(&held);
                if self.count_response(op, from, Phase::Querying, self.config.scheme.read) {
                    self.on_read_quorum(now, op, out);
                }
            }
            Message::Stored { op } => {
                if self.count_response(op, from, Phase::Storing, self.config.scheme.write) {
                    self.finish(op, out);
                }
            }
            Message::Forward { op, access } => self.begin(now, Client::Remote(from, op), access, out),
            Message::Done { op, cell, held } => {
                // So that the client reads its own write at this node.
                if self.config.scheme.reads == Reads::Local {
                    self.merge(&held);
                }
                if let Some(open) = self.open.get_mut(&op) {
                    open.cell = cell;
                    self.finish(op, out);
                }
            }
            Message::Follow { pulse } => {
                if self.coordinator() == Some(from) || self.has_no_live_leader(now) {
                    self.leader = Some(from);
                    self.last_contact = now;
                    out.send(from, Message::Followed { pulse, held: self.held.clone() });
                }
            }
            Message::Followed { pulse, held } => {
                self.merge(&held);
                if let Some(sent) = self.heartbeats.get(&pulse) {
                    let latest = self.followed.entry(from).or_default();
                    *latest = (*latest).max(*sent);
                }
            }
        }
    }

    /// Counts an answer. Returns whether there are enough now.
    fn count_response(&mut self, op: u64, from: NodeId, phase: Phase, needed: usize) -> bool {
        let Some(open) = self.open.get_mut(&op).filter(|open| open.phase == phase) else { return false };
        open.from.insert(from);
        open.from.len() >= needed
    }

    fn has_no_live_leader(&self, now: Time) -> bool {
        self.leader.is_none() || self.last_contact + TIMEOUT <= now
    }

    fn on_tick(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        self.next_tick = now + TICK;
        self.ticks += 1;
        if self.config.scheme.via == Via::Holder {
            self.lead(now, out);
        }

        if self.ticks.is_multiple_of(GOSSIP_TICKS) {
            let held = self.held.clone();
            for node in self.others() {
                out.send(node, Message::Store { op: None, held: held.clone() });
            }
        }

        // Retry the waiting operations. Forwarded reads are sent again too, because the leader may have
        // changed.
        let waiting = self.open.iter().filter(|(_, open)| match open.phase {
            Phase::Waiting | Phase::Lease => true,
            Phase::Forwarded => matches!(open.access, Access::Read(_)),
            Phase::Querying | Phase::Storing => false,
        });

        for op in waiting.map(|(op, _)| *op).collect::<Vec<_>>() {
            self.advance(now, op, out);
        }
    }

    /// Renews the leadership, or asks the others to follow.
    fn lead(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let id = self.config.id;
        let timeout = if self.leader.is_some() { TIMEOUT } else { Duration::ZERO };
        if self.coordinator() == Some(id) {
            let mut answered: Vec<Time> = self.followed.values().copied().collect();
            answered.sort_unstable();
            // The leader is part of its own majority, so it needs one follower less.
            let quorum = answered.len().checked_sub(self.majority() - 1).and_then(|at| answered.get(at));
            self.last_contact = quorum.copied().unwrap_or_default().max(self.last_contact);
        }

        let stagger = STAGGER * u32::try_from(id.0).unwrap_or(0);
        if self.last_contact + timeout + stagger <= now {
            self.leader = Some(id);
            self.last_contact = now;
            self.followed.clear();
        }

        if self.coordinator() == Some(id) {
            self.heartbeats.insert(self.ticks, now);
            self.heartbeats.retain(|_, sent| *sent + TIMEOUT > now);
            for node in self.others() {
                out.send(node, Message::Follow { pulse: self.ticks });
            }
        }
    }
}
