//! A few nodes with a network, disks and clocks that a test controls by hand: nothing happens that the test
//! does not ask for. `quorate_machine::Lab` cannot replay the paper's figures, because its nodes share one
//! clock and time out by themselves.
#![allow(unreachable_pub, reason = "the tests of the mutants include this file too")]
#![allow(
    clippy::panic,
    clippy::wildcard_enum_match_arm,
    reason = "test helpers panic, and ignore irrelevant variants"
)]

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use quorate_machine::{
    Durable, Effect, Input, InputOf, Machine, NodeId, Outbox, OutboxOf, Seed, Tag, Ticket, Time,
};
use quorate_quorum::Voters;
use quorate_raft::{
    Body, Builder, Change, ClusterId, Command, Config, Entry, Envelope, Event, Identity, Image, Index, LogId,
    Message, Payload, Peer, RaftNode, Record, Refusal, Role, Stage, Status, Term, WalId,
};

pub const ELECTION: Duration = Duration::from_millis(300);
pub const HEARTBEAT: Duration = Duration::from_millis(50);
const CLUSTER: ClusterId = ClusterId(9);

/// A message on the network.
#[derive(Clone, Debug)]
pub struct Packet {
    pub from: NodeId,
    pub to: NodeId,
    pub message: Message,
}

struct Node {
    config: Config,
    /// `None` while the node is down.
    raft: Option<RaftNode>,
    out: OutboxOf<RaftNode>,
    /// The node's own clock.
    now: Time,
    /// When it will report a gap in its log.
    gap_due_at: Option<Time>,
    starts: u64,
    disk: Image,
    unsynced: VecDeque<(Option<Ticket>, Record)>,
    holds_disk: bool,
    events: Vec<Event>,
}

type Rule = Box<dyn Fn(&Packet) -> bool>;

pub struct Lab {
    nodes: BTreeMap<NodeId, Node>,
    /// The messages on the network, in the order in which they were sent.
    pub wire: VecDeque<Packet>,
    cluster: ClusterId,
    loses: Rule,
    tags: u64,
}

pub fn id(number: u64) -> NodeId {
    NodeId(number)
}

pub fn at(term: u64, index: u64) -> LogId {
    LogId { term: Term(term), index: Index(index) }
}

impl Lab {
    /// A cluster of `nodes` nodes that has just been created.
    pub fn new(nodes: usize) -> Self {
        Self::with(&vec![&[][..]; nodes], |_| {})
    }

    /// A new cluster that has elected n1.
    pub fn with_leader(nodes: usize) -> Self {
        let mut lab = Self::new(nodes);
        lab.elect(id(1));
        lab
    }

    /// A cluster with these logs, given as the terms of their entries. Each node is in the term of its last
    /// entry.
    pub fn of_logs(logs: &[&[u64]]) -> Self {
        Self::with(logs, |_| {})
    }

    /// Like [`of_logs`](Self::of_logs), with changes to the configuration. No membership fits into a chunk of these
    /// nodes, so their logs have only the entries that the paper's figures show.
    pub fn with(logs: &[&[u64]], adjust: impl Fn(&mut Config)) -> Self {
        Self::build(logs, |config| {
            config.snapshot_part_bytes_max = 32;
            adjust(config);
        })
    }

    /// The first nodes have just created a cluster. The others have empty WALs, and can be added.
    pub fn changing(nodes: usize, initial: u64) -> Self {
        Self::changing_with(nodes, initial, |_| {})
    }

    pub fn changing_with(nodes: usize, initial: u64, adjust: impl Fn(&mut Config)) -> Self {
        let voters = Voters::majority((1..=initial).map(NodeId)).expect("distinct ids");
        let adjust = |config: &mut Config| {
            config.voters = voters.clone();
            adjust(config);
        };
        Self::build(&vec![&[][..]; nodes], adjust)
    }

    /// Gives the initial members WALs with the id zero.
    pub fn with_id_zero(mut self) -> Self {
        self.cluster = ClusterId::ZERO;
        for id in self.ids() {
            if self.node(id).config.voters.contains(id) {
                self.restart_from(id, Image { incarnation: 1, ..Image::default() });
            }
        }
        self.run();
        self
    }

    fn build(logs: &[&[u64]], adjust: impl Fn(&mut Config)) -> Self {
        let ids = (1..).map(NodeId).take(logs.len());
        let voters = Voters::majority(ids.clone()).expect("distinct ids");
        let mut lab = Self {
            nodes: BTreeMap::new(),
            wire: VecDeque::new(),
            cluster: CLUSTER,
            loses: Box::new(|_| false),
            tags: 0,
        };
        for (id, log) in ids.zip(logs) {
            let mut config = Config {
                election_timeout: ELECTION,
                heartbeat: HEARTBEAT,
                ..Config::new(id, voters.clone())
            };
            adjust(&mut config);
            let disk = Image { identity: initial_identity(&config), ..image_of(log) };
            let node = Node {
                config,
                raft: None,
                out: Outbox::new(),
                now: Time::ZERO,
                gap_due_at: None,
                starts: 0,
                disk,
                unsynced: VecDeque::new(),
                holds_disk: false,
                events: Vec::new(),
            };
            lab.nodes.insert(id, node);
            lab.restart(id);
        }
        lab.run();
        lab
    }

    fn node(&self, id: NodeId) -> &Node {
        self.nodes.get(&id).expect("a node of the lab")
    }

    fn node_mut(&mut self, id: NodeId) -> &mut Node {
        self.nodes.get_mut(&id).expect("a node of the lab")
    }

    pub fn ids(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().collect()
    }

    pub fn raft(&self, id: NodeId) -> &RaftNode {
        self.node(id).raft.as_ref().expect("a node that is up")
    }

    pub fn raft_mut(&mut self, id: NodeId) -> &mut RaftNode {
        self.node_mut(id).raft.as_mut().expect("a node that is up")
    }

    pub fn status(&self, id: NodeId) -> Status {
        self.raft(id).status()
    }

    pub fn role(&self, id: NodeId) -> Role {
        self.status(id).role
    }

    /// The WAL on the node's disk. A node outside the lab has one too.
    pub fn wal(&self, id: NodeId) -> WalId {
        let identity = self.nodes.get(&id).and_then(|node| node.disk.identity.as_ref());
        let first = if self.cluster == ClusterId::ZERO { WalId::ZERO } else { first_wal(id) };
        identity.map_or(first, |identity| identity.own.wal)
    }

    /// A message between the current WALs of two nodes.
    pub fn packet(&self, from: NodeId, to: NodeId, term: Term, body: Body) -> Packet {
        let envelope = Envelope { cluster: self.cluster, from: self.wal(from), to: self.wal(to) };
        Packet { from, to, message: Message { envelope, term, body } }
    }

    /// The terms of the entries that the node's log holds.
    pub fn log(&self, id: NodeId) -> Vec<u64> {
        self.raft(id).entries().map(|(_, entry)| entry.term.0).collect()
    }

    /// The state that the node would recover from if it crashed now.
    pub fn disk(&self, id: NodeId) -> &Image {
        &self.node(id).disk
    }

    pub fn events(&self, id: NodeId) -> &[Event] {
        &self.node(id).events
    }

    /// The proposals delivered to the node's application, in order.
    pub fn applied(&self, id: NodeId) -> Vec<Bytes> {
        let batches = self.events(id).iter().filter_map(|event| match event {
            Event::Committed { entries, .. } => Some(entries),
            _ => None,
        });
        batches.flat_map(|entries| entries.iter().filter_map(|entry| entry.payload.data().cloned())).collect()
    }

    /// The outcome of a command, if it has one.
    pub fn outcome(&self, tag: Tag) -> Option<&Event> {
        let mut outcomes =
            self.nodes.values().flat_map(|node| &node.events).filter(|event| event.tag() == Some(tag));
        let outcome = outcomes.next();
        assert_eq!(outcomes.next(), None, "a command has one outcome");
        outcome
    }

    /// The reason for which a command was rejected, if it was.
    pub fn refusal(&self, tag: Tag) -> Option<Refusal> {
        match self.outcome(tag)? {
            Event::Rejected { error, .. } => Some(error.reason),
            _ => None,
        }
    }

    /// Whether the node has asked for a snapshot that it has not got yet.
    pub fn wants_snapshot(&self, id: NodeId) -> bool {
        let has = self.status(id).snapshot.index;
        self.events(id).iter().any(|event| matches!(event, Event::SnapshotNeeded { upto } if *upto > has))
    }
}

/// Inputs, messages, disks and crashes.
impl Lab {
    /// Feeds one input and stores its effects: messages, records and events.
    pub fn feed(&mut self, id: NodeId, input: InputOf<RaftNode>) {
        let Node { raft: Some(raft), out, now, unsynced, events, .. } =
            self.nodes.get_mut(&id).expect("a node of the lab")
        else {
            return;
        };
        raft.step(*now, input, out);
        for effect in out.drain() {
            match effect {
                Effect::Send { to, message } => self.wire.push_back(Packet { from: id, to, message }),
                Effect::Persist { ticket, record } => unsynced.push_back((ticket, record)),
                Effect::Emit(event) => events.push(event),
            }
        }
    }

    /// Feeds a message that no node has sent. It is never lost.
    pub fn inject(&mut self, from: NodeId, to: NodeId, term: Term, body: Body) {
        let message = self.packet(from, to, term, body).message;
        self.feed(to, Input::Receive { from, message });
    }

    /// Delivers messages, syncs disks, and wakes the nodes that are due now, until nothing is left to do. No
    /// time passes.
    pub fn run(&mut self) {
        for _ in 0..100_000 {
            let Some(packet) = self.next() else { return };
            self.deliver(packet);
        }
        panic!("the nodes never stop sending");
    }

    /// Wakes a node if it is due. Returns whether it was.
    pub fn flush(&mut self, id: NodeId) -> bool {
        let node = self.node(id);
        let wants = node.raft.as_ref().is_some_and(|raft| raft.deadline() <= Some(node.now));
        if wants {
            self.feed(id, Input::Wake);
            // A machine with more to do asks for the next instant.
            let node = self.node_mut(id);
            if node.raft.as_ref().is_some_and(|raft| raft.deadline() == Some(node.now.next())) {
                node.now = node.now.next();
            }
        }
        wants
    }

    /// The next message on the network. If there is none, lets nodes and disks work until there is.
    pub fn next(&mut self) -> Option<Packet> {
        while self.wire.is_empty() {
            if !self.settle() {
                return None;
            }
        }
        self.wire.pop_front()
    }

    /// Lets every node and disk do what it can do without waiting. Returns whether there was anything.
    fn settle(&mut self) -> bool {
        let mut busy = false;
        for id in self.ids() {
            busy |= self.flush(id) || self.sync_unless_held(id);
        }
        busy
    }

    pub fn deliver(&mut self, packet: Packet) {
        if !(self.loses)(&packet) {
            let is_append = is_append(&packet);
            self.feed(packet.to, Input::Receive { from: packet.from, message: packet.message });
            if is_append {
                self.note_gap(packet.to);
            }
        }
    }

    /// An append has restarted the node's election timer, so a deadline that is near is that of a gap.
    fn note_gap(&mut self, id: NodeId) {
        let node = self.node_mut(id);
        let deadline = node.raft.as_ref().and_then(RaftNode::deadline);
        node.gap_due_at = deadline.filter(|at| node.now < *at && *at <= node.now + HEARTBEAT / 5);
    }

    /// Lets the followers' wait for missing appends end.
    fn report_gaps(&mut self) {
        for id in self.ids() {
            let node = self.node_mut(id);
            let Some(due_at) = node.gap_due_at.take() else { continue };
            node.now = node.now.max(due_at);
            self.feed(id, Input::Wake);
        }
    }

    /// Removes messages from the network, so that the test can deliver them later, twice or never.
    pub fn intercept(&mut self, which: impl Fn(&Packet) -> bool) -> Vec<Packet> {
        let (taken, left) = core::mem::take(&mut self.wire).into_iter().partition(|packet| which(packet));
        self.wire = left;
        Vec::from(taken as VecDeque<Packet>)
    }

    /// Delivers the messages from `asks` to `answers`, then the responses. All other messages are lost.
    pub fn exchange(&mut self, asks: NodeId, answers: NodeId) {
        for (from, to) in [(asks, answers), (answers, asks)] {
            let packets = self.intercept(|packet| (packet.from, packet.to) == (from, to));
            self.wire.clear();
            for packet in packets {
                self.deliver(packet);
            }
            self.sync(to);
            self.flush(to);
        }
    }

    /// Loses these messages from now on.
    pub fn lose(&mut self, which: impl Fn(&Packet) -> bool + 'static) {
        self.loses = Box::new(which);
    }

    pub fn isolate(&mut self, id: NodeId) {
        self.lose(move |packet| packet.from == id || packet.to == id);
    }

    /// Loses no more messages.
    pub fn heal(&mut self) {
        self.lose(|_| false);
    }

    /// While `holds` is true, the node's disk syncs only if the test says so.
    pub fn hold_disk(&mut self, id: NodeId, holds: bool) {
        self.node_mut(id).holds_disk = holds;
    }

    /// Makes all records of the node durable and acknowledges them. Returns whether there were any.
    pub fn sync(&mut self, id: NodeId) -> bool {
        self.sync_first(id, usize::MAX)
    }

    /// The same for the first `records` records.
    pub fn sync_first(&mut self, id: NodeId, records: usize) -> bool {
        let Some(ticket) = self.write(id, records) else { return false };
        self.feed(id, Input::Persisted(ticket));
        true
    }

    /// Makes the first `records` unsynced records durable. Returns the last ticket among them.
    fn write(&mut self, id: NodeId, records: usize) -> Option<Ticket> {
        let node = self.node_mut(id);
        let mut last = None;
        for (ticket, record) in node.unsynced.drain(..records.min(node.unsynced.len())) {
            RaftNode::absorb(&mut node.disk, record).expect("the records of a node are valid");
            last = last.max(ticket);
        }
        last
    }

    fn sync_unless_held(&mut self, id: NodeId) -> bool {
        !self.node(id).holds_disk && self.sync(id)
    }

    /// Ends the node's process. The first `records_kept` unsynced records have reached the disk.
    pub fn crash(&mut self, id: NodeId, records_kept: usize) {
        self.write(id, records_kept);
        let node = self.node_mut(id);
        node.raft = None;
        node.unsynced.clear();
    }

    /// The records that a crash could lose.
    pub fn unsynced(&self, id: NodeId) -> Vec<Record> {
        self.node(id).unsynced.iter().map(|(_, record)| record.clone()).collect()
    }

    /// Starts a node again with other settings.
    pub fn restart_with(&mut self, id: NodeId, adjust: impl FnOnce(&mut Config)) {
        self.crash(id, usize::MAX);
        adjust(&mut self.node_mut(id).config);
        self.restart(id);
    }

    /// Replaces the node's disk by a checkpoint, and starts it again.
    pub fn restart_from_checkpoint(&mut self, id: NodeId) {
        let mut image = Image::default();
        self.raft(id)
            .checkpoint(&mut |record| RaftNode::absorb(&mut image, record).expect("a valid checkpoint"));
        self.restart_from(id, image);
    }

    /// Erases the node's disk, and starts it again. It has then recorded the id of its new WAL.
    pub fn wipe(&mut self, id: NodeId) {
        self.restart_from(id, Image::default());
        self.flush(id);
        self.sync(id);
    }

    pub fn restart_from(&mut self, id: NodeId, image: Image) {
        self.crash(id, 0);
        self.node_mut(id).disk = image;
        self.restart(id);
    }

    /// Starts a new process from the disk.
    pub fn restart(&mut self, id: NodeId) {
        let node = self.node_mut(id);
        node.starts += 1;
        let seed = 1000 * id.0 + node.starts;
        let raft =
            Builder::from(node.config.clone()).start(node.disk.clone(), Seed::from_parts(seed, 0), node.now);
        node.raft = Some(raft.expect("the records of a node are valid"));
        node.out = Outbox::new();
        node.holds_disk = false;
        node.events.clear();
    }
}

/// Time. Every node has its own clock.
impl Lab {
    pub fn deadline(&self, id: NodeId) -> Time {
        self.raft(id).deadline().expect("Raft always has a deadline")
    }

    /// How long a node that has just started waits for a leader before it asks for an election.
    pub fn election_timeout(&mut self, id: NodeId) -> Duration {
        while self.flush(id) || self.sync(id) {}
        self.deadline(id).since(self.node(id).now)
    }

    /// Moves the node's clock to its deadline and wakes it.
    pub fn wake_at_deadline(&mut self, id: NodeId) {
        let node = self.node_mut(id);
        if let Some(raft) = &node.raft {
            node.now = node.now.max(raft.deadline().expect("Raft always has a deadline"));
        }
        self.feed(id, Input::Wake);
    }

    /// Lets an election timeout pass on all nodes but leaders, without reaching any deadline. After that,
    /// followers grant votes again.
    pub fn pass_election_timeout(&mut self) {
        self.pass(ELECTION);
    }

    /// Moves the clocks of all nodes but leaders, up to just before their deadlines.
    pub fn pass(&mut self, time: Duration) {
        for node in self.nodes.values_mut() {
            let Some(raft) = node.raft.as_ref().filter(|raft| raft.status().role != Role::Leader) else {
                continue;
            };
            let due = raft.deadline().expect("Raft always has a deadline");
            let almost = Time::from_nanos(due.as_nanos().saturating_sub(1));
            node.now = node.now.max(almost.min(node.now + time));
        }
    }

    /// Moves the node's clock on, and wakes it.
    pub fn wait(&mut self, id: NodeId, time: Duration) {
        self.node_mut(id).now = self.node(id).now + time;
        self.feed(id, Input::Wake);
    }

    /// Lets this node's election timeout expire, and no other's.
    pub fn campaign(&mut self, id: NodeId) {
        self.run();
        self.pass_election_timeout();
        self.wake_at_deadline(id);
        self.run();
    }

    /// The same, and the node must win. It may take a second attempt if the first one only reveals a higher
    /// term.
    pub fn elect(&mut self, id: NodeId) {
        self.campaign(id);
        if self.role(id) != Role::Leader {
            self.campaign(id);
        }
        assert_eq!(self.role(id), Role::Leader, "{:?}", self.status(id));
    }

    /// Lets the leader send this many heartbeats, each with all that follows. The other nodes' clocks advance
    /// as well.
    pub fn run_heartbeats(&mut self, leader: NodeId, times: usize) {
        for _ in 0..times {
            self.pass(HEARTBEAT);
            self.wake_at_deadline(leader);
            self.run();

            self.report_gaps();
            self.run();
        }
    }
}

/// Commands and their results.
impl Lab {
    /// Submits a command without delivering any message.
    pub fn submit(&mut self, id: NodeId, command: Command) -> Tag {
        self.tags += 1;
        self.feed(id, Input::Submit { tag: Tag(self.tags), command });
        Tag(self.tags)
    }

    pub fn propose(&mut self, id: NodeId, data: &'static str) -> Tag {
        self.submit(id, propose(data))
    }

    pub fn propose_and_flush(&mut self, id: NodeId, data: &'static str) -> Tag {
        let tag = self.propose(id, data);
        self.flush(id);
        tag
    }

    pub fn propose_and_run(&mut self, id: NodeId, data: &'static str) -> Tag {
        let tag = self.propose(id, data);
        self.run();
        tag
    }

    /// Makes this many proposals, each in a batch of its own.
    pub fn propose_singly(&mut self, id: NodeId, data: &'static str, count: usize) {
        for _ in 0..count {
            self.propose_and_run(id, data);
        }
    }

    pub fn change(&mut self, id: NodeId, changes: impl IntoIterator<Item = Change>) -> Tag {
        self.submit(id, Command::ChangeMembership(changes.into_iter().collect()))
    }

    pub fn expect_checkpoints(&mut self, id: NodeId) {
        self.node_mut(id).raft.as_mut().expect("the node runs").expect_checkpoints();
    }

    /// The current voters on this node, on both sides of a change.
    pub fn voters(&self, id: NodeId) -> Vec<u64> {
        self.raft(id).members().voters().ids().iter().map(|voter| voter.0).collect()
    }

    pub fn transfer(&mut self, id: NodeId) -> Tag {
        self.submit(id, Command::TransferLeadership(None))
    }

    pub fn transfer_to(&mut self, id: NodeId, successor: NodeId) -> Tag {
        self.submit(id, Command::TransferLeadership(Some(successor)))
    }

    pub fn read(&mut self, id: NodeId) -> Tag {
        self.submit(id, Command::Read)
    }

    /// Compacts the node's log up to the delivered index, with `chunks` as the snapshot.
    pub fn compact(&mut self, id: NodeId, chunks: &[&'static str]) -> Tag {
        let upto = self.status(id).delivered;
        let chunks = chunks.iter().map(|chunk| Bytes::from_static(chunk.as_bytes())).collect();
        self.submit(id, Command::CompactChunks { upto, chunks })
    }

    pub fn assert_agreed_after_healing(&mut self, leader: NodeId, heartbeats: usize) {
        self.heal();
        self.run_heartbeats(leader, heartbeats);
        self.assert_agreed();
    }

    /// Checks that all nodes have the same log and have delivered all of it.
    pub fn assert_agreed(&self) {
        let ids = self.ids();
        let last = self.status(ids[0]).last;
        let log = self.log(ids[0]);
        for id in ids {
            let status = self.status(id);
            assert_eq!((status.last, status.delivered), (last, last.index), "{id}");
            assert!(log.ends_with(&self.log(id)) || self.log(id).ends_with(&log), "{id}: {:?}", self.log(id));
        }
    }
}

pub fn propose(data: &'static str) -> Command {
    Command::Propose(Bytes::from_static(data.as_bytes()))
}

pub fn add(number: u64, address: &str) -> Change {
    Change::AddVoter { id: id(number), address: Bytes::copy_from_slice(address.as_bytes()) }
}

pub fn add_learner(number: u64, address: &str) -> Change {
    Change::AddLearner { id: id(number), address: Bytes::copy_from_slice(address.as_bytes()) }
}

pub fn remove(number: u64) -> Change {
    Change::Remove { id: id(number) }
}

/// What an entry without a payload takes of a log or a window.
pub fn empty_entry_bytes() -> usize {
    Entry { term: Term(1), payload: Payload::Noop }.bytes_bound()
}

pub fn is_append(packet: &Packet) -> bool {
    matches!(packet.message.body, Body::Append { .. })
}

pub fn is_hello(packet: &Packet) -> bool {
    matches!(packet.message.body, Body::Hello(_))
}

pub fn carries_entries(packet: &Packet) -> bool {
    matches!(&packet.message.body, Body::Append { entries, .. } if !entries.is_empty())
}

/// Whether sender and receiver are on the same side of a partition.
pub fn within(packet: &Packet, side: &BTreeSet<NodeId>) -> bool {
    side.contains(&packet.from) == side.contains(&packet.to)
}

fn first_wal(id: NodeId) -> WalId {
    WalId(100 + id.0)
}

/// What the first start has left on the disk of an initial member.
fn initial_identity(config: &Config) -> Option<Identity> {
    if !config.voters.contains(config.id) {
        return None;
    }

    let peer = |node| Peer { node, wal: first_wal(node) };
    let mut initial: Vec<Peer> = config.voters.ids().iter().copied().map(peer).collect();
    initial.sort();
    Some(Identity { own: peer(config.id), stage: Stage::Admitted, cluster: CLUSTER, initial })
}

fn image_of(log: &[u64]) -> Image {
    let mut image = Image::default();
    let Some(term) = log.last() else { return image };
    let entries = log.iter().map(|term| Entry { term: Term(*term), payload: Payload::Noop }).collect();
    let records = [
        Record::Vote { term: Term(*term), vote: None },
        Record::Append { first: Index(1), entries, committed: Index::ZERO },
    ];
    for record in records {
        RaftNode::absorb(&mut image, record).expect("the terms of the log do not fall");
    }
    image
}
