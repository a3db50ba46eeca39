//! The participant: prepares its share, votes, and waits for the outcome.
//!
//! One that has not voted does not abort on its own when others ask, as textbooks have it: before a crash it may have voted that it only reads, which
//! leaves no trace.

use alloc::vec::Vec;
use core::ops::Range;

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Time};

use super::{
    event::{Event, Refusal},
    message::{Body, Outcome, Txn, Vote},
    node::{Commit, Then},
    record::{Held, Record},
    task::Task,
};

/// A transaction in which this node takes part.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Part {
    /// The caller prepares the share.
    Asked { share: Bytes, others: Vec<NodeId> },
    /// It has voted yes, which is not on disk yet.
    Voting,
    /// It has voted yes. The others decide.
    InDoubt,
    /// This node aborts on its own, which is not on disk yet.
    Aborting,
    /// The caller puts the outcome into effect.
    Finishing(Outcome),
}

impl Part {
    /// A vote without other participants is a decision.
    pub(super) fn recovered(held: &Held) -> Self {
        if held.others.is_empty() { Self::Finishing(Outcome::Commit) } else { Self::InDoubt }
    }

    pub(super) const fn is_in_doubt(&self) -> bool {
        matches!(self, Self::InDoubt)
    }
}

impl Commit {
    pub(super) fn on_prepare(
        &mut self,
        txn: Txn,
        share: Bytes,
        others: Vec<NodeId>,
        out: &mut OutboxOf<Self>,
    ) {
        if self.image.is_forgotten(txn) {
            self.counters.late += 1;
            return;
        }
        // The fence: after its end a transaction cannot begin again.
        if let Some(outcome) = self.image.ended.get(&txn).copied() {
            self.counters.late += 1;
            return match outcome {
                _ if self.waits_to_tell(txn.node, txn, outcome) => {}
                Outcome::Commit => self.send(txn.node, txn, Body::Finish(outcome), out),
                Outcome::Abort => {
                    let vote = if self.reads.contains(&txn) { Vote::ReadOnly } else { Vote::No };
                    self.send(txn.node, txn, Body::Voted(vote), out);
                }
            };
        }
        match self.parts.get(&txn) {
            None if share.len() > self.config.share_bytes_max || self.parts.len() >= self.config.open_max => {
                if !others.is_empty() {
                    self.send(txn.node, txn, Body::Voted(Vote::No), out);
                } else if self.has_room_for_ends() {
                    self.abort_alone(txn, out);
                } // else the coordinator withdraws it later
            }
            None => {
                out.emit(Event::Prepare { txn, share: share.clone() });
                self.parts.insert(txn, Part::Asked { share, others });
            }
            Some(Part::InDoubt) => self.send(txn.node, txn, Body::Voted(Vote::Yes), out),
            Some(Part::Finishing(Outcome::Commit)) => {
                self.send(txn.node, txn, Body::Finish(Outcome::Commit), out);
            }
            Some(Part::Asked { .. } | Part::Voting | Part::Aborting | Part::Finishing(Outcome::Abort)) => {}
        }
    }

    pub(super) fn vote(&mut self, txn: Txn, vote: Vote, out: &mut OutboxOf<Self>) -> Result<(), Refusal> {
        let Some(Part::Asked { share, others }) = self.parts.get(&txn).cloned() else {
            return Err(Refusal::NotAsked);
        };
        if vote == Vote::Yes {
            self.parts.insert(txn, Part::Voting);
            self.persist(Record::Prepared { txn, share, others }, Then::Vote(txn), out);
            return Ok(());
        }
        self.parts.remove(&txn);
        if vote == Vote::No && others.is_empty() {
            self.abort_alone(txn, out);
            return Ok(());
        }
        if vote == Vote::ReadOnly {
            self.reads.insert(txn);
        }
        // Either way this node will never vote yes, also if the request comes again.
        self.note(Record::Finished { txn, outcome: Outcome::Abort }, out);
        self.send(txn.node, txn, Body::Voted(vote), out);
        Ok(())
    }

    /// Nobody else prevents a commit if the request comes again. So the abort is on disk before anybody hears it.
    fn abort_alone(&mut self, txn: Txn, out: &mut OutboxOf<Self>) {
        if let Some(part) = self.parts.get_mut(&txn) {
            *part = Part::Aborting;
        }
        let outcome = Outcome::Abort;
        self.persist(Record::Finished { txn, outcome }, Then::Tell(txn.node, txn, outcome), out);
    }

    /// These transactions are over everywhere, so those that wait for a vote were aborted.
    pub(super) fn abort_asked(&mut self, over: Range<Txn>, out: &mut OutboxOf<Self>) {
        let is_asked = |(txn, part): (&Txn, &Part)| matches!(part, Part::Asked { .. }).then_some(*txn);
        for txn in self.parts.range(over).filter_map(is_asked).collect::<Vec<_>>() {
            self.abort_alone(txn, out);
        }
    }

    /// The vote is on disk, so the coordinator may hear it. Without other participants it is the decision.
    pub(super) fn on_vote_durable(&mut self, now: Time, txn: Txn, out: &mut OutboxOf<Self>) {
        let is_alone = self.image.held.get(&txn).is_some_and(|held| held.others.is_empty());
        match self.parts.get_mut(&txn) {
            Some(part @ Part::Voting) if is_alone => {
                *part = Part::Finishing(Outcome::Commit);
                out.emit(Event::Finish { txn, outcome: Outcome::Commit });
                self.send(txn.node, txn, Body::Finish(Outcome::Commit), out);
            }
            Some(part @ Part::Voting) => {
                *part = Part::InDoubt;
                self.send(txn.node, txn, Body::Voted(Vote::Yes), out);
                self.ask_later(now, txn, 0);
            }
            _ => {} // aborted meanwhile
        }
    }

    /// Hears the outcome, from the coordinator or from another participant.
    pub(super) fn on_finish(&mut self, from: NodeId, txn: Txn, outcome: Outcome, out: &mut OutboxOf<Self>) {
        let is_known = |others: &[NodeId]| txn.node == from || others.contains(&from);
        let is_legal = match self.parts.get(&txn) {
            None => return self.on_finish_again(from, txn, outcome, out),
            Some(Part::Aborting | Part::Finishing(_)) => return,
            Some(Part::Asked { others, .. }) => is_known(others) && outcome == Outcome::Abort,
            Some(Part::Voting) => txn.node == from && outcome == Outcome::Abort,
            Some(Part::InDoubt) => self.image.held.get(&txn).is_some_and(|held| is_known(&held.others)),
        };
        if !is_legal {
            self.counters.nonsense += 1;
            return;
        }
        self.parts.insert(txn, Part::Finishing(outcome));
        out.emit(Event::Finish { txn, outcome });
    }

    /// Hears the outcome of a transaction that is not open here.
    fn on_finish_again(&mut self, from: NodeId, txn: Txn, outcome: Outcome, out: &mut OutboxOf<Self>) {
        if txn.node != from {
            return;
        }
        self.hear(txn, outcome);
        match outcome {
            // The end here may not be on disk yet. Then the answer waits for that.
            Outcome::Commit if self.waits_to_tell(from, txn, outcome) => {}
            Outcome::Commit if self.has_committed(txn) => self.send(from, txn, Body::Finished, out),
            // The request may still be on its way, and must find the fence.
            Outcome::Abort if !self.image.is_over(txn) && self.has_room_for_ends() => {
                self.note(Record::Finished { txn, outcome }, out);
            }
            // Of a commit without an end here, this node has only read, or a later process of it has voted.
            Outcome::Commit | Outcome::Abort => {}
        }
    }

    /// Correct coordinators let ends be forgotten long before that.
    fn has_room_for_ends(&self) -> bool {
        self.image.ended.len() < self.ends_max()
    }

    const fn ends_max(&self) -> usize {
        self.config.open_max.saturating_mul(2)
    }

    /// The caller has put the outcome into effect.
    pub(super) fn done(&mut self, txn: Txn, out: &mut OutboxOf<Self>) -> Result<(), Refusal> {
        let Some(Part::Finishing(outcome)) = self.parts.get(&txn) else { return Err(Refusal::NotAsked) };
        let outcome = *outcome;
        self.parts.remove(&txn);
        if outcome == Outcome::Abort {
            self.hear(txn, outcome);
        }
        let is_alone = self.image.held.get(&txn).is_some_and(|held| held.others.is_empty());
        let record = Record::Finished { txn, outcome };
        if outcome == Outcome::Commit && !is_alone {
            self.persist(record, Then::Tell(txn.node, txn, outcome), out);
        } else {
            self.note(record, out);
        }
        Ok(())
    }

    fn waits_to_tell(&self, to: NodeId, txn: Txn, outcome: Outcome) -> bool {
        self.waits.iter().any(|(_, then)| *then == Then::Tell(to, txn, outcome))
    }

    /// The end of a transaction here is on disk.
    pub(super) fn tell_end(&mut self, to: NodeId, txn: Txn, outcome: Outcome, out: &mut OutboxOf<Self>) {
        if let Some(part @ Part::Aborting) = self.parts.get_mut(&txn) {
            *part = Part::Finishing(outcome);
            out.emit(Event::Finish { txn, outcome });
        }
        let body =
            if to == txn.node && outcome == Outcome::Commit { Body::Finished } else { Body::Finish(outcome) };
        self.send(to, txn, body, out);
    }

    /// A participant is in doubt.
    pub(super) fn on_ask(&mut self, from: NodeId, txn: Txn, out: &mut OutboxOf<Self>) {
        let is_own = txn.node == self.config.id;
        let outcome = if is_own { self.outcome_of(txn.number) } else { self.heard_outcome(txn) };
        if let Some(outcome) = outcome {
            self.send(from, txn, Body::Finish(outcome), out);
        } else if !is_own && !self.parts.contains_key(&txn) {
            // Perhaps only the other one cannot reach the coordinator. It will ask again.
            self.send(txn.node, txn, Body::Ask, out);
        }
    }

    /// Keeps an outcome for participants that cannot reach the coordinator.
    fn hear(&mut self, txn: Txn, outcome: Outcome) {
        if self.heard.len() >= self.ends_max() && !self.heard.contains_key(&txn) {
            self.heard.pop_first();
        }
        self.heard.insert(txn, outcome);
    }

    /// Whether this node has put a commit into effect.
    fn has_committed(&self, txn: Txn) -> bool {
        self.image.is_forgotten(txn) || self.image.ended.get(&txn) == Some(&Outcome::Commit)
    }

    /// What this participant has heard from the coordinator. Its own vote of no is no abort: before a crash it may have voted that it only
    /// reads, and lost its note of that.
    fn heard_outcome(&self, txn: Txn) -> Option<Outcome> {
        match self.parts.get(&txn) {
            Some(Part::Finishing(outcome)) => Some(*outcome),
            Some(_) => None,
            // Whoever is in doubt about a transaction that is over has missed its abort: a commit waits for everybody.
            None if self.image.is_forgotten(txn) => Some(Outcome::Abort),
            None if self.has_committed(txn) => Some(Outcome::Commit),
            None => self.heard.get(&txn).copied(),
        }
    }

    /// The coordinator does not wait for this node's decision any longer. If there is none, it is an abort for good.
    pub(super) fn on_withdraw(&mut self, txn: Txn, oldest: u64, out: &mut OutboxOf<Self>) {
        let end = match self.parts.get(&txn) {
            Some(Part::Voting | Part::InDoubt | Part::Aborting) => return,
            Some(Part::Asked { .. }) => return self.abort_alone(txn, out),
            Some(Part::Finishing(outcome)) => Some(*outcome),
            None => self.image.ended.get(&txn).copied(),
        };
        match end {
            _ if self.waits_to_tell(txn.node, txn, Outcome::Abort) => {}
            Some(outcome) => self.send(txn.node, txn, Body::Finish(outcome), out),
            // There is always room for the oldest one: once that is decided, others can be forgotten.
            None if txn.number > oldest && !self.has_room_for_ends() => {}
            None => self.abort_alone(txn, out),
        }
    }

    fn ask_later(&mut self, now: Time, txn: Txn, times: u32) {
        self.agenda.add(now + self.pause(times), Task::Ask { txn, times: times.saturating_add(1) });
    }

    /// The outcome is overdue. If the coordinator does not answer, another participant may know it.
    pub(super) fn on_ask_due(&mut self, now: Time, txn: Txn, times: u32, out: &mut OutboxOf<Self>) {
        if !self.parts.get(&txn).is_some_and(Part::is_in_doubt) {
            return;
        }
        self.counters.repeats += 1;
        let others = self.image.held.get(&txn).map(|held| held.others.clone()).unwrap_or_default();
        let others = others.into_iter().filter(|_| times > 1 && txn.node != self.config.id);
        for node in
            core::iter::once(txn.node).chain(others.filter(|node| *node != txn.node)).collect::<Vec<_>>()
        {
            self.send(node, txn, Body::Ask, out);
        }
        self.ask_later(now, txn, times);
    }

    /// Goes on with what this node had voted for before it restarted.
    pub(super) fn resume_parts(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        for (txn, part) in &self.parts {
            if let Part::Finishing(outcome) = part {
                out.emit(Event::Finish { txn: *txn, outcome: *outcome });
            } else {
                self.agenda.add(now, Task::Ask { txn: *txn, times: 0 });
            }
        }
    }
}
