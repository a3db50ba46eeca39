//! A voter is a node with one particular write-ahead log (WAL): how a WAL gets into the cluster, and what it may do
//! before and without being named by an epoch.

use std::collections::BTreeMap;

use quorate_machine::NodeId;
use quorate_paxos::{
    identity::{ClusterId, Envelope, Identity, Peer, Stage, WalId},
    log::{Body, Image, Members, Message, Record},
};
use quorate_sim::StepKind;

use super::{Checked, NodeStep, rule};
use crate::paxos::identities::is_on_disk;

#[derive(Default)]
pub(super) struct Wals {
    /// The latest durable identity of each WAL, even of a lost one.
    on_disk: BTreeMap<Peer, Identity>,
    /// The cluster of the first WAL that was admitted.
    cluster: Option<ClusterId>,
}

impl Wals {
    fn has_pledged(&self, member: Peer, to: &Identity) -> bool {
        let on_disk = self.on_disk.get(&member);
        on_disk.is_some_and(|it| {
            it.stage >= Stage::Pledged && it.cluster == to.cluster && it.initial == to.initial
        })
    }
}

impl NodeStep<'_> {
    /// Checks and applies the change of the node's identity. `message` is the input of this step, if any.
    pub(super) fn admit(&mut self, image: &Image, message: Option<&Message>) -> Checked {
        let identity = self.identity;
        if let Some(on_disk) = &image.identity {
            rule(on_disk.own == identity.own, "a node uses the WAL id on its disk")?;
            if self.wals.on_disk.get(&identity.own) != Some(on_disk) {
                self.wals.on_disk.insert(identity.own, on_disk.clone());
            }
        }

        // A start has set the stage to that on the disk.
        let before = self.node.stage.replace((identity.stage, identity.cluster));
        if let Some((stage, cluster)) = before {
            rule(identity.stage >= stage || stage == Stage::Requested, "a WAL withdraws only a request")?;
            rule(stage < Stage::Pledged || identity.cluster == cluster, "a WAL pledges once")?;
            if stage < Stage::Pledged && !identity.initial.is_empty() {
                self.pledge(stage)?;
            }
            if stage < Stage::Admitted && identity.stage == Stage::Admitted {
                self.enter_cluster(message)?;
            }
        }

        if identity.stage < Stage::Admitted {
            return Ok(());
        }
        if self.wals.cluster.is_none() && !identity.initial.is_empty() {
            self.history.initial = Members::new(identity.initial.iter().copied()).expect("distinct ids");
        }
        rule(*self.wals.cluster.get_or_insert(identity.cluster) == identity.cluster, "there is one cluster")
    }

    /// A WAL that was in `stage` pledges.
    fn pledge(&self, stage: Stage) -> Checked {
        let identity = self.identity;
        let mut others = identity.initial.iter().filter(|member| **member != identity.own);
        rule(
            others.all(|member| self.wals.on_disk.contains_key(member)),
            "a WAL id is on disk before others use it",
        )?;

        let is_requested = stage == Stage::Requested || matches!(self.input, StepKind::Submit(_));
        let is_pledged_by_peer =
            identity.initial.iter().any(|member| self.wals.has_pledged(*member, identity));
        rule(is_requested || is_pledged_by_peer, "a new cluster needs a request")
    }

    fn enter_cluster(&self, message: Option<&Message>) -> Checked {
        let identity = self.identity;
        if identity.initial.is_empty() {
            let is_invited = message.is_some_and(|message| {
                let is_from_member =
                    matches!(message.body, Body::Hello(hello) if hello.stage == Stage::Admitted);
                is_from_member || message.envelope.to == identity.own.wal
            });
            return rule(is_invited, "a joining WAL is admitted by one that belongs to the cluster");
        }

        let are_all_pledged = identity.initial.iter().all(|member| self.wals.has_pledged(*member, identity));
        rule(are_all_pledged, "a cluster starts once all initial members have pledged on disk")
    }

    pub(super) fn is_from_voter(&self, from: NodeId, message: &Message) -> bool {
        let envelope = message.envelope;
        let is_for_this_wal =
            envelope.to == self.identity.own.wal && envelope.cluster == self.identity.cluster;
        is_for_this_wal && self.is_named(Peer { node: from, wal: envelope.from })
    }

    pub(super) fn check_admission(&self, record: &Record) -> Checked {
        let is_about_itself = matches!(record, Record::Identity(_) | Record::Incarnation(_));
        rule(
            is_about_itself || self.identity.stage == Stage::Admitted,
            "a WAL takes no part before its admission",
        )
    }

    pub(super) fn greet(&self, message: &Message) -> Checked {
        let on_disk = self.wals.on_disk.get(&self.identity.own);
        let is_durable = matches!(&message.body, Body::Hello(hello) if is_on_disk(hello, on_disk));
        rule(is_durable, "a node reports only the identity on its disk")?;

        // Only timers cause requests, so this bounds the responses, and the probes that follow them.
        let is_request = |message: &Message| matches!(&message.body, Body::Hello(hello) if hello.is_request);
        let is_guess =
            |message: &Message| message.envelope == Envelope::ZERO && !matches!(message.body, Body::Hello(_));
        let is_asked = self.received.is_some_and(|received| is_request(received) || is_guess(received));
        rule(is_request(message) || is_asked, "a response follows a request, or a guess of the id zero")
    }

    pub(super) fn check_envelope(&self, to: NodeId, message: &Message) -> Checked {
        let envelope = message.envelope;
        let is_own = envelope.from == self.identity.own.wal && envelope.cluster == self.identity.cluster;
        rule(is_own, "a message names its sender's WAL and cluster")?;
        rule(self.identity.stage == Stage::Admitted, "a WAL takes no part before its admission")?;

        let is_binding = matches!(
            message.body,
            Body::Prepare
                | Body::Promised { .. }
                | Body::Accept { .. }
                | Body::Accepted { .. }
                | Body::AnsweredRead { .. }
        );
        let is_for_voter = self.is_named(Peer { node: to, wal: envelope.to });
        rule(!is_binding || (self.is_voter() && is_for_voter), "only the WALs of an epoch decide in it")
    }

    /// A leader proposes these voters.
    pub(super) fn name_wals(&self, new: &Members) -> Checked {
        for peer in new.peers() {
            if self.voters().contains(peer.node) {
                rule(self.is_named(peer), "a voter that stays keeps its WAL")?;
            } else {
                let exists = peer.wal == WalId::ZERO || self.wals.on_disk.contains_key(&peer);
                rule(exists, "a change names a WAL whose id is on disk")?;
            }
        }
        Ok(())
    }
}
