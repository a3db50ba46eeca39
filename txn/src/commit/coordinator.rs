//! The coordinator: collects the votes, decides, and tells everybody.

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

/// A transaction that this node has begun and that is not decided.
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
    /// This node's start is not on disk yet, so the transaction's number could be used again after a crash.
    Waiting,
    Voting {
        missing: BTreeSet<NodeId>,
        yes: Vec<NodeId>,
    },
    /// There is one participant, which decides alone.
    Delegated {
        /// It has not answered in time: it is only asked whether it has decided.
        is_late: bool,
    },
    /// All votes are in. The decision counts once it is on disk.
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

    /// Phase 1 begins.
    fn ask_to_prepare(&mut self, now: Time, number: u64, out: &mut OutboxOf<Self>) {
        let Some(own) = self.own.get_mut(&number) else { return };
        own.stage = if own.shares.len() == 1 {
            Stage::Delegated { is_late: false }
        } else {
            Stage::Voting { missing: own.shares.iter().map(|(node, _)| *node).collect(), yes: Vec::new() }
        };
        self.agenda.add(now + self.config.vote_timeout, Task::GiveUp { number });
        self.send_requests(number, out);
        self.repeat_later(now, number, 0);
    }

    /// Asks those who have not voted.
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
                    return; // a stranger, or for the second time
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

    /// All have agreed. If somebody has something to do, the decision must be on disk before anybody hears it.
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
        self.tell_commit(number, out);
        self.repeat_later(now, number, 0);
    }

    /// Phase 2 of a commit, for those who have not confirmed it.
    fn tell_commit(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let txn = Txn { node: self.config.id, number };
        for node in self.unconfirmed.get(&number).cloned().unwrap_or_default() {
            self.send(node, txn, Body::Finish(Outcome::Commit), out);
        }
    }

    /// Tells all who may have voted yes. An abort is neither recorded nor confirmed: whoever misses it asks, and hears that nothing is
    /// known of the transaction.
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

    /// A participant has put a commit into effect. When all have, nobody will ask for it any more.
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
            self.tell_commit(number, out);
            self.repeat_later(now, number, times);
        }
    }

    pub(super) fn on_give_up_due(&mut self, number: u64, out: &mut OutboxOf<Self>) {
        let Some(own) = self.own.get_mut(&number) else { return };
        match &mut own.stage {
            Stage::Voting { .. } => self.abort(number, out),
            // It may have committed. Whoever has not voted yet refuses when asked for the outcome.
            Stage::Delegated { is_late } => {
                *is_late = true;
                self.send_requests(number, out);
            }
            Stage::Waiting | Stage::Committing => {}
        }
    }

    /// Stops waiting for a participant that has lost its disk, and so never returns under this id. What it has not voted for is aborted, and
    /// of commits it counts as having heard. Without this, its transactions stay open, and all nodes remember those after them.
    ///
    /// Call it on every node that coordinates transactions. Do so again after [`Config::vote_timeout`](super::Config::vote_timeout), for what
    /// was being decided, and after a crash of this node. **Never name a node that can return**: it could abort what the others commit.
    pub fn give_up_on(&mut self, node: NodeId) {
        let takes_part = |own: &Own| own.shares.iter().any(|(other, _)| *other == node);
        let refused =
            self.own.iter().filter(|(_, own)| takes_part(own)).map(|(n, _)| (*n, Body::Voted(Vote::No)));
        let confirmed = self.unconfirmed.keys().map(|number| (*number, Body::Finished));
        let txn = |number| Txn { node: self.config.id, number };
        self.local.extend(refused.chain(confirmed).map(|(number, body)| (node, txn(number), body)));
    }

    /// What this node, as coordinator, answers to a participant in doubt: nothing while it is undecided, nor for a number that only a later
    /// process of this node can have given.
    pub(super) fn outcome_of(&self, number: u64) -> Option<Outcome> {
        if self.image.committed.contains_key(&number) {
            return self.unconfirmed.contains_key(&number).then_some(Outcome::Commit);
        }
        let is_given = number <= self.number(self.begun);
        (is_given && !self.own.contains_key(&number)).then_some(Outcome::Abort)
    }
}
