//! A minimal program that does the job of our store's write at `Majority`. It shows how much of the cost that job needs.
//!
//! It has a WAL record on each replica before the acknowledgement, majority quorums with a timeout, causal delivery,
//! siblings, session tokens, retransmission, and a keyed hash table of byte strings. It lacks recovery, membership
//! changes, relaying, state transfer, reads, deletes, batching, admission control and limits. No disk may be lost,
//! so a clock is three integers. A token that is ahead of the node is rejected instead of waiting.

use std::{collections::VecDeque, hash::Hasher, time::Duration};

use bytes::Bytes;
use hashbrown::HashTable;
use quorate_machine::{Input, InputOf, Machine, NodeId, OutboxOf, Tag, Ticket, Time};
use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;

use crate::{
    KEYS,
    cluster::{Cluster, IDS, Replica, index_of},
};

const RETRANSMIT_AFTER: Duration = Duration::from_millis(200);
const GIVE_UP_AFTER: Duration = Duration::from_secs(5);

/// The number of writes of each node.
type Clock = [u64; 3];

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
struct Dot {
    author: usize,
    count: u64,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Token {
    clock: Clock,
    /// The version that the client's next write replaces.
    read: Option<Dot>,
}

pub(crate) struct Put {
    key: Bytes,
    value: Bytes,
    token: Token,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Write {
    author: usize,
    /// The writes that precede this one.
    after: Clock,
    key: Bytes,
    value: Bytes,
    replaces: Option<Dot>,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Message {
    Push(Write),
    /// The sender has this many of the receiver's writes on disk.
    Ack(u64),
}

/// The end of a request. It has no token if the request was rejected or has timed out.
pub(crate) struct Outcome {
    tag: Tag,
    token: Option<Token>,
}

struct Entry {
    key: Bytes,
    versions: Vec<(Dot, Bytes)>,
}

/// A local write that waits for a quorum.
struct Waiting {
    count: u64,
    tag: Tag,
    deadline: Time,
}

#[derive(Default)]
pub(crate) struct Minimal {
    /// The index of this node.
    own: usize,
    entries: HashTable<Entry>,
    durable: Clock,
    /// This includes the writes that wait for the disk.
    issued: Clock,
    unsynced: VecDeque<(Ticket, Write)>,
    /// How many local writes each node has on disk.
    acked: [u64; 3],
    unacked: VecDeque<Write>,
    retransmit_at: Option<Time>,
    waiting: VecDeque<Waiting>,
}

impl Machine for Minimal {
    type Message = Message;
    type Command = Put;
    type Record = Write;
    type Event = Outcome;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Submit { tag, command } => self.on_put(now, tag, command, out),
            Input::Receive { from, message: Message::Push(write) } => self.on_push(from, write, out),
            Input::Receive { from, message: Message::Ack(count) } => self.on_ack(now, from, count, out),
            Input::Persisted(upto) => self.on_persisted(now, upto, out),
            Input::Wake => self.on_wake(now, out),
        }
    }

    fn deadline(&self) -> Option<Time> {
        let give_up_at = self.waiting.front().map(|waiting| waiting.deadline);
        give_up_at.into_iter().chain(self.retransmit_at).min()
    }

    /// No model checker runs this program.
    fn digest(&self, _: &mut dyn Hasher) {}
}

impl Minimal {
    fn on_put(&mut self, now: Time, tag: Tag, Put { key, value, token }: Put, out: &mut OutboxOf<Self>) {
        if !descends(&self.durable, &token.clock) {
            out.emit(Outcome { tag, token: None });
            return;
        }

        self.issue(Write { author: self.own, after: self.issued, key, value, replaces: token.read }, out);
        self.waiting.push_back(Waiting { count: self.issued[self.own], tag, deadline: now + GIVE_UP_AFTER });
    }

    /// A push that arrives before its causes is dropped, and its author retransmits it.
    fn on_push(&mut self, from: NodeId, write: Write, out: &mut OutboxOf<Self>) {
        let Some(&count) = self.issued.get(write.author) else { return };
        if write.after[write.author] < count {
            out.send(from, Message::Ack(self.durable[write.author]));
        } else if descends(&self.issued, &write.after) {
            self.issue(write, out);
        }
    }

    fn on_ack(&mut self, now: Time, from: NodeId, count: u64, out: &mut OutboxOf<Self>) {
        let Some(acked) = self.acked.get_mut(index_of(from)) else { return };
        *acked = count.max(*acked);

        let [first, second, third] = self.acked;
        let on_majority = third.clamp(first.min(second), first.max(second));
        while let Some(Waiting { count, tag, .. }) =
            self.waiting.pop_front_if(|waiting| waiting.count <= on_majority)
        {
            let token = Token { clock: self.durable, read: Some(Dot { author: self.own, count }) };
            out.emit(Outcome { tag, token: Some(token) });
        }

        let on_all = first.min(second).min(third);
        while self.unacked.pop_front_if(|write| write.after[self.own] < on_all).is_some() {
            self.retransmit_at = if self.unacked.is_empty() { None } else { Some(now + RETRANSMIT_AFTER) };
        }
    }

    fn on_persisted(&mut self, now: Time, upto: Ticket, out: &mut OutboxOf<Self>) {
        while let Some((_, write)) = self.unsynced.pop_front_if(|(ticket, _)| *ticket <= upto) {
            self.apply(&write);
            if write.author != self.own {
                out.send(IDS[write.author], Message::Ack(self.durable[write.author]));
                continue;
            }

            self.acked[self.own] += 1;
            self.push(&write, out);
            self.unacked.push_back(write);
            if self.retransmit_at.is_none() {
                self.retransmit_at = Some(now + RETRANSMIT_AFTER);
            }
        }
    }

    fn on_wake(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        if self.retransmit_at.is_some_and(|at| at <= now) {
            self.retransmit_at = Some(now + RETRANSMIT_AFTER);
            for write in &self.unacked {
                self.push(write, out);
            }
        }

        while let Some(waiting) = self.waiting.pop_front_if(|waiting| waiting.deadline <= now) {
            out.emit(Outcome { tag: waiting.tag, token: None });
        }
    }

    fn issue(&mut self, write: Write, out: &mut OutboxOf<Self>) {
        self.issued[write.author] += 1;
        let ticket = out.persist(write.clone());
        self.unsynced.push_back((ticket, write));
    }

    fn apply(&mut self, write: &Write) {
        self.durable[write.author] += 1;
        let dot = Dot { author: write.author, count: self.durable[write.author] };

        let slot =
            self.entries.entry(hash(&write.key), |entry| entry.key == write.key, |entry| hash(&entry.key));
        let entry = slot.or_insert_with(|| Entry { key: write.key.clone(), versions: Vec::new() }).into_mut();
        entry.versions.retain(|(other, _)| Some(*other) != write.replaces);
        entry.versions.push((dot, write.value.clone()));
    }

    /// Sends a local write to the nodes that have not acknowledged it.
    fn push(&self, write: &Write, out: &mut OutboxOf<Self>) {
        for (id, acked) in IDS.into_iter().zip(self.acked) {
            if acked <= write.after[self.own] {
                out.send(id, Message::Push(write.clone()));
            }
        }
    }
}

impl Replica for Minimal {
    /// It only writes.
    type Request = ();
    type Token = Token;

    fn command((): (), key: Bytes, value: &Bytes, token: Token) -> Put {
        Put { key, value: value.clone(), token }
    }

    fn response(outcome: Outcome) -> Option<(Tag, Token)> {
        Some((outcome.tag, outcome.token?))
    }

    fn values(&self, key: &[u8]) -> Vec<Bytes> {
        let Some(entry) = self.entries.find(hash(key), |entry| entry.key == key) else { return Vec::new() };
        entry.versions.iter().map(|(_, value)| value.clone()).collect()
    }
}

/// Its clocks always have three origins.
pub(crate) fn cluster() -> Cluster<Minimal> {
    Cluster::new(KEYS, |id| Minimal { own: index_of(id), ..Minimal::default() })
}

fn descends(ours: &Clock, theirs: &Clock) -> bool {
    ours.iter().zip(theirs).all(|(ours, theirs)| ours >= theirs)
}

fn hash(key: &[u8]) -> u64 {
    SipHasher13::new_with_keys(7, 0).hash(key)
}
