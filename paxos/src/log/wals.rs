//! A voter is a node with one particular write-ahead log (WAL). This file connects the log to the rules of
//! [`crate::shared::wal_admission`].
//!
//! An empty WAL enters a cluster in one of three ways, and fetches nothing before. It creates the cluster with the other
//! initial members, or the probe of a membership change is addressed to it, or it does not list itself and one of
//! its contacts responds. Only the first way makes it a voter.

use quorate_machine::{Aside, NodeId, OutboxOf, Tag, Time};

use super::{
    disk::Mark,
    event::Refusal,
    id::Index,
    initial_voters::created_epoch,
    message::{Body, Message},
    record::Record,
    state::Log,
};
use crate::{
    shared::{
        envelope::Envelope,
        identity::{Identity, Peer, Stage},
        waiting::Waiting,
        wal_admission::{Hello, NoNewCluster, Standing},
    },
    synod::Ballot,
};

impl Log {
    /// The id of this node's write-ahead log (WAL), and the cluster to which that belongs.
    pub const fn identity(&self) -> &Identity {
        self.admission.identity()
    }

    /// What this node waits for, if it has no leader and the cause is a write-ahead log (WAL): a new cluster has not
    /// been created, no voter has this WAL, or too many voters have lost theirs. Log a new result. Its
    /// text says what an operator can do.
    ///
    /// ```
    /// # use std::time::Duration;
    /// use quorate_paxos::log::{Command, Config, Lab, Log, NodeId, Voters, Waiting};
    /// # let ids = [1, 2, 3].map(NodeId);
    /// # let mut lab = Lab::<Log>::new();
    /// # for id in ids { lab.start(id, Config::new(id, Voters::majority(ids)?))?; }
    ///
    /// lab.run(Duration::from_secs(1));
    /// assert_eq!(lab.node(NodeId(2)).unwrap().waiting(), Some(Waiting::NewCluster));
    ///
    /// lab.submit(NodeId(1), Command::NewCluster);
    /// lab.run(Duration::from_secs(1));
    /// assert_eq!(lab.node(NodeId(2)).unwrap().waiting(), None);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn waiting(&self) -> Option<Waiting> {
        if self.leader.is_some() {
            return None;
        }
        // A new WAL that catches up passes through the epochs that name its predecessor.
        let is_catching_up = self.download.is_source_busy(self.clock.latest());
        if !is_catching_up && self.named(self.config.id).is_some_and(|named| named != self.admission.own()) {
            return Some(Waiting::Replacement);
        }

        let is_joining = self.has_wal_id() && !self.epochs.is_voter() && !self.is_removed();
        let waiting = self.admission.waiting(self.clock.latest(), self.has_lost_majority());
        waiting.or(is_joining.then_some(Waiting::Addition))
    }

    /// Why a command has timed out: what this node waits for, if anything.
    pub(crate) fn waiting_or(&self, refusal: Refusal) -> Refusal {
        self.waiting().map_or(refusal, Refusal::Waiting)
    }

    /// The WAL that the current epoch names for `node`. The contacts of a joining node name none.
    fn named(&self, node: NodeId) -> Option<Peer> {
        if self.epochs.current().is_initial() && !self.epochs.is_voter() {
            return None;
        }
        Some(Peer { node, wal: self.members().wal(node)? })
    }

    /// Whether `voter` has just reported another WAL than the one that the epoch names.
    pub(crate) fn has_other_wal(&self, voter: NodeId) -> bool {
        self.named(voter).is_some_and(|named| self.admission.has_other_wal(self.clock.latest(), named))
    }

    fn has_lost_majority(&self) -> bool {
        let has_lost_wal = |named| self.admission.has_lost_wal(self.clock.latest(), named);
        !self.voters().has_quorum(|voter| !self.named(voter).is_some_and(has_lost_wal))
    }

    /// The outcome follows a record of its own, so that it also waits for that of an earlier request.
    pub(crate) fn new_cluster(
        &mut self,
        now: Time,
        tag: Tag,
        out: &mut OutboxOf<Self>,
    ) -> Result<(), Refusal> {
        match self.admission.request_new_cluster(now) {
            Ok(()) => {}
            Err(NoNewCluster::Exists) => return Err(Refusal::ClusterExists),
            Err(NoNewCluster::NotListed) => return Err(Refusal::NotAVoter { node: self.config.id }),
        }

        self.record_identity(now, out);
        self.persist(Record::Identity(self.identity().clone()), Mark::NewCluster(Aside::new(tag)), out);
        Ok(())
    }

    /// Writes the identity if it has changed, and acts on its new stage.
    pub(crate) fn record_identity(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let Some(identity) = self.admission.take_record() else { return };
        if let Some(first) = created_epoch(&identity) {
            self.epochs.found(identity.own, first);
        }
        // A WAL with the id zero only records its owner.
        if self.admission.is_admitted() && self.has_wal_id() {
            self.election_timer.restart(now);
            self.flush_soon(now); // reads may have waited
        }
        self.persist(Record::Identity(identity), Mark::Identity, out);
    }

    pub(crate) fn on_identity_durable(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        self.admission.on_durable(now);
        self.record_identity(now, out);
    }

    /// The first message for this WAL admits it. Returns whether this is that message.
    ///
    /// A probe for another WAL gets no response. That would cause the next probe, which reaches all processes with this id.
    #[cold]
    pub(crate) fn on_other_envelope(
        &mut self,
        now: Time,
        from: NodeId,
        envelope: Envelope,
        epoch: Index,
        body: &Body,
        out: &mut OutboxOf<Self>,
    ) -> bool {
        if self.is_guess(&envelope, body) {
            self.on_guess(now, from, body, out);
            return false;
        }

        // A peer in an earlier epoch addresses an earlier WAL. That does not show that this one has been replaced.
        if epoch < self.epoch() && envelope.cluster == self.identity().cluster {
            self.counters.strangers += 1;
            return false;
        }

        let admits = self.admission.on_other(now, from, &envelope).is_ok();
        if !admits {
            self.counters.strangers += 1;
            send_hello(from, self.admission.take_objection(now), out);
        }
        self.record_identity(now, out);
        admits
    }

    #[cold]
    pub(crate) fn on_hello(&mut self, now: Time, from: NodeId, hello: Hello, out: &mut OutboxOf<Self>) {
        self.admission.on_hello(now, from, hello);
        self.record_identity(now, out);
        if hello.is_request {
            self.report_identity(from, out);
            return;
        }

        if self.joins_cluster_of(from, &hello) {
            self.admission.join(hello.cluster);
            self.record_identity(now, out);
        }
        if !self.admission.is_admitted() || !self.admission.may_name(&hello) {
            return;
        }

        let sender = Peer { node: from, wal: hello.wal };
        if self.epochs.is_voter() {
            self.probe_joining_node(sender, out);
        } else if hello.stage == Stage::Admitted && !self.download.awaits_other(now, from, &self.config) {
            self.fetch(now, sender, out); // all contacts respond, and each would send its snapshot
        }
    }

    /// Whether this response of a contact decides the cluster of a joining node. A node that lists itself may be meant for
    /// a new cluster. One whose id is taken by another WAL may have a wrong path, which should stay empty.
    fn joins_cluster_of(&self, contact: NodeId, hello: &Hello) -> bool {
        let is_joining =
            self.identity().stage == Stage::Empty && !self.config.voters.contains(self.config.id);
        let is_welcome = hello.stage == Stage::Admitted && hello.standing == Standing::Unknown;
        is_joining && is_welcome && self.config.voters.contains(contact)
    }

    fn standing_of(&self, node: NodeId) -> Standing {
        if !self.has_other_wal(node) {
            Standing::Unknown
        } else if self.leader.is_none() && self.has_lost_majority() {
            Standing::LostMajority
        } else {
            Standing::OtherWal
        }
    }

    /// On a node that is not admitted: asks the others for their identities.
    #[cold]
    pub(crate) fn request_identities(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        for node in self.admission.take_requests(now) {
            self.request_identity(node, out);
        }
        self.record_identity(now, out);
    }

    pub(crate) fn report_identity(&self, to: NodeId, out: &mut OutboxOf<Self>) {
        send_hello(to, self.admission.response(self.standing_of(to)), out);
    }

    pub(crate) fn request_identity(&self, node: NodeId, out: &mut OutboxOf<Self>) {
        send_hello(node, self.admission.request(), out);
    }
}

fn send_hello(to: NodeId, hello: Option<Hello>, out: &mut OutboxOf<Log>) {
    let Some(hello) = hello else { return };
    let message = Message {
        envelope: Envelope::ZERO,
        epoch: Index::ZERO,
        ballot: Ballot::ZERO,
        committed: Index::ZERO,
        body: Body::Hello(hello),
    };
    out.send(to, message);
}
