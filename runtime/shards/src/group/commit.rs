//! Cross-shard transactions. Each shard is one node of `quorate-txn`'s two-phase commit, which runs on the
//! shard's leader and stores its records in the shard's log. So a new leader acts as a restarted node, and
//! the loss of a coordinator's host blocks nothing.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    hash::Hasher,
};

use quorate_machine::{
    Effect, EffectOf, Input, InputOf, Machine as _, NodeId, Outbox, OutboxOf, Tag, Ticket, Time,
};
use quorate_replica::Unreadable;
use quorate_txn::commit::{self, Command, Commit, Outcome, Txn, Vote, WalId};

use super::{Event, Group, Out};
use crate::{
    id::{CallId, GroupId},
    replicated_state::{Entry, Verdict},
    request::{Answer, BYTES_MAX, Request, Share},
    small_bytes::SmallBytes,
    state::{decode, encode},
};

/// A leader's state for two-phase commit, as coordinator and as participant.
#[derive(Clone)]
pub(super) struct Transactions {
    commit: Commit,
    out: OutboxOf<Commit>,
    /// The ticket of each record that is proposed but not applied yet.
    tickets: VecDeque<Option<Ticket>>,
    /// The transactions that wait for this shard's vote, each with its last key here.
    awaiting_vote: BTreeMap<Txn, SmallBytes>,
    /// The calls that this shard coordinates.
    calls: BTreeMap<Tag, CallId>,
    /// The participants of these calls.
    participants: BTreeSet<GroupId>,
    last_tag: u64,
}

impl Transactions {
    pub(super) fn deadline(&self) -> Option<Time> {
        self.commit.deadline()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.commit.open() == 0
    }

    /// Whether a transaction may be about to lock this key or a later one.
    pub(super) fn are_locking_from(&self, key: &[u8]) -> bool {
        self.awaiting_vote.values().any(|last| **last >= *key)
    }

    pub(super) fn digest(&self, hasher: &mut dyn Hasher) {
        self.commit.digest(hasher);
    }
}

/// The id of a shard in two-phase commit.
fn participant_id(shard: GroupId) -> NodeId {
    NodeId(shard.into())
}

impl Group {
    /// Begins a transaction with these branches, with this shard as its coordinator.
    pub(super) fn coordinate(
        &mut self,
        shares: &[(GroupId, Share)],
        out: &mut Out,
    ) -> Result<(), Unreadable> {
        let Some(transactions) = self.transactions()? else { return Ok(()) };
        let Some((_, first)) = shares.first() else { return Ok(()) };

        transactions.last_tag += 1;
        let tag = Tag(transactions.last_tag);
        transactions.calls.insert(tag, first.call);
        transactions.participants.extend(shares.iter().map(|(shard, _)| *shard));
        let shares = shares.iter().map(|(shard, share)| (participant_id(*shard), encode(share))).collect();
        self.step_commit(Input::Submit { tag, command: Command::Begin { shares } }, out)
    }

    pub(super) fn on_commit_message(
        &mut self,
        from: GroupId,
        message: commit::Message,
        out: &mut Out,
    ) -> Result<(), Unreadable> {
        // No shard sends an id, and a snapshot has no place for one.
        if message.wal != WalId::ZERO {
            return Ok(());
        }
        self.step_commit(Input::Receive { from: participant_id(from), message }, out)
    }

    /// Lets the participants forget this idle shard's transactions. Returns whether there were any.
    pub(super) fn announce_ended(&mut self, out: &mut Out) -> bool {
        let id = self.id;
        let Some(transactions) = self.work().and_then(|work| work.transactions.as_mut()) else {
            return false;
        };
        let participants = std::mem::take(&mut transactions.participants);
        for shard in &participants {
            out.emit(Event::Request(*shard, Request::Over(id, transactions.commit.oldest())));
        }
        !participants.is_empty()
    }

    /// Forgets the transactions of the coordinator `from` whose numbers are below `below`.
    pub(super) fn on_ended(&mut self, from: GroupId, below: u64, out: &mut Out) -> Result<(), Unreadable> {
        let command = Command::Forget { node: participant_id(from), below };
        self.step_commit(Input::Submit { tag: Tag(0), command }, out)
    }

    /// Runs the timers of two-phase commit, and resumes the transactions that an earlier leader left open.
    pub(super) fn wake_transactions(&mut self, out: &mut Out) -> Result<(), Unreadable> {
        let are_open =
            !self.replicated.commits.held.is_empty() || !self.replicated.commits.committed.is_empty();
        if are_open || self.work().is_some_and(|work| work.transactions.is_some()) {
            self.step_commit(Input::Wake, out)?;
        }
        Ok(())
    }

    /// Votes after a lock entry was applied. If the transaction was aborted meanwhile, the record of its end
    /// follows in the log.
    pub(super) fn on_lock_applied(
        &mut self,
        txn: Txn,
        share: Share,
        verdict: Verdict,
        out: &mut Out,
    ) -> Result<(), Unreadable> {
        let now = self.clock.now();
        if verdict == Verdict::Granted
            && let Some(work) = self.work()
        {
            work.lock_times.on_granted(txn, now);
        }

        let Some(transactions) = self.transactions()? else { return Ok(()) };
        if !transactions.awaiting_vote.contains_key(&txn) {
            return Ok(());
        }

        match verdict {
            Verdict::Granted => self.vote(txn, Vote::Yes, out)?,
            Verdict::Locked if self.may_wait(&share) => self.wait_for_locks(Some(txn), share),
            Verdict::Locked | Verdict::WrongShard | Verdict::Finished => self.vote(txn, Vote::No, out)?,
        }
        Ok(())
    }

    pub(super) fn vote(&mut self, txn: Txn, vote: Vote, out: &mut Out) -> Result<(), Unreadable> {
        let Some(command) = self.take_vote_command(txn, vote)? else { return Ok(()) };
        self.step_commit(Input::Submit { tag: Tag(0), command }, out)
    }

    /// The command for this vote, if the transaction still waits for one.
    fn take_vote_command(&mut self, txn: Txn, vote: Vote) -> Result<Option<Command>, Unreadable> {
        let Some(transactions) = self.transactions()? else { return Ok(None) };
        let is_awaited = transactions.awaiting_vote.remove(&txn).is_some();
        Ok(is_awaited.then_some(Command::Vote { txn, vote }))
    }

    /// Confirms the oldest proposed record. It has been applied, so a majority has stored it.
    pub(super) fn on_recorded(&mut self, out: &mut Out) -> Result<(), Unreadable> {
        let Some(transactions) = self.transactions()? else { return Ok(()) };
        let Some(ticket) = transactions.tickets.pop_front().flatten() else { return Ok(()) };
        self.step_commit(Input::Persisted(ticket), out)
    }

    fn step_commit(&mut self, input: InputOf<Commit>, out: &mut Out) -> Result<(), Unreadable> {
        // Responses wait until all effects of a step are carried out, so that records keep their order.
        let now = self.clock.now();
        let mut inputs = VecDeque::from([input]);
        while let (Some(input), Some(transactions)) = (inputs.pop_front(), self.transactions()?) {
            transactions.commit.step(now, input, &mut transactions.out);
            for effect in transactions.out.drain().collect::<Vec<_>>() {
                if let Some(command) = self.handle_effect(effect, out)? {
                    inputs.push_back(Input::Submit { tag: Tag(0), command });
                }
            }
        }
        Ok(())
    }

    /// Carries out an effect of two-phase commit. Returns the response, if the effect needs one immediately.
    fn handle_effect(
        &mut self,
        effect: EffectOf<Commit>,
        out: &mut Out,
    ) -> Result<Option<Command>, Unreadable> {
        let id = self.id;
        let Some(work) = self.work() else { return Ok(None) };
        let Some(transactions) = &mut work.transactions else { return Ok(None) };
        match effect {
            Effect::Send { to, message } => {
                out.emit(Event::Request(to.0.try_into()?, Request::Commit(id, message)));
            }
            Effect::Persist { ticket, record } => {
                transactions.tickets.push_back(ticket);
                if let commit::Record::Finished { txn, .. } = record {
                    // A lock after this record would never be released.
                    transactions.awaiting_vote.remove(&txn);
                    work.waiters.remove(txn);
                }
                self.propose(&Entry::Commit(record));
            }
            Effect::Emit(commit::Event::Prepare { txn, share }) => {
                let share: Share = decode(&share)?;
                let last_key = share.keys().max().cloned().unwrap_or_default();
                transactions.awaiting_vote.insert(txn, last_key);
                if self.is_reserved(&share) {
                    return self.take_vote_command(txn, Vote::No);
                }
                self.propose(&Entry::Lock(txn, share));
            }
            Effect::Emit(commit::Event::Finish { txn, .. }) => return Ok(Some(Command::Done { txn })),
            // The participants send the replies.
            Effect::Emit(commit::Event::Decided { tag, outcome: Outcome::Commit, .. }) => {
                if let Some(call) = transactions.calls.remove(&tag) {
                    work.calls.remove(call);
                }
            }
            Effect::Emit(commit::Event::Decided { tag, .. } | commit::Event::Refused { tag, .. }) => {
                if let Some(call) = transactions.calls.remove(&tag) {
                    self.answer(call, Answer::Again, out);
                }
            }
            Effect::Emit(
                commit::Event::Recovered { .. }
                | commit::Event::EmptyWal
                | commit::Event::WalRejected { .. }
                | commit::Event::Noted { .. },
            ) => {}
        }
        Ok(None)
    }

    /// The state of two-phase commit, or `None` on a follower. A leader recovers it from the log on first
    /// use.
    fn transactions(&mut self) -> Result<Option<&mut Transactions>, Unreadable> {
        let Some(leader) = &mut self.leader else { return Ok(None) };
        let transactions = &mut leader.work.transactions;
        if transactions.is_none() {
            let config = commit::Config {
                vote_timeout: self.view.config.settings.election_timeout * 2,
                resend_after: self.view.config.settings.heartbeat,
                share_bytes_max: 2 * BYTES_MAX,
                forget_at_once: true,
                // Otherwise a shard that is down would make the others remember all later transactions.
                cooperative_termination: false,
                ..commit::Config::new(participant_id(self.id))
            };

            // A shard has only one log, which is never lost or started again, so it needs no WAL id.
            let commit =
                Commit::recover_without_wal_id(config, self.replicated.commits.clone(), self.clock.now())
                    .map_err(|why| {
                        Unreadable::because(format!("two-phase commit cannot be recovered: {why}"))
                    })?;

            *transactions = Some(Box::new(Transactions {
                commit,
                out: Outbox::new(),
                tickets: VecDeque::new(),
                awaiting_vote: BTreeMap::new(),
                calls: BTreeMap::new(),
                participants: BTreeSet::new(),
                last_tag: 0,
            }));
        }
        Ok(transactions.as_deref_mut())
    }
}
