//! The termination protocol: an in-doubt participant asks the coordinator, which presumes an abort, and then
//! the other participants (cooperative termination).

use quorate_machine::{NodeId, OutboxOf, Time};

use super::{
    message::{Body, Message, Outcome, Txn},
    node::Commit,
    participant::BranchState,
    timer::Timer,
    wal::WalId,
};

impl Commit {
    pub(super) fn schedule_inquiry(&mut self, now: Time, txn: Txn, retries: u32) {
        let at = now + self.backoff(retries);
        self.agenda.add(at, Timer::Inquire { txn, retries: retries.saturating_add(1) });
    }

    /// Inquires about an overdue outcome. If the coordinator does not respond, another participant may know
    /// it.
    pub(super) fn on_inquiry_due(&mut self, now: Time, txn: Txn, retries: u32, out: &mut OutboxOf<Self>) {
        if !self.branches.get(&txn).is_some_and(BranchState::is_in_doubt) {
            return;
        }

        self.counters.repeats += 1;
        self.send(txn.node, txn, Body::Ask, out);
        if retries > 1 && txn.node != self.config.id {
            let others = self.image.held.get(&txn).map_or_default(|held| held.others.clone());
            for node in others {
                if node != txn.node {
                    self.send(node, txn, Body::Ask, out);
                }
            }
        }
        self.schedule_inquiry(now, txn, retries);
    }

    /// Handles the inquiry of an in-doubt participant, or of a coordinator that waits for a vote.
    pub(super) fn on_inquiry(&mut self, from: NodeId, txn: Txn, wal: WalId, out: &mut OutboxOf<Self>) {
        let is_own = txn.node == self.config.id;
        let outcome = if is_own { self.outcome_of(txn.number) } else { self.known_outcome(txn) };
        if let Some(outcome) = outcome {
            self.send(from, txn, Body::Finish(outcome), out);
        } else if is_own {
            self.on_early_inquiry(from, txn.number, out);
        } else if !self.branches.contains_key(&txn) {
            // This node may be able to reach the coordinator although the sender cannot. The sender will
            // retry. This node may not have met the coordinator, so the WAL id is the sender's.
            out.send(txn.node, Message { oldest: 0, txn, wal, body: Body::Ask });
        }
    }

    /// The coordinator's response to an in-doubt participant. `None` while the transaction is undecided, or
    /// if only a later process of this node can have issued its number. Any other transaction without a
    /// commit record has aborted (presumed abort).
    fn outcome_of(&self, number: u64) -> Option<Outcome> {
        if self.image.committed.contains_key(&number) {
            let is_durable = self.unacknowledged.contains_key(&number);
            return is_durable.then_some(Outcome::Commit);
        }

        let is_issued = number <= self.number(self.begun);
        let has_aborted = is_issued && !self.undecided.contains_key(&number);
        has_aborted.then_some(Outcome::Abort)
    }

    /// The outcome as far as this participant has learned it from the coordinator. Its own vote of no does
    /// not prove an abort: it is not synced, and a read-only vote has the same record.
    fn known_outcome(&self, txn: Txn) -> Option<Outcome> {
        match self.branches.get(&txn) {
            Some(BranchState::Finishing(outcome)) => Some(*outcome),
            Some(_) => None,
            // A commit is forgotten only after all have acknowledged it, so a participant that is still in
            // doubt has missed an abort.
            None if self.image.is_forgotten(txn) => Some(Outcome::Abort),
            None if self.has_committed(txn) => Some(Outcome::Commit),
            None => self.outcomes.get(&txn).copied(),
        }
    }

    /// Keeps an outcome for participants that cannot reach the coordinator.
    pub(super) fn remember_outcome(&mut self, txn: Txn, outcome: Outcome) {
        if self.outcomes.len() >= self.ends_max() && !self.outcomes.contains_key(&txn) {
            self.outcomes.pop_first();
        }
        self.outcomes.insert(txn, outcome);
    }
}
