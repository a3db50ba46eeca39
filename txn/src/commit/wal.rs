//! The identity of a write-ahead log (WAL): its creation, and the check of each message against it.
//!
//! A coordinator with a new WAL would reuse its transaction numbers, and presume the abort of what it has committed. So
//! each message names the WAL of its transaction's coordinator, and a node deals with only one WAL per coordinator.

use alloc::collections::BTreeMap;

use quorate_machine::{NodeId, OutboxOf, Tag, Time};

use super::{
    event::{Event, Refusal},
    message::{Body, Message, Txn, Vote},
    node::{AfterSync, Commit},
    record::Record,
};

/// The random id of a node's write-ahead log (WAL), which [`Command::CreateWal`](super::Command::CreateWal) draws.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct WalId(pub u64);

impl WalId {
    /// The id of a WAL that has drawn none: that of a shard, or one from before 0.2.0. It is not sent.
    pub const ZERO: Self = Self(0);
}

/// A node's write-ahead log (WAL).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Wal {
    /// The node.
    pub node: NodeId,
    /// The id of its WAL.
    pub id: WalId,
}

impl Commit {
    /// The id of this node's WAL; `None` while that is [empty](Event::EmptyWal).
    pub fn wal(&self) -> Option<WalId> {
        if self.uncreated.is_some() { None } else { Some(self.wal_of(self.config.id)) }
    }

    pub(super) fn create_wal(
        &mut self,
        now: Time,
        tag: Tag,
        out: &mut OutboxOf<Self>,
    ) -> Result<(), Refusal> {
        let id = self.uncreated.take().ok_or(Refusal::WalExists)?;
        self.persist(Record::Created(Wal { node: self.config.id, id }), AfterSync::Created(tag), out);
        self.resume(now, out);
        Ok(())
    }

    /// The WAL of a coordinator that this node has met, which may be itself.
    pub(super) fn wal_of(&self, coordinator: NodeId) -> WalId {
        if coordinator == self.config.id {
            self.image.own.map_or(WalId::ZERO, |own| own.id)
        } else {
            self.image.coordinators.get(&coordinator).copied().unwrap_or(WalId::ZERO)
        }
    }

    /// Whether a message is about the only WAL of its coordinator that this node deals with. That is the first one
    /// which has sent it a message.
    pub(super) fn admit(&mut self, from: NodeId, message: &Message, out: &mut OutboxOf<Self>) -> bool {
        let Message { txn, wal, .. } = *message;
        if wal == self.wal_of(txn.node) {
            return true;
        }

        let is_from_coordinator = txn.node == from;
        if self.has_met(txn.node) {
            self.counters.other_wals += 1;
            if is_from_coordinator && message.body != Body::OtherWal {
                out.send(from, Message { oldest: 0, txn, wal, body: Body::OtherWal });
            }
            return false;
        }

        // This needs no sync, because a crash that loses it also loses all later records. A message from any other node
        // changes nothing here.
        if is_from_coordinator {
            self.note(Record::Met(Wal { node: from, id: wal }), out);
        }
        true
    }

    /// Another node with the id zero has no record here, so whatever this node knows about a coordinator's transactions counts too.
    fn has_met(&self, coordinator: NodeId) -> bool {
        coordinator == self.config.id
            || self.image.coordinators.contains_key(&coordinator)
            || self.image.forgotten.contains_key(&coordinator)
            || has_txn_of(&self.image.ended, coordinator)
            || has_txn_of(&self.branches, coordinator)
            || has_txn_of(&self.outcomes, coordinator)
    }

    /// A participant deals with another WAL of this node.
    pub(super) fn on_other_wal(&mut self, from: NodeId, txn: Txn, out: &mut OutboxOf<Self>) {
        if !self.has_reported_rejection {
            self.has_reported_rejection = true;
            out.emit(Event::WalRejected { by: from });
        }

        // The only participant could still commit, if a crash makes it forget the other WAL.
        if !self.is_one_phase(txn.number) {
            self.on_voted(from, txn, Vote::No, out);
        }
    }
}

fn has_txn_of<T>(table: &BTreeMap<Txn, T>, node: NodeId) -> bool {
    table.range(Txn { node, number: 0 }..=Txn { node, number: u64::MAX }).next().is_some()
}
