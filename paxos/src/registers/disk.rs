use alloc::{
    collections::{BTreeMap, VecDeque},
    vec::Vec,
};
use core::hash::{Hash, Hasher};

use bytes::Bytes;
use quorate_machine::{Aside, NodeId, OutboxOf, Tag, Ticket};

use super::{
    event::Event,
    message::{Answer, Body},
    record::{Image, Record},
    state::Registers,
};
use crate::shared::{identity::Identity, timeout::pop_front_if};

/// The records that are not durable yet, and the responses that wait for them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disk {
    /// Oldest first.
    unsynced: VecDeque<(Ticket, Unsynced)>,
    /// The latest record about each register, if it is unsynced.
    latest: BTreeMap<Bytes, Ticket>,
}

#[derive(Clone, Debug, Hash)]
enum Unsynced {
    Identity,
    /// The request with this tag.
    NewCluster(Aside<Tag>),
    /// This node may use ballots up to this round.
    Rounds(u64),
    /// A promise or a vote, with at most one response for each node.
    Register {
        key: Bytes,
        owed: Vec<(NodeId, Answer)>,
    },
}

impl Registers {
    pub(crate) fn persist_identity(&mut self, identity: Identity, out: &mut OutboxOf<Self>) {
        let ticket = out.persist(Record::Identity(identity));
        self.disk.unsynced.push_back((ticket, Unsynced::Identity));
    }

    /// Issues the record after which a request for a new cluster is done.
    pub(crate) fn persist_request(&mut self, tag: Tag, out: &mut OutboxOf<Self>) {
        let ticket = out.persist(Record::Identity(self.identity().clone()));
        self.disk.unsynced.push_back((ticket, Unsynced::NewCluster(Aside::new(tag))));
    }

    /// Issues the record that lets this incarnation use ballots up to the round `stored.rounds`.
    pub(crate) fn persist_rounds(&mut self, out: &mut OutboxOf<Self>) {
        let Image { incarnation: number, rounds, voters, .. } = self.stored;
        let ticket = out.persist(Record::Incarnation { number, rounds, voters });
        self.disk.unsynced.push_back((ticket, Unsynced::Rounds(rounds)));
    }

    /// Issues a record about one register, which the caller has changed already.
    pub(crate) fn persist(&mut self, key: Bytes, record: Record, out: &mut OutboxOf<Self>) {
        let ticket = out.persist(record);
        self.disk.latest.insert(key.clone(), ticket);
        self.disk.unsynced.push_back((ticket, Unsynced::Register { key, owed: Vec::new() }));
    }

    /// Sends a response as soon as this node's state of the register is on disk.
    pub(crate) fn answer(&mut self, to: NodeId, key: Bytes, answer: Answer, out: &mut OutboxOf<Self>) {
        match self.disk.owed_with_latest(&key) {
            Some(owed) => {
                // Replace the response to an earlier request of the same node.
                owed.retain(|(node, _)| *node != to);
                owed.push((to, answer));
            }
            None => self.deliver(to, key, answer, out),
        }
    }

    /// Delivers a response. This node's own proposer gets it by the same path as remote ones.
    pub(crate) fn deliver(&mut self, to: NodeId, key: Bytes, answer: Answer, out: &mut OutboxOf<Self>) {
        if to == self.config.id {
            self.on_answer(to, &key, answer, out);
        } else {
            self.send(to, key, Body::Answer(answer), out);
        }
    }

    pub(crate) fn on_persisted(&mut self, upto: Ticket, out: &mut OutboxOf<Self>) {
        if !out.has_issued(upto) {
            return;
        }

        while let Some(durable) = self.disk.next_covered(upto) {
            match durable {
                Unsynced::Identity => {
                    self.admission.on_durable(self.clock.latest());
                    self.record_identity(out);
                }
                Unsynced::NewCluster(tag) => out.emit(Event::Done { tag: *tag }),
                Unsynced::Rounds(rounds) => {
                    self.usable = rounds;
                    self.queues.wake_idle(self.clock.latest());
                }
                Unsynced::Register { key, owed } => {
                    for (to, answer) in owed {
                        self.deliver(to, key.clone(), answer, out);
                    }
                }
            }
        }
    }
}

impl Disk {
    pub(crate) fn unsynced(&self) -> usize {
        self.unsynced.len()
    }

    /// The responses that wait for the latest record about this register, unless it is durable.
    fn owed_with_latest(&mut self, key: &Bytes) -> Option<&mut Vec<(NodeId, Answer)>> {
        let latest = self.latest.get(key)?;
        let at = self.unsynced.partition_point(|(ticket, _)| ticket < latest);
        match self.unsynced.get_mut(at)? {
            (_, Unsynced::Register { owed, .. }) => Some(owed),
            (_, Unsynced::Identity | Unsynced::NewCluster(_) | Unsynced::Rounds(_)) => None,
        }
    }

    /// Removes and returns the oldest record that an acknowledgement of `upto` covers.
    fn next_covered(&mut self, upto: Ticket) -> Option<Unsynced> {
        let (ticket, durable) = pop_front_if(&mut self.unsynced, |(ticket, _)| *ticket <= upto)?;
        if let Unsynced::Register { key, .. } = &durable
            && self.latest.get(key) == Some(&ticket)
        {
            self.latest.remove(key);
        }
        Some(durable)
    }

    pub(crate) fn digest(&self, mut hasher: &mut dyn Hasher) {
        for (_, unsynced) in &self.unsynced {
            unsynced.hash(&mut hasher);
        }
    }
}
