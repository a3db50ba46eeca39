//! A few stores whose messages arrive only when a test says so.

use core::{fmt::Display, time::Duration};
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_machine::{Durable, Machine, NodeId, Rng, Seed, Tag, Time};
use quorate_replication::{
    Clock, Origin, Seen,
    store::{Command, Config, Copies, Event, Image, Message, Record, RecoverError, Refusal, Status, Store},
};
use quorate_subjects::replication::store::started_lab;

/// While no time passes, at most this many more messages may be in flight. Otherwise a delivery might never end.
const CAUSED_MAX: usize = 5_000;

/// A message on the network.
#[derive(Clone, Debug)]
pub(crate) struct Envelope {
    pub(crate) from: u64,
    pub(crate) to: u64,
    pub(crate) message: Message,
}

impl Envelope {
    pub(crate) const fn involves(&self, id: u64) -> bool {
        self.from == id || self.to == id
    }
}

/// Nodes 1, 2 and so on.
pub(crate) struct Lab {
    net: quorate_machine::Lab<Store>,
    configs: BTreeMap<u64, Config>,
    pub(crate) flight: Vec<Envelope>,
    events: Vec<(u64, Event)>,
    /// For each node, the members that have not responded since its members changed or its disk was wiped.
    awaited: BTreeMap<u64, BTreeSet<u64>>,
    /// The total size of the delivered messages.
    pub(crate) bytes: usize,
    /// Whether messages lose the mark of a new disk, so that only the other rules protect a read.
    pub(crate) strips_marks: bool,
}

impl Lab {
    /// Nodes that know each other.
    pub(crate) fn new(nodes: u64) -> Self {
        Self::with(nodes, |_| {})
    }

    pub(crate) fn with(nodes: u64, change: impl Fn(&mut Config)) -> Self {
        let mut configs = BTreeMap::new();
        for id in 1..=nodes {
            let mut config = Config::new(NodeId(id), (1..=nodes).map(NodeId));
            change(&mut config);
            configs.insert(id, config);
        }

        let mut lab = Self {
            net: started_lab(0, configs.values().cloned()),
            configs,
            flight: vec![],
            events: vec![],
            awaited: BTreeMap::new(),
            bytes: 0,
            strips_marks: false,
        };
        lab.net.lose(|_, _, _| true);
        for id in 1..=nodes {
            lab.net.delay_disk(NodeId(id), Duration::ZERO);
        }
        lab.work(Duration::ZERO);
        lab.meet(&lab.all());
        lab
    }

    pub(crate) fn all(&self) -> Vec<u64> {
        self.configs.keys().copied().collect()
    }

    pub(crate) fn store(&self, id: u64) -> &Store {
        self.net.node(NodeId(id)).expect("a running node")
    }

    pub(crate) fn status(&self, id: u64) -> Status {
        self.store(id).status()
    }

    pub(crate) fn origin(&self, id: u64) -> Origin {
        self.status(id).origin.expect("it has started")
    }

    pub(crate) fn receive_all(&mut self, envelopes: impl IntoIterator<Item = Envelope>) {
        for Envelope { from, to, message } in envelopes {
            self.receive(from, to, message);
        }
    }

    pub(crate) fn receive(&mut self, from: u64, to: u64, mut message: Message) {
        if let Message::Ask { round, .. } | Message::Answer { round, .. } = &mut message
            && self.strips_marks
        {
            *round &= !IS_NEW_DISK;
        }
        if matches!(message, Message::Answer { .. }) {
            self.awaited.entry(to).or_default().remove(&from);
        }
        self.net.send(NodeId(from), NodeId(to), message);
        self.work(Duration::ZERO);
    }

    /// Lets the nodes work for this time. Their messages wait in `flight`.
    pub(crate) fn work(&mut self, span: Duration) {
        self.net.run(span);
        self.assert_no_node_vouches_early();

        while let Some((id, event)) = self.net.next_event(Duration::ZERO) {
            self.events.push((id.0, event));
        }
        let sent = self.net.lost().into_iter();
        self.flight.extend(sent.map(|(from, to, message)| Envelope { from: from.0, to: to.0, message }));
    }

    fn await_all_members(&mut self, id: u64) {
        let members = self.configs[&id].members.iter().map(|member| member.0);
        self.awaited.insert(id, members.filter(|member| *member != id).collect());
    }

    fn assert_no_node_vouches_early(&self) {
        for (id, awaited) in &self.awaited {
            assert!(awaited.is_empty() || !self.status(*id).vouches, "node {id} vouches without {awaited:?}");
        }
    }

    /// Sets the latency of the node's disk.
    pub(crate) fn delay_disk(&mut self, id: u64, takes: Duration) {
        self.net.delay_disk(NodeId(id), takes);
        self.work(Duration::ZERO);
    }

    /// Freezes a process. Its inputs wait until it resumes.
    pub(crate) fn pause(&mut self, id: u64) {
        self.net.pause(NodeId(id));
    }

    pub(crate) fn resume(&mut self, id: u64) {
        self.net.resume(NodeId(id));
        self.work(Duration::ZERO);
    }

    /// The records that wait for the disk.
    pub(crate) fn unsynced(&self, id: u64) -> impl Iterator<Item = &Record> {
        self.net.unsynced(NodeId(id))
    }

    pub(crate) fn submit(&mut self, id: u64, command: Command) -> Tag {
        let tag = self.net.submit(NodeId(id), command);
        self.work(Duration::ZERO);
        tag
    }

    /// Delivers the messages that the filter allows, and those that they cause, until none is left.
    pub(crate) fn deliver(&mut self, allows: impl Fn(&Envelope) -> bool) {
        let flight_max = self.flight.len() + CAUSED_MAX;
        while let Some(at) = self.flight.iter().position(&allows) {
            assert!(self.flight.len() <= flight_max, "the messages multiply: {:?}", self.flight[at]);
            let Envelope { from, to, message } = self.flight.remove(at);
            self.bytes += postcard::to_vec(&message).map_or(0, |bytes| bytes.len());
            self.receive(from, to, message);
        }
    }

    /// The number of matching messages in flight.
    pub(crate) fn count(&self, matches: impl Fn(&Envelope) -> bool) -> usize {
        self.flight.iter().filter(|envelope| matches(envelope)).count()
    }

    /// Writes all [`KEYS`] on one node, without delivering any message.
    pub(crate) fn put_all(&mut self, id: u64, value: &'static str) {
        for key in KEYS {
            self.put(id, key, value, &nobody());
        }
    }

    /// Writes all [`KEYS`] on one node. Returns the messages in flight, which are not delivered.
    pub(crate) fn put_unsent(&mut self, id: u64, value: &'static str) -> Vec<Envelope> {
        self.put_all(id, value);
        self.flight.split_off(0)
    }

    /// Writes on one node, and loses all messages in flight.
    pub(crate) fn put_lost(&mut self, id: u64, key: &'static str, value: &'static str) {
        self.put(id, key, value, &nobody());
        self.flight.clear();
    }

    /// Writes values of 64 KiB on one node, each of which fills a message.
    pub(crate) fn write_large(&mut self, id: u64, count: usize) {
        for key in 0..count {
            self.write(id, put_large(key, 64 << 10, Copies::One));
        }
    }

    /// Restarts a node, which then requests what it lacks. The chunks stay in flight.
    pub(crate) fn begin_transfer(&mut self, id: u64) {
        self.restart(id);
        self.deliver(|envelope| !has_keys(envelope));
    }

    /// Delivers everything among these nodes, and loses all other messages.
    pub(crate) fn deliver_among(&mut self, ids: &[u64]) {
        self.deliver(|envelope| ids.contains(&envelope.from) && ids.contains(&envelope.to));
        self.flight.clear();
    }

    /// Lets time pass until the next deadline of a node.
    pub(crate) fn pass(&mut self) {
        let due = self.all().into_iter().filter_map(|id| self.store(id).deadline()).min();
        self.work(due.map_or(Duration::ZERO, |due| due.since(self.net.now())));
    }

    /// For this many tenths of a second, delivers the messages that the filter allows after each tenth.
    pub(crate) fn deliver_for(&mut self, tenths: usize, allows: impl Fn(&Envelope) -> bool) {
        for _ in 0..tenths {
            self.work(Duration::from_millis(100));
            self.deliver(&allows);
        }
    }

    /// Lets time pass until such a message is in flight, and delivers the others that the filter allows.
    pub(crate) fn pass_until(&mut self, is_awaited: fn(&Envelope) -> bool, allows: fn(&Envelope) -> bool) {
        while !self.flight.iter().any(is_awaited) {
            self.pass();
            self.deliver(|envelope| allows(envelope) && !is_awaited(envelope));
        }
    }

    /// Runs anti-entropy among these nodes until each has asked every other one.
    pub(crate) fn meet(&mut self, ids: &[u64]) {
        for _ in 0..2 * self.configs.len() {
            self.deliver_among(ids);
            self.pass();
        }
        self.deliver_among(ids);
    }

    pub(crate) fn meet_repeatedly(&mut self, ids: &[u64], times: usize) {
        for _ in 0..times {
            self.meet(ids);
        }
    }

    /// Checks that these members have recovered: each counts for reads, has no open command and no tombstone,
    /// and serves at each level.
    pub(crate) fn assert_all_serve(&mut self, members: &[u64], seed: u64) {
        for id in members {
            let status = self.status(*id);
            let is_at_rest = status.vouches && status.requests == 0 && status.tombstones == 0;
            assert!(is_at_rest, "seed {seed}: node {id} of {members:?} has {status:?}");
        }

        let mut token = nobody();
        for id in members {
            for copies in [Copies::One, Copies::Majority, Copies::All] {
                let write = self.run(*id, put("last", Some("v"), copies, &token), members);
                let Event::Stored { seen: written, .. } = write else {
                    panic!("seed {seed}: a write on node {id} ends with {write:?}")
                };

                let read = self.run(*id, get("last", copies, &written), members);
                let is_served = matches!(&read, Event::Got { values, .. } if values[..] == ["v"]);
                assert!(is_served, "seed {seed}: a read on node {id} ends with {read:?}");
                token = written;
            }
        }
    }

    /// Whether this node starts from another one's disk.
    pub(crate) fn accepts(&self, id: u64, image: Image) -> Result<(), RecoverError> {
        Store::recover(self.configs[&id].clone(), image, Seed::from_parts(0, 0), Time::ZERO).map(drop)
    }

    /// What is on the node's disk now.
    pub(crate) fn image(&self, id: u64) -> Image {
        self.net.disk(NodeId(id)).expect("its own records").clone()
    }

    /// Restarts the process with this disk.
    pub(crate) fn start_from(&mut self, id: u64, image: Image) {
        if image == Image::default() {
            self.await_all_members(id);
        } else {
            self.awaited.remove(&id); // a node cannot distinguish an old backup from its disk
        }
        self.net.replace_disk(NodeId(id), image);
        self.restart(id);
    }

    /// Restarts the process. Unsynced records are lost.
    pub(crate) fn restart(&mut self, id: u64) {
        self.net.start(NodeId(id), self.configs[&id].clone()).expect("a valid node");
        self.assert_no_node_vouches_early();
        self.delay_disk(id, Duration::ZERO);
    }

    /// The same with other members.
    pub(crate) fn restart_with(&mut self, id: u64, members: &[u64]) {
        let config = self.configs.get_mut(&id).expect("a node");
        let earlier: BTreeSet<_> = config.members.iter().map(|member| member.0).collect();
        config.members = members.iter().copied().map(NodeId).collect();

        if earlier != members.iter().copied().collect() {
            self.await_all_members(id);
        }
        self.restart(id);
    }

    /// The same with an empty disk.
    pub(crate) fn wipe(&mut self, id: u64) {
        self.start_from(id, Image::default());
    }

    /// The same with an empty disk and other members.
    pub(crate) fn wipe_with(&mut self, id: u64, members: &[u64]) {
        self.configs.get_mut(&id).expect("a node").members = members.iter().copied().map(NodeId).collect();
        self.wipe(id);
    }

    /// Names a node in `Config::lost` from the next restart on.
    pub(crate) fn declare_lost(&mut self, id: u64, lost: u64) {
        self.configs.get_mut(&id).expect("a node").lost.push(NodeId(lost));
    }

    /// Whether the node has reported that its disk was lost.
    pub(crate) fn has_reported_loss(&self, id: u64) -> bool {
        self.events.contains(&(id, Event::DiskLost))
    }

    /// The outcome of a command, if it has one.
    pub(crate) fn outcome(&self, of: Tag) -> Option<Event> {
        let mut events = self.events.iter().filter(|(_, event)| event.tag() == Some(of));
        let outcome = events.next().map(|(_, event)| event.clone());
        assert_eq!(events.next(), None, "a command has one outcome");
        outcome
    }

    /// Runs a command among these nodes to its outcome.
    pub(crate) fn run(&mut self, id: u64, command: Command, among: &[u64]) -> Event {
        let tag = self.submit(id, command);
        loop {
            self.deliver_among(among);
            match self.outcome(tag) {
                Some(event) => return event,
                None => self.pass(),
            }
        }
    }

    /// Writes on one node, without delivering any message.
    pub(crate) fn put(&mut self, id: u64, key: &'static str, value: &'static str, seen: &Seen) -> Seen {
        self.write(id, put(key, Some(value), Copies::One, seen))
    }

    /// Deletes a key on one node, without delivering any message.
    pub(crate) fn delete(&mut self, id: u64, key: &'static str, seen: &Seen) -> Seen {
        self.write(id, put(key, None, Copies::One, seen))
    }

    /// Runs a write that one node can confirm.
    pub(crate) fn write(&mut self, id: u64, command: Command) -> Seen {
        stored(self.outcome_now(id, command))
    }

    /// What one node has of a key, and the token.
    pub(crate) fn get(&mut self, id: u64, key: &'static str) -> (Vec<String>, Seen) {
        got(self.outcome_now(id, get(key, Copies::One, &Seen::default())))
    }

    /// The values that one node has of a key.
    pub(crate) fn values(&mut self, id: u64, key: &'static str) -> Vec<String> {
        self.get(id, key).0
    }

    fn outcome_now(&mut self, id: u64, command: Command) -> Event {
        let tag = self.submit(id, command);
        self.outcome(tag).expect("one node answers at once")
    }
}

pub(crate) fn get(key: &'static str, copies: Copies, seen: &Seen) -> Command {
    Command::Get { key: key.into(), copies, seen: seen.clone() }
}

pub(crate) fn put(
    key: impl Into<Bytes>,
    value: Option<&'static str>,
    copies: Copies,
    seen: &Seen,
) -> Command {
    Command::Put { key: key.into(), value: value.map(Bytes::from), copies, seen: seen.clone() }
}

/// A write of this many bytes.
pub(crate) fn put_large(key: impl Display, bytes: usize, copies: Copies) -> Command {
    Command::Put { key: key.to_string().into(), value: Some(vec![0; bytes].into()), copies, seen: nobody() }
}

pub(crate) fn got(event: Event) -> (Vec<String>, Seen) {
    match event {
        Event::Got { values, seen, .. } => {
            (values.iter().map(|value| String::from_utf8_lossy(value).into_owned()).collect(), seen)
        }
        other => panic!("a read ends with {other:?}"),
    }
}

pub(crate) fn stored(event: Event) -> Seen {
    match event {
        Event::Stored { seen, .. } => seen,
        other => panic!("a write ends with {other:?}"),
    }
}

pub(crate) fn nobody() -> Seen {
    Seen::default()
}

/// A clock with one origin.
pub(crate) fn clock(origin: Origin, count: u64) -> Clock {
    clocks(&[(origin, count)])
}

pub(crate) fn clocks(counts: &[(Origin, u64)]) -> Clock {
    let bytes = postcard::to_vec(counts).expect("an encoding has no limit");
    postcard::from_bytes(&bytes).expect("a clock")
}

/// The entries of a clock with one write of each of this many incarnations of a node.
pub(crate) fn incarnations(node: u64, count: u64) -> Vec<(Origin, u64)> {
    (0..count).map(|life| (Origin { node: NodeId(node), life }, 1)).collect()
}

/// The highest bits of a message's `round` say what is requested. They are part of the released format.
pub(crate) const KIND_MASK: u64 = 0b111 << 61;
pub(crate) const ONE_CHUNK: u64 = 0b000 << 61;
pub(crate) const GAP: u64 = 0b101 << 61;
pub(crate) const TRANSFER: u64 = 0b110 << 61;
pub(crate) const IS_NEW_DISK: u64 = 1 << 60;
/// The round of a response with a push that is sent again.
pub(crate) const RESENT_PUSH: u64 = GAP | (1 << 57);

/// A request of a node that has no writes. One for a gap names none, so it is rejected.
pub(crate) fn ask(round: u64) -> Message {
    Message::Ask { seen: Clock::default(), after: None, round }
}

pub(crate) const fn asks_for(kind: u64, envelope: &Envelope) -> bool {
    matches!(envelope.message, Message::Ask { round, .. } if round & KIND_MASK == kind)
}

pub(crate) const fn asks_for_transfer(envelope: &Envelope) -> bool {
    asks_for(TRANSFER, envelope)
}

pub(crate) const fn asks_for_next_part(envelope: &Envelope) -> bool {
    asks_for_transfer(envelope) && matches!(envelope.message, Message::Ask { after: Some(_), .. })
}

pub(crate) const fn asks_for_gap(envelope: &Envelope) -> bool {
    asks_for(GAP, envelope)
}

pub(crate) fn has_keys(envelope: &Envelope) -> bool {
    matches!(&envelope.message, Message::Tell(changes) | Message::Answer { changes, .. } if !changes.keys.is_empty())
}

pub(crate) fn refusal(event: &Event) -> Option<Refusal> {
    match event {
        Event::Refused { refusal, .. } => Some(*refusal),
        _ => None,
    }
}

pub(crate) const KEYS: [&str; 10] = ["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"];

/// Some of the members, and this one.
pub(crate) fn some(members: &[u64], rng: &mut Rng, id: u64) -> Vec<u64> {
    members.iter().copied().filter(|other| *other == id || rng.below(2) == 0).collect()
}

pub(crate) fn any<T: Copy>(rng: &mut Rng, items: &[T]) -> T {
    items[usize::try_from(rng.below(items.len() as u64)).unwrap_or(0)]
}
