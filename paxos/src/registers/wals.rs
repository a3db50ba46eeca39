//! A voter is a node with one particular write-ahead log (WAL). This file connects the registers to the rules of
//! [`crate::shared::wal_admission`].
//!
//! The voters never change, so only the WALs that have created the cluster ever count.

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Tag, Time};

use super::{
    event::{Command, Event, Refusal},
    message::{Body, Message},
    state::Registers,
};
use crate::shared::{
    envelope::Envelope,
    identity::{Identity, Peer, Stage, WalId},
    waiting::Waiting,
    wal_admission::{Hello, Standing},
};

impl Registers {
    /// The id of this node's write-ahead log (WAL), and the cluster to which that belongs.
    pub const fn identity(&self) -> &Identity {
        self.admission.identity()
    }

    /// What this node waits for, if it can complete no command because of a write-ahead log (WAL): a new cluster has not
    /// been created, the cluster does not know this WAL, or too many voters have lost theirs. Log a new result. Its
    /// text says what an operator can do.
    pub fn waiting(&self) -> Option<Waiting> {
        let has_lost_majority = self.has_lost_majority();
        if self.admission.is_admitted() && !has_lost_majority {
            return None;
        }

        let waiting = self.admission.waiting(self.clock.latest(), has_lost_majority)?;
        let needs_change = matches!(waiting, Waiting::Addition | Waiting::Replacement);
        Some(if needs_change { Waiting::Excluded } else { waiting })
    }

    /// The WAL that counts for a voter. In a cluster with the id zero, the identity lists none.
    pub(crate) fn wal_of(&self, voter: NodeId) -> WalId {
        let mut initial = self.identity().initial.iter();
        initial.find(|member| member.node == voter).map_or(WalId::ZERO, |member| member.wal)
    }

    fn has_other_wal(&self, node: NodeId) -> bool {
        let named = Peer { node, wal: self.wal_of(node) };
        self.admission.is_admitted() && self.admission.has_other_wal(self.clock.latest(), named)
    }

    fn has_lost_majority(&self) -> bool {
        !self.config.voters.has_quorum(|voter| !self.has_other_wal(voter))
    }

    /// The outcome follows a record of its own, so that it also waits for that of an earlier request.
    pub(crate) fn new_cluster(&mut self, now: Time, tag: Tag, out: &mut OutboxOf<Self>) {
        self.start(out);
        // A valid configuration lists this node.
        if self.admission.request_new_cluster(now).is_err() {
            out.emit(Event::Refused { tag, command: Command::NewCluster, refusal: Refusal::ClusterExists });
            return;
        }

        self.record_identity(out);
        self.persist_request(tag, out);
    }

    /// Writes the identity if it has changed, and acts on its new stage.
    pub(crate) fn record_identity(&mut self, out: &mut OutboxOf<Self>) {
        let Some(identity) = self.admission.take_record() else { return };
        self.persist_identity(identity, out);
        if self.admission.is_admitted() {
            self.queues.wake_idle(self.clock.latest());
        }
    }

    /// The first message for this WAL admits it, if it is an initial member. Returns whether this is that message.
    #[cold]
    pub(crate) fn on_other_envelope(
        &mut self,
        from: NodeId,
        envelope: &Envelope,
        out: &mut OutboxOf<Self>,
    ) -> bool {
        if self.identity().stage < Stage::Pledged && envelope.to == self.admission.own().wal {
            return false;
        }

        self.start(out);
        let now = self.clock.latest();
        let admits = self.admission.on_other(now, from, envelope).is_ok();
        self.record_identity(out);
        if !admits {
            let objection = self.admission.take_objection(now);
            self.send_hello(from, objection, out);
        }
        admits
    }

    #[cold]
    pub(crate) fn on_hello(&mut self, from: NodeId, hello: Hello, out: &mut OutboxOf<Self>) {
        self.start(out); // the record of the voters precedes a pledge
        self.admission.on_hello(self.clock.latest(), from, hello);
        self.record_identity(out);

        if hello.is_request {
            let standing = if self.has_lost_majority() { Standing::LostMajority } else { Standing::Unknown };
            self.send_hello(from, self.admission.response(standing), out);
        }
    }

    /// On a node that is not admitted: asks the others for their identities.
    pub(crate) fn request_identities(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        for node in self.admission.take_requests(now) {
            self.send_hello(node, self.admission.request(), out);
        }
        self.record_identity(out);
    }

    fn send_hello(&self, to: NodeId, hello: Option<Hello>, out: &mut OutboxOf<Self>) {
        let Some(hello) = hello else { return };
        let body = Body::Hello(hello);
        out.send(to, Message { envelope: Envelope::ZERO, voters: self.voters, key: Bytes::new(), body });
    }
}
