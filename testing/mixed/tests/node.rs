//! One state machine type for both logs and both versions, so that they can run in one `Lab`. Its messages and
//! records are encoded bytes.

use std::{convert::Infallible, hash::Hasher};

use quorate_machine::{Durable, InputOf, Machine, NodeId, OutboxOf, Seed, Tag, Time};

use crate::{current, released, settings::Settings};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Version {
    Released,
    Current,
}

/// The arguments of one start of a node.
#[derive(Clone, Copy, Debug)]
pub struct Start {
    pub id: NodeId,
    pub version: Version,
    pub settings: Settings,
    /// The last index in the application's state.
    pub applied: u64,
    /// With 1, an empty WAL counts as one that has run without an identity, so it has the id zero.
    pub incarnation_min: u64,
}

/// An encoded message. The state machines see only the bytes.
#[derive(Clone, Debug)]
pub struct Packet {
    pub sender: Version,
    pub bytes: Vec<u8>,
}

#[derive(Debug)]
pub enum Request {
    NewCluster,
    Write(Vec<Vec<u8>>),
    Read,
    Compact { upto: u64, state: Vec<u8> },
    Change { id: NodeId, to: Membership },
    Transfer(NodeId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Membership {
    Voter,
    Learner,
    Absent,
}

#[derive(Debug)]
pub enum Report {
    /// The data of each entry, if it has any.
    Committed {
        first: u64,
        entries: Vec<Option<Vec<u8>>>,
    },
    Restore {
        upto: u64,
        state: Vec<u8>,
    },
    SnapshotNeeded {
        upto: u64,
    },
    Removed,
    /// A message of the other version has arrived.
    Received(Packet),
    Succeeded(Tag),
    Rejected(Tag),
    Unknown(Tag),
}

#[derive(Debug, Default)]
pub struct Status {
    pub is_leader: bool,
    pub committed: u64,
    pub last: u64,
    pub voters: Vec<NodeId>,
    pub learners: Vec<NodeId>,
    pub is_changing: bool,
    /// How many messages the node has ignored because no correct peer would send them.
    pub invalid_messages: u64,
}

impl Status {
    pub fn members(&self) -> Vec<NodeId> {
        [self.voters.as_slice(), &self.learners].concat()
    }

    pub fn membership(&self, id: NodeId) -> Membership {
        if self.voters.contains(&id) {
            Membership::Voter
        } else if self.learners.contains(&id) {
            Membership::Learner
        } else {
            Membership::Absent
        }
    }

    pub fn voters_after(&self, id: NodeId, to: Membership) -> Vec<NodeId> {
        let mut voters = self.voters.clone();
        voters.retain(|voter| *voter != id);
        if to == Membership::Voter {
            voters.push(id);
        }
        voters
    }
}

/// A running node of one protocol and version.
pub trait Process {
    fn step(&mut self, now: Time, input: InputOf<Node>, out: &mut OutboxOf<Node>);
    fn deadline(&self) -> Option<Time>;
    fn checkpoint(&self, record: &mut dyn FnMut(Vec<u8>));
    fn status(&self) -> Status;
}

pub struct Node(Box<dyn Process>);

impl Node {
    pub fn status(&self) -> Status {
        self.0.status()
    }
}

impl Machine for Node {
    type Message = Packet;
    type Command = Request;
    type Record = Vec<u8>;
    type Event = Report;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        self.0.step(now, input, out);
    }

    fn deadline(&self) -> Option<Time> {
        self.0.deadline()
    }

    /// A `Lab` does not compare states.
    fn digest(&self, _: &mut dyn Hasher) {}
}

impl Durable for Node {
    type Config = Start;
    type Image = Vec<Vec<u8>>;
    type Error = Infallible;

    fn absorb(wal: &mut Self::Image, record: Vec<u8>) -> Result<(), Infallible> {
        wal.push(record);
        Ok(())
    }

    fn recover(start: Start, wal: Self::Image, seed: Seed, now: Time) -> Result<Self, Infallible> {
        let process = match start.version {
            Version::Released => released::start(&start, &wal, &seed, now),
            Version::Current => current::start(&start, &wal, &seed, now),
        };
        Ok(Self(process))
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Vec<u8>)) {
        self.0.checkpoint(record);
    }
}
