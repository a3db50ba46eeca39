//! The coordinator: collects the votes, decides, and notifies the participants.

use alloc::{collections::BTreeSet, vec, vec::Vec};
use core::hash::{Hash, Hasher};

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Tag, Time};

use super::{
    event::{Event, Refusal},
    message::{Body, Outcome, Txn, Vote},
    node::{Commit, Then},
    record::Record,
    task::Task,
    watermarks::Needed,
};

/// An undecided transaction that this node coordinates.
#[derive(Clone, Debug)]
pub(super) struct Own {
    tag: Tag,
    shares: Vec<(NodeId, Bytes)>,
    stage: Stage,
    /// Whether the participants may ask each other for the outcome.
    is_cooperative: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Stage {
    /// This node's start record is not durable yet, so a crash could reuse the transaction's number.
    Waiting,
    Voting {
        missing: BTreeSet<NodeId>,
        yes: Vec<NodeId>,
    },
    /// One-phase commit: the only participant decides.
    Delegated {
        /// The vote has timed out, so the request is withdrawn and only the decision is asked for.
        is_late: bool,
    },
    /// All votes are in. The decision takes effect once it is durable.
    Committing,
}

impl Hash for Own {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.shares, &self.stage).hash(state);
    }
}

impl Commit {
    pub(super) fn begin(
        &mut self,
        now: Time,
        tag: Tag,
        shares: &[(NodeId, Bytes)],
        out: &mut OutboxOf<Self>,
    ) -> Result<(), Refusal> {
        let nodes: BTreeSet<_> = shares.iter().map(|(node, _)| *node).collect();
        if nodes.is_empty() || nodes.len() < shares.len() {
            return Err(Refusal::Participants);
        }
        let (bytes, max) =
            (shares.iter().map(|(_, share)| share.len()).max().unwrap_or(0), self.config.share_bytes_max);
        if bytes > max {
            return Err(Refusal::TooLarge { bytes, max });
        }
        if self.open() >= self.config.open_max {
            return Err(Refusal::Busy);
        }
        self.forget(self.config.id, self.oldest_for(self.config.id), out);
        self.begun += 1;
        let (number, is_cooperative) = (self.number(self.begun), self.is_cooperative);
        self.watermarks.hold(number, nodes.into_iter(), is_cooperative);
        self.own.insert(number, Own { tag, shares: shares.to_vec(), stage: Stage::Waiting, is_cooperative });
        if !self.waits.iter().any(|(_, then)| *then == Then::Begin) {
            self.ask_to_prepare(now, number, out);
        }
        Ok(())
    }

    pub(super) fn begin_waiting(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        for number in self.own.keys().copied().collect::<Vec<_>>() {
            self.ask_to_prepare(now, number, out);
        }
    }

    /// Starts phase 1.
    fn ask_to_prepare(&mut self, now: Time, number: u64, out: &mut OutboxOf<Self>) {
        let Some(own) = self.own.get_mut(&number) else { return };
        own.stage = if own.shares.len() == 1 {
            Stage::Delegated { is_late: false }
        } else {
            Stage::Voting { missing: own.shares.iter().map(|(node, _)| *node).collect(), yes: Vec::new() }
        };
        self.agenda.add(now + self.config.vote_timeout, Task::GiveUp { number });
        self.send_requests(number, out);
        self.schedule_retransmission(now, number, 0);
    }

    /// Sends the request to the participants that have not voted.
    fn send_requests(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let Some(own) = self.own.get(&number) else { return };
        let txn = Txn { node: self.config.id, number };
        let is_asked = |node: &NodeId| match &own.stage {
            Stage::Voting { missing, .. } => missing.contains(node),
            Stage::Delegated { .. } => true,
            Stage::Waiting | Stage::Committing => false,
        };
        let all: Vec<_> = own.shares.iter().map(|(node, _)| *node).collect();
        let is_late = own.stage == Stage::Delegated { is_late: true };
        let asked = own.shares.iter().filter(|(node, _)| is_asked(node));
        let requests: Vec<_> = asked
            .map(|(node, share)| {
                let others = if own.is_cooperative || all.len() == 1 {
                    all.iter().copied().filter(|other| other != node).collect()
                } else {
                    vec![txn.node]
                };
                (*node, if is_late { Body::Withdraw } else { Body::Prepare { share: share.clone(), others } })
            })
            .collect();
        for (node, request) in requests {
            self.send(node, txn, request, out);
        }
    }

    pub(super) fn on_voted(&mut self, from: NodeId, txn: Txn, vote: Vote, out: &mut OutboxOf<Self>) {
        let Some(own) = self.own.get_mut(&txn.number) else { return };
        match &mut own.stage {
            Stage::Voting { missing, yes } => {
                if !missing.remove(&from) {
                    return; // not a participant, or a duplicate
                }
                match vote {
                    Vote::Yes => yes.push(from),
                    Vote::No => return self.abort(txn.number, out),
                    Vote::ReadOnly => {}
                }
                if missing.is_empty() {
                    self.commit(txn.number, out);
                }
            }
            Stage::Delegated { .. } if own.shares.iter().any(|(node, _)| *node == from) => match vote {
                Vote::Yes => {} // it also sends the outcome
                Vote::No => self.decide(txn.number, Outcome::Abort, out),
                Vote::ReadOnly => self.decide(txn.number, Outcome::Commit, out),
            },
            Stage::Waiting | Stage::Committing | Stage::Delegated { .. } => {}
        }
    }

    /// Commits after all have agreed. Unless all are read-only, the decision must be durable before it is
    /// announced.
    fn commit(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let Some(own) = self.own.get_mut(&number) else { return };
        let Stage::Voting { mut yes, .. } = core::mem::replace(&mut own.stage, Stage::Committing) else {
            return;
        };
        if yes.is_empty() {
            return self.decide(number, Outcome::Commit, out);
        }
        if !own.is_cooperative {
            yes.extend(yes.last().copied()); // see `record::is_cooperative`
        }
        self.persist(Record::Committed { number, participants: yes }, Then::Decide(number), out);
    }

    pub(super) fn on_commit_durable(&mut self, now: Time, number: u64, out: &mut OutboxOf<Self>) {
        self.decide(number, Outcome::Commit, out);
        self.await_confirmations(number);
        self.send_commit(number, out);
        self.schedule_retransmission(now, number, 0);
    }

    /// Phase 2: sends the commit to the participants that have not acknowledged it.
    fn send_commit(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let txn = Txn { node: self.config.id, number };
        for node in self.unconfirmed.get(&number).cloned().unwrap_or_default() {
            self.send(node, txn, Body::Finish(Outcome::Commit), out);
        }
    }

    /// Notifies all participants that may have voted yes. An abort is neither logged nor acknowledged: a
    /// participant that misses it inquires, and the coordinator presumes the abort.
    fn abort(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let Some(Own { stage: Stage::Voting { missing, yes }, .. }) = self.own.get(&number) else { return };
        let txn = Txn { node: self.config.id, number };
        for node in missing.iter().chain(yes).copied().collect::<Vec<_>>() {
            self.send(node, txn, Body::Finish(Outcome::Abort), out);
        }
        self.decide(number, Outcome::Abort, out);
    }

    fn decide(&mut self, number: u64, outcome: Outcome, out: &mut OutboxOf<Self>) {
        if let Some(own) = self.own.remove(&number) {
            for needed in own.shares.iter().map(|(node, _)| Needed::By(*node)).chain([Needed::ByAll]) {
                self.watermarks.release(number, needed);
            }
            out.emit(Event::Decided { tag: own.tag, txn: Txn { node: self.config.id, number }, outcome });
        }
    }

    /// Whether the only participant decides.
    pub(super) fn has_delegated(&self, number: u64) -> bool {
        self.own.get(&number).is_some_and(|own| matches!(own.stage, Stage::Delegated { .. }))
    }

    /// The only participant has decided.
    pub(super) fn on_decided_alone(
        &mut self,
        from: NodeId,
        txn: Txn,
        outcome: Outcome,
        out: &mut OutboxOf<Self>,
    ) {
        let is_asked = |own: &Own| own.shares.iter().any(|(node, _)| *node == from);
        if self.own.get(&txn.number).is_some_and(is_asked) {
            self.decide(txn.number, outcome, out);
        }
    }

    /// A participant has acknowledged a commit. Once all have, none will inquire about it again.
    pub(super) fn on_finished(&mut self, from: NodeId, number: u64, out: &mut OutboxOf<Self>) {
        let Some(unconfirmed) = self.unconfirmed.get_mut(&number) else { return };
        unconfirmed.retain(|node| *node != from);
        self.watermarks.release(number, Needed::By(from));
        if unconfirmed.is_empty() {
            self.watermarks.release(number, Needed::ByAll);
            self.unconfirmed.remove(&number);
            self.note(Record::Ended { number }, out);
        }
    }

    pub(super) fn on_repeat_due(&mut self, now: Time, number: u64, times: u32, out: &mut OutboxOf<Self>) {
        let is_open = self.own.contains_key(&number) || self.unconfirmed.contains_key(&number);
        if is_open {
            self.counters.repeats += 1;
            self.send_requests(number, out);
            self.send_commit(number, out);
            self.schedule_retransmission(now, number, times);
        }
    }

    pub(super) fn on_give_up_due(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let Some(own) = self.own.get_mut(&number) else { return };
        match &mut own.stage {
            Stage::Voting { .. } => self.abort(number, out),
            // It may have committed, so ask for its decision. If it has not voted yet, it aborts.
            Stage::Delegated { is_late } => {
                *is_late = true;
                self.send_requests(number, out);
            }
            Stage::Waiting | Stage::Committing => {}
        }
    }

    /// Stops waiting for a participant that has lost its disk, and so never returns under this id.
    /// Transactions that lack its vote are aborted, and commits count as acknowledged by it. Without this
    /// call its transactions stay open, and other nodes have to remember the later ones.
    ///
    /// Call it on every node that coordinates transactions. Call it again after
    /// [`Config::vote_timeout`](super::Config::vote_timeout), for the transactions that were being decided,
    /// and after a crash of this node. **Never name a node that can return**: it could abort what the others
    /// commit.
    #[doc(alias("heuristic", "forget_participant"))]
    pub fn give_up_on(&mut self, node: NodeId) {
        let takes_part = |own: &Own| own.shares.iter().any(|(other, _)| *other == node);
        let refused =
            self.own.iter().filter(|(_, own)| takes_part(own)).map(|(n, _)| (*n, Body::Voted(Vote::No)));
        let confirmed = self.unconfirmed.keys().map(|number| (*number, Body::Finished));
        let txn = |number| Txn { node: self.config.id, number };
        self.local.extend(refused.chain(confirmed).map(|(number, body)| (node, txn(number), body)));
    }

    /// The coordinator's response to an in-doubt participant. `None` while the transaction is undecided, or
    /// if only a later process of this node can have issued its number.
    pub(super) fn outcome_of(&self, number: u64) -> Option<Outcome> {
        if self.image.committed.contains_key(&number) {
            return self.unconfirmed.contains_key(&number).then_some(Outcome::Commit);
        }
        let is_given = number <= self.number(self.begun);
        (is_given && !self.own.contains_key(&number)).then_some(Outcome::Abort)
    }
}
