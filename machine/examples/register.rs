//! A register that one node writes and a majority stores.

extern crate alloc;

use alloc::{collections::VecDeque, vec, vec::Vec};
use core::{
    convert::Infallible,
    hash::{Hash, Hasher},
    time::Duration,
};

use quorate_machine::{
    Clock, Durable, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Seed, Tag, Ticket, Time,
};

/// One node of a register that `Config::writer` writes and a majority stores.
#[derive(Clone, Debug, PartialEq)]
pub struct Register {
    config: Config,
    clock: Clock,
    /// The newest version that this node has, durable or not.
    latest: Version,
    /// The newest version that this node has on disk: the only one it may acknowledge.
    durable: Version,
    /// Records that are not durable yet.
    unsynced: VecDeque<(Ticket, Version)>,
    /// The writer's state: the nodes that store `latest`, the outstanding command, and when to retransmit.
    stored_by: Vec<NodeId>,
    waiting: Option<Tag>,
    resend_at: Option<Time>,
}

/// The settings of one node.
#[derive(Clone, Debug)]
pub struct Config {
    /// This node's id.
    pub id: NodeId,
    /// The node that writes.
    pub writer: NodeId,
    /// All nodes.
    pub members: Vec<NodeId>,
    /// How long to wait for responses before retransmitting.
    pub resend_after: Duration,
}

/// A value with its version number. Only the writer creates new versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version {
    /// The version number, from 1.
    pub number: u64,
    /// The value.
    pub value: u64,
}

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Hash)]
pub enum Message {
    /// From the writer: store this version.
    Store(Version),
    /// From the others: this version is on disk.
    Stored {
        /// The version number.
        number: u64,
    },
}

/// A report to the local caller.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// A majority has the version on disk.
    Written {
        /// The caller's tag.
        tag: Tag,
        /// The stored version.
        version: Version,
    },
    /// Nothing has changed: this node is not the writer, or another write is in progress.
    Refused {
        /// The caller's tag.
        tag: Tag,
        /// The value of the command.
        value: u64,
    },
}

impl Machine for Register {
    type Message = Message;
    type Command = u64;
    type Record = Version;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let now = self.clock.advance(now);
        match input {
            Input::Receive { from, message: Message::Store(version) } => self.on_store(from, version, out),
            Input::Receive { from, message: Message::Stored { number } } => self.on_stored(from, number, out),
            Input::Submit { tag, command: value } => self.on_write(tag, value, out),
            Input::Persisted(ticket) => self.on_persisted(now, ticket, out),
            Input::Wake => self.on_wake(now, out),
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.resend_at
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.latest, self.durable, &self.stored_by, self.unsynced.len()).hash(&mut hasher);
        (self.waiting.is_some(), self.resend_at.is_some()).hash(&mut hasher);
    }
}

impl Register {
    fn on_write(&mut self, tag: Tag, value: u64, out: &mut OutboxOf<Self>) {
        if !self.is_writer() || self.waiting.is_some() || self.latest.number == u64::MAX {
            out.emit(Event::Refused { tag, value });
            return;
        }

        self.waiting = Some(tag);
        self.stored_by.clear();
        self.resend_at = None;
        let version = Version { number: self.latest.number + 1, value };
        self.persist(version, out); // on_persisted sends it to the peers, not earlier
    }

    fn on_store(&mut self, from: NodeId, version: Version, out: &mut OutboxOf<Self>) {
        if from != self.config.writer || self.is_writer() {
            return; // ignore an invalid message
        }

        if version.number > self.latest.number {
            self.persist(version, out); // on_persisted sends the response, not earlier
        } else if version.number <= self.durable.number {
            out.send(from, Message::Stored { number: version.number });
        }
    }

    fn on_stored(&mut self, from: NodeId, number: u64, out: &mut OutboxOf<Self>) {
        if number == self.latest.number && self.config.members.contains(&from) {
            self.count(from, out);
        }
    }

    fn on_persisted(&mut self, now: Time, ticket: Ticket, out: &mut OutboxOf<Self>) {
        if !out.has_issued(ticket) {
            return;
        }

        let before = self.durable;
        let covered = self.unsynced.partition_point(|(issued, _)| *issued <= ticket);
        for (_, version) in self.unsynced.drain(..covered) {
            self.durable = version;
        }
        if self.durable == before {
            return; // a duplicate acknowledgement
        }

        if self.is_writer() {
            self.resend_at = Some(now); // the next Wake, which comes immediately, sends to the peers
            self.count(self.config.id, out); // the writer's own copy counts from now on
        } else {
            out.send(self.config.writer, Message::Stored { number: self.durable.number });
        }
    }

    fn on_wake(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        if self.resend_at.is_none_or(|at| now < at) {
            return; // woken too early
        }

        for peer in self.config.members.iter().filter(|peer| **peer != self.config.id) {
            if !self.stored_by.contains(peer) {
                out.send(*peer, Message::Store(self.latest));
            }
        }
        self.resend_at = Some(now + self.config.resend_after);
    }

    fn count(&mut self, node: NodeId, out: &mut OutboxOf<Self>) {
        if !self.stored_by.contains(&node) {
            self.stored_by.push(node);
            self.stored_by.sort();
        }

        let on_disk_here = self.durable == self.latest;
        if on_disk_here
            && self.stored_by.len() > self.config.members.len() / 2
            && let Some(tag) = self.waiting.take()
        {
            out.emit(Event::Written { tag, version: self.latest });
        }

        if self.stored_by.len() == self.config.members.len() {
            self.resend_at = None;
        }
    }

    fn persist(&mut self, version: Version, out: &mut OutboxOf<Self>) {
        self.latest = version;
        let ticket = out.persist(version);
        self.unsynced.push_back((ticket, version));
    }

    fn is_writer(&self) -> bool {
        self.config.id == self.config.writer
    }
}

impl PartialEq for Config {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl Durable for Register {
    type Config = Config;
    type Image = Version;
    type Error = Infallible;

    fn absorb(image: &mut Version, record: Version) -> Result<(), Self::Error> {
        *image = (*image).max(record);
        Ok(())
    }

    fn recover(config: Config, image: Version, _seed: Seed, now: Time) -> Result<Self, Self::Error> {
        let writer = config.id == config.writer;
        Ok(Self {
            clock: Clock::starting(now),
            latest: image,
            durable: image,
            unsynced: VecDeque::new(),
            stored_by: if writer { vec![config.id] } else { vec![] },
            waiting: None,
            // The previous instance may not have reached all peers, so retransmit from the first Wake on.
            resend_at: (writer && image.number > 0).then_some(now),
            config,
        })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Version)) {
        record(self.latest);
    }
}

/// Three nodes in one thread. The first two messages are lost, so that the writer retransmits.
fn main() -> Result<(), Infallible> {
    let ids = [1, 2, 3].map(NodeId);
    let mut lab: Lab<Register> = Lab::new();
    for id in ids {
        let resend_after = Duration::from_millis(5);
        lab.start(id, Config { id, writer: ids[0], members: ids.to_vec(), resend_after })?;
    }

    let mut sent = 0;
    lab.lose(move |_, _, _| {
        sent += 1;
        sent <= 2
    });

    let tag = lab.submit(ids[0], 42);
    let event = Event::Written { tag, version: Version { number: 1, value: 42 } };
    assert_eq!(lab.next_event(Duration::from_secs(1)), Some((ids[0], event)));
    assert!(lab.now() > Time::ZERO + Duration::from_millis(5));
    Ok(())
}
