//! The coordinator: collects the votes, decides, and notifies the participants.

use alloc::{collections::BTreeSet, vec, vec::Vec};
use core::hash::{Hash, Hasher};

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Tag, Time};

use super::{
    event::{Event, Refusal},
    message::{Body, Outcome, Txn, Vote},
    node::{AfterSync, Commit},
    record::Record,
    timer::Timer,
    watermarks::Needed,
};

/// An undecided transaction that this node coordinates.
#[derive(Clone, Debug)]
pub(super) struct Undecided {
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
    OnePhase {
        /// The vote has timed out, so the request is withdrawn and only the decision is asked for.
        is_late: bool,
    },
    /// All votes are in. The decision takes effect once it is durable.
    Committing,
}

impl Hash for Undecided {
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
        self.undecided.insert(
            number,
            Undecided { tag, shares: shares.to_vec(), stage: Stage::Waiting, is_cooperative },
        );
        if !self.after_sync.iter().any(|(_, action)| *action == AfterSync::Begin) {
            self.ask_to_prepare(now, number, out);
        }
        Ok(())
    }

    pub(super) fn begin_waiting(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        for number in self.undecided.keys().copied().collect::<Vec<_>>() {
            self.ask_to_prepare(now, number, out);
        }
    }

    /// Starts phase 1.
    fn ask_to_prepare(&mut self, now: Time, number: u64, out: &mut OutboxOf<Self>) {
        let Some(entry) = self.undecided.get_mut(&number) else { return };
        entry.stage = if entry.shares.len() == 1 {
            Stage::OnePhase { is_late: false }
        } else {
            Stage::Voting { missing: entry.shares.iter().map(|(node, _)| *node).collect(), yes: Vec::new() }
        };
        self.agenda.add(now + self.config.vote_timeout, Timer::VoteTimeout { number });
        self.send_requests(number, out);
        self.schedule_retransmission(now, number, 0);
    }

    /// Sends the request to the participants that have not voted.
    fn send_requests(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let Some(entry) = self.undecided.get(&number) else { return };
        let txn = Txn { node: self.config.id, number };
        let is_asked = |node: &NodeId| match &entry.stage {
            Stage::Voting { missing, .. } => missing.contains(node),
            Stage::OnePhase { .. } => true,
            Stage::Waiting | Stage::Committing => false,
        };
        let all: Vec<_> = entry.shares.iter().map(|(node, _)| *node).collect();
        let is_late = entry.stage == Stage::OnePhase { is_late: true };
        let asked = entry.shares.iter().filter(|(node, _)| is_asked(node));
        let requests: Vec<_> = asked
            .map(|(node, share)| {
                let others = if entry.is_cooperative || all.len() == 1 {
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
        let Some(entry) = self.undecided.get_mut(&txn.number) else { return };
        match &mut entry.stage {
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
            Stage::OnePhase { .. } if entry.shares.iter().any(|(node, _)| *node == from) => match vote {
                Vote::Yes => {} // it also sends the outcome
                Vote::No => self.decide(txn.number, Outcome::Abort, out),
                Vote::ReadOnly => self.decide(txn.number, Outcome::Commit, out),
            },
            Stage::Waiting | Stage::Committing | Stage::OnePhase { .. } => {}
        }
    }

    /// Commits after all have agreed. Unless all are read-only, the decision must be durable before it is
    /// announced.
    fn commit(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let Some(entry) = self.undecided.get_mut(&number) else { return };
        let Stage::Voting { mut yes, .. } = core::mem::replace(&mut entry.stage, Stage::Committing) else {
            return;
        };
        if yes.is_empty() {
            return self.decide(number, Outcome::Commit, out);
        }
        if !entry.is_cooperative {
            yes.extend(yes.last().copied()); // see `record::is_cooperative`
        }
        self.persist(Record::Committed { number, participants: yes }, AfterSync::Decide(number), out);
    }

    pub(super) fn on_commit_durable(&mut self, now: Time, number: u64, out: &mut OutboxOf<Self>) {
        self.decide(number, Outcome::Commit, out);
        self.await_acks(number);
        self.send_commit(number, out);
        self.schedule_retransmission(now, number, 0);
    }

    /// Phase 2: sends the commit to the participants that have not acknowledged it.
    fn send_commit(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let txn = Txn { node: self.config.id, number };
        for node in self.unacknowledged.get(&number).cloned().unwrap_or_default() {
            self.send(node, txn, Body::Finish(Outcome::Commit), out);
        }
    }

    /// Notifies all participants that may have voted yes. An abort is neither logged nor acknowledged: a
    /// participant that misses it inquires, and the coordinator presumes the abort.
    fn abort(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let Some(Undecided { stage: Stage::Voting { missing, yes }, .. }) = self.undecided.get(&number)
        else {
            return;
        };
        let txn = Txn { node: self.config.id, number };
        for node in missing.iter().chain(yes).copied().collect::<Vec<_>>() {
            self.send(node, txn, Body::Finish(Outcome::Abort), out);
        }
        self.decide(number, Outcome::Abort, out);
    }

    fn decide(&mut self, number: u64, outcome: Outcome, out: &mut OutboxOf<Self>) {
        if let Some(entry) = self.undecided.remove(&number) {
            for needed in entry.shares.iter().map(|(node, _)| Needed::By(*node)).chain([Needed::ByAll]) {
                self.watermarks.release(number, needed);
            }
            out.emit(Event::Decided { tag: entry.tag, txn: Txn { node: self.config.id, number }, outcome });
        }
    }

    /// Whether the only participant decides.
    pub(super) fn is_one_phase(&self, number: u64) -> bool {
        self.undecided.get(&number).is_some_and(|entry| matches!(entry.stage, Stage::OnePhase { .. }))
    }

    /// The only participant has decided.
    pub(super) fn on_one_phase_decision(
        &mut self,
        from: NodeId,
        txn: Txn,
        outcome: Outcome,
        out: &mut OutboxOf<Self>,
    ) {
        let is_asked = |entry: &Undecided| entry.shares.iter().any(|(node, _)| *node == from);
        if self.undecided.get(&txn.number).is_some_and(is_asked) {
            self.decide(txn.number, outcome, out);
        }
    }

    /// A participant has acknowledged a commit. Once all have, none will inquire about it again.
    pub(super) fn on_finished(&mut self, from: NodeId, number: u64, out: &mut OutboxOf<Self>) {
        let Some(unacknowledged) = self.unacknowledged.get_mut(&number) else { return };
        unacknowledged.retain(|node| *node != from);
        self.watermarks.release(number, Needed::By(from));
        if unacknowledged.is_empty() {
            self.watermarks.release(number, Needed::ByAll);
            self.unacknowledged.remove(&number);
            self.note(Record::Ended { number }, out);
        }
    }

    pub(super) fn on_retransmit_due(
        &mut self,
        now: Time,
        number: u64,
        retries: u32,
        out: &mut OutboxOf<Self>,
    ) {
        let is_open = self.undecided.contains_key(&number) || self.unacknowledged.contains_key(&number);
        if is_open {
            self.counters.repeats += 1;
            self.send_requests(number, out);
            self.send_commit(number, out);
            self.schedule_retransmission(now, number, retries);
        }
    }

    pub(super) fn on_vote_timeout(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let Some(entry) = self.undecided.get_mut(&number) else { return };
        match &mut entry.stage {
            Stage::Voting { .. } => self.abort(number, out),
            // It may have committed, so ask for its decision. If it has not voted yet, it aborts.
            Stage::OnePhase { is_late } => {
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
        let participates = |entry: &Undecided| entry.shares.iter().any(|(other, _)| *other == node);
        let no_votes = self
            .undecided
            .iter()
            .filter(|(_, entry)| participates(entry))
            .map(|(n, _)| (*n, Body::Voted(Vote::No)));
        let acks = self.unacknowledged.keys().map(|number| (*number, Body::Finished));
        let txn = |number| Txn { node: self.config.id, number };
        self.local.extend(no_votes.chain(acks).map(|(number, body)| (node, txn(number), body)));
    }
}
