//! A member is a node with one particular write-ahead log (WAL). This file connects Raft to the rules of
//! [`crate::shared::wal_admission`], and lets a leader name the WAL of a joining node.
//!
//! A change adds a node without a WAL. The leader asks that node for its WAL, and names it in a further membership
//! entry. Only then does it send the log. No entry gives a named member another WAL.

use quorate_machine::{Aside, NodeId, Tag, Time};

use crate::{
    command::Change,
    ignored::IgnoreReason,
    message::{Body, Message},
    refusal::Refusal,
    shared::{
        envelope::Envelope,
        identity::{Identity, Peer},
        waiting::Waiting,
        wal_admission::{Hello, Misaddressed, NoNewCluster, Standing},
    },
    state::{Out, RaftNode},
    storage::{disk::Mark, record::Record},
};

impl RaftNode {
    /// The id of this node's write-ahead log (WAL), and the cluster to which that belongs.
    pub const fn identity(&self) -> &Identity {
        self.admission.identity()
    }

    /// What this node waits for, if it has no leader and the cause is a write-ahead log (WAL): a new cluster has not
    /// been created, the cluster does not know this WAL, or too many voters have lost theirs. Log a new result. Its
    /// text says what an operator can do.
    ///
    /// ```
    /// # use std::time::Duration;
    /// use quorate_raft::{Builder, Command, Lab, NodeId, RaftNode, Waiting};
    /// # let members = [1, 2, 3].map(|id| (NodeId(id), "host:7000"));
    /// # let mut lab: Lab<RaftNode> = Lab::new();
    /// # for (id, _) in members { lab.start(id, Builder::new(id, members)?)?; }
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
        if self.leader().is_some() {
            return None;
        }
        self.admission.waiting(self.clock.latest(), self.has_lost_majority())
    }

    /// Whether `member` has just reported another WAL than the one that the membership names.
    pub(crate) fn has_other_wal(&self, member: NodeId) -> bool {
        let named = self.members().peer(member);
        named.is_some_and(|named| self.admission.has_other_wal(self.clock.latest(), named))
    }

    /// Whether `node` has just reported a WAL that holds a backup, and so cannot join this cluster. For `quorate-replica`,
    /// `quorate-service` and `quorate-kv`; not part of the public API.
    #[doc(hidden)]
    pub fn has_restored_wal(&self, node: NodeId) -> bool {
        // Right after a restore, an initial member's earlier report can still arrive.
        let restored = self.admission.restored_wal_of(self.clock.latest(), node);
        restored.is_some() && restored != self.members().wal(node)
    }

    /// Rejects the addition of a node whose WAL no membership may name. It would wait until that WAL is emptied.
    pub(crate) fn check_added_wals(&self, changes: &[Change]) -> Result<(), Refusal> {
        for change in changes {
            let (Change::AddVoter { id, .. } | Change::AddLearner { id, .. }) = *change else { continue };
            if self.members().wal(id).is_none() && self.has_restored_wal(id) {
                return Err(Refusal::Restored { node: id });
            }
        }
        Ok(())
    }

    fn has_lost_majority(&self) -> bool {
        let has_lost_wal = |named| self.admission.has_lost_wal(self.clock.latest(), named);
        !self.membership.voters().has_quorum(|voter| !self.members().peer(voter).is_some_and(has_lost_wal))
    }

    /// The outcome follows a record of its own, so that it also waits for that of an earlier request.
    pub(crate) fn new_cluster(&mut self, now: Time, tag: Tag, out: &mut Out) -> Result<(), Refusal> {
        match self.admission.request_new_cluster(now) {
            Ok(()) => {}
            Err(NoNewCluster::Exists) => return Err(Refusal::ClusterExists),
            Err(NoNewCluster::NotListed) => return Err(Refusal::NotAVoter { node: self.config.id }),
        }

        self.record_identity(out);
        self.persist(Record::Identity(self.identity().clone()), Mark::NewCluster(Aside::new(tag)), out);
        Ok(())
    }

    /// Writes the identity if it has changed, and acts on its new stage.
    pub(crate) fn record_identity(&mut self, out: &mut Out) {
        let Some(identity) = self.admission.take_record() else { return };
        self.membership.name_initial(&identity);
        self.persist(Record::Identity(identity), Mark::Identity, out);

        if self.admission.is_admitted() && self.election_timer.is_stopped() {
            self.election_timer.restart(self.clock.latest());
        }
    }

    #[cold]
    pub(crate) fn on_identity_durable(&mut self, now: Time, out: &mut Out) {
        self.admission.on_durable(now);
        self.record_identity(out);
    }

    /// The first message for this WAL admits it. Returns whether this is that message.
    #[cold]
    pub(crate) fn on_other_envelope(
        &mut self,
        now: Time,
        from: NodeId,
        message: &Message,
        out: &mut Out,
    ) -> bool {
        if self.is_from_outdated_peer(message) {
            self.counters.strangers += 1;
            self.ignore(from, IgnoreReason::ForOtherWal);
            return false;
        }

        let reason = match self.admission.on_other(now, from, &message.envelope) {
            Ok(()) => {
                self.record_identity(out);
                return true;
            }
            Err(Misaddressed::OtherCluster) => IgnoreReason::OtherCluster,
            Err(Misaddressed::OtherWal) => IgnoreReason::ForOtherWal,
        };

        self.record_identity(out); // it may have withdrawn a request
        self.counters.strangers += 1;
        self.ignore(from, reason);
        send_hello(from, self.admission.take_objection(now), out);
        false
    }

    /// Whether this WAL is a member, and the sender's log is less up to date (§5.4.1). The WAL that such a sender
    /// addresses is an earlier one, so its message does not show that this one has been replaced.
    fn is_from_outdated_peer(&self, message: &Message) -> bool {
        let own = self.log.last();
        let is_behind = if let Body::PreVote { last } | Body::Vote { last } = message.body {
            last < own
        } else {
            message.term < own.term
        };
        let is_same_cluster = message.envelope.cluster == self.identity().cluster;
        is_behind && is_same_cluster && self.members().contains(self.admission.own())
    }

    #[cold]
    pub(crate) fn on_hello(&mut self, now: Time, from: NodeId, hello: Hello, out: &mut Out) {
        self.admission.on_hello(now, from, hello);
        self.record_identity(out);

        if self.admission.is_admitted() {
            self.check_wal(from, &hello);
            self.note_release(now, from, &hello);
            self.name_wal(now, from, &hello);
        }
        if hello.is_request {
            send_hello(from, self.admission.response(self.standing_of(from)), out);
        }
    }

    fn check_wal(&mut self, from: NodeId, hello: &Hello) {
        if self.has_restored_wal(from) {
            self.ignore(from, IgnoreReason::Restored);
        } else if hello.bound_to().is_some_and(|cluster| cluster != self.identity().cluster) {
            self.ignore(from, IgnoreReason::OtherCluster);
        } else if self.has_other_wal(from) {
            self.ignore(from, IgnoreReason::FromOtherWal);
        }
    }

    fn standing_of(&self, node: NodeId) -> Standing {
        if !self.has_other_wal(node) {
            Standing::Unknown
        } else if self.leader().is_none() && self.has_lost_majority() {
            Standing::LostMajority
        } else {
            Standing::OtherWal
        }
    }

    /// On a node that is not admitted: asks the others for their identities.
    #[cold]
    pub(crate) fn request_identities(&mut self, now: Time, out: &mut Out) {
        for node in self.admission.take_requests(now) {
            send_hello(node, self.admission.request(), out);
        }
        self.record_identity(out);
    }

    /// On the leader: asks the members without a named WAL for their identities.
    pub(crate) fn request_wals(&self, out: &mut Out) {
        if !self.may_change() {
            return;
        }
        for node in self.membership.unnamed() {
            send_hello(node, self.admission.request(), out);
        }
    }

    fn name_wal(&mut self, now: Time, node: NodeId, hello: &Hello) {
        let may_append = self.may_change() && !self.is_transferring();
        if may_append && self.members().is_unnamed(node) && self.admission.may_name(hello) {
            if self.is_too_old_to_join(hello) {
                self.ignore(node, IgnoreReason::EarlierRelease);
                return;
            }

            let named = self.members().clone().name(Peer { node, wal: hello.wal });
            self.append_members(now, named);
        }
    }
}

pub(super) fn send_hello(to: NodeId, hello: Option<Hello>, out: &mut Out) {
    if let Some(hello) = hello {
        out.send(to, Message { envelope: Envelope::ZERO, term: crate::Term(0), body: Body::Hello(hello) });
    }
}
