//! How a leader serves requests. All its state for them is dropped when its term ends.

use std::{
    collections::{BTreeMap, VecDeque},
    hash::{Hash, Hasher},
    mem,
};

use bytes::Bytes;
use quorate_machine::{Tag, Time};
use quorate_replica::Unreadable;

use super::{
    Event, Group, Out,
    call_set::CallSet,
    commit::Transactions,
    reconcile::Schedule,
    waiters::{LockTimes, Waiters},
};
use crate::{
    Settings,
    export::Export,
    id::{CallId, DIRECTORY},
    replicated_state::{Applied, Entry, Fetch, Verdict},
    request::{Answer, Read, Request},
    state::encode,
};

#[derive(Clone)]
pub(super) struct Leader {
    pub(super) schedule: Schedule,
    pub(super) work: Work,
}

/// The leader's state for the requests that it serves.
#[derive(Clone, Default)]
pub(super) struct Work {
    /// The requests in progress. Duplicates of them are ignored.
    pub(super) calls: CallSet,
    /// Entries that Raft has not accepted yet.
    proposed: VecDeque<Bytes>,
    /// Reads that wait until a majority has confirmed this leader.
    reads: BTreeMap<Tag, Read>,
    pub(super) exports: BTreeMap<Tag, Export>,
    /// The requests that wait for a lock.
    pub(super) waiters: Waiters,
    pub(super) lock_times: LockTimes,
    pub(super) transactions: Option<Box<Transactions>>,
    /// Whether the leader has done any work since it was last idle.
    pub(super) has_served: bool,
}

impl Leader {
    pub(super) fn new(now: Time, settings: &Settings) -> Self {
        Self { schedule: Schedule::new(now, settings), work: Work { has_served: true, ..Work::default() } }
    }

    pub(super) fn deadline(&self) -> Time {
        let transactions = self.work.transactions.as_ref().and_then(|transactions| transactions.deadline());
        self.schedule.due_at.min(transactions.unwrap_or(Time::MAX))
    }

    pub(super) fn has_proposed(&self) -> bool {
        !self.work.proposed.is_empty()
    }

    pub(super) fn is_idle(&self) -> bool {
        let Work { calls, transactions, .. } = &self.work;
        calls.is_empty() && !self.has_proposed() && transactions.as_deref().is_none_or(Transactions::is_idle)
    }

    /// Frees the memory of an idle leader. Returns whether it has served anything since the last call.
    pub(super) fn shrink(&mut self) -> bool {
        mem::take(&mut self.work).has_served
    }

    pub(super) fn digest(&self, mut hasher: &mut dyn Hasher) {
        let Work { calls, proposed, waiters, transactions, .. } = &self.work;
        (calls.iter().collect::<Vec<_>>(), proposed, waiters).hash(&mut hasher);
        if let Some(transactions) = transactions {
            transactions.digest(hasher);
        }
    }
}

impl Work {
    /// Registers a call, and returns whether to start it: it must be new, and within the limits. At a limit,
    /// the requests that wait for a lock are dropped, because they may wait long. Their nodes retry them.
    fn admit(&mut self, call: CallId, settings: &Settings) -> bool {
        let Settings { calls_max, calls_bytes_max, .. } = *settings;
        let is_full = self.calls.len() >= calls_max || self.waiters.bytes() >= calls_bytes_max;
        if is_full && !self.calls.contains(call) {
            self.waiters.shed(&mut self.calls);
        }
        self.calls.len() < calls_max && self.calls.insert(call)
    }
}

impl Group {
    pub(super) fn work(&mut self) -> Option<&mut Work> {
        self.leader.as_mut().map(|leader| &mut leader.work)
    }

    pub(super) fn on_request(&mut self, request: Request, out: &mut Out) -> Result<(), Unreadable> {
        if let Request::Export(export) = request {
            self.confirm_export(export);
            return Ok(());
        }

        // A retransmission is checked too, since the lock may have become stale meanwhile.
        if let Request::Read(read) = &request {
            self.report_stale_lock(read.call, [&read.key].into_iter(), out);
        } else if let Request::Write(share) = &request {
            self.report_stale_lock(share.call, share.keys(), out);
        }

        // While Raft accepts no entries, no new work starts.
        let is_blocked = self.leader.as_ref().is_some_and(|leader| leader.has_proposed());
        if is_blocked && !self.on_blocked_request(&request, out) {
            return Ok(());
        }

        let Some(leader) = &mut self.leader else { return Ok(()) };
        if let Some(call) = request.call() {
            let is_admitted = leader.work.admit(call, &self.view.config.settings);
            if !is_admitted {
                return Ok(());
            }
        }

        leader.work.has_served = true;
        self.clock.resume();
        self.serve(request, out)
    }

    fn serve(&mut self, request: Request, out: &mut Out) -> Result<(), Unreadable> {
        match request {
            Request::Read(read) => self.confirm(read, out),
            Request::Write(share) => self.propose(&Entry::Write(share)),
            Request::Transact(shares) => self.coordinate(&shares, out)?,
            Request::Commit(from, message) => self.on_commit_message(from, message, out)?,
            Request::Over(from, below) => self.on_ended(from, below, out)?,
            Request::Report(edit) if self.id == DIRECTORY => self.propose(&Entry::Edit(edit)),
            Request::Fetch(fetch) => self.on_fetch(fetch, out)?,
            Request::Load(piece) if self.replicated.range.lacks(&piece) => self.propose(&Entry::Load(piece)),
            Request::Report(_) | Request::Load(_) | Request::Export(_) => {}
        }
        Ok(())
    }

    /// The first fetch of a new shard starts the split. Later ones get a chunk, once the keys are set aside.
    fn on_fetch(&mut self, fetch: Fetch, out: &mut Out) -> Result<(), Unreadable> {
        if self.replicated.range.has(&fetch.at) {
            return self.cut_or_reserve(fetch, out);
        }
        if self.replicated.check_outgoing().is_err() {
            return Ok(());
        }

        if let Some(piece) = self.replicated.range.piece(&fetch, self.view.config.settings.piece_bytes) {
            out.emit(Event::Request(fetch.new, Request::Load(piece)));
        }
        Ok(())
    }

    pub(super) fn propose(&mut self, entry: &Entry) {
        if let Some(work) = self.work() {
            work.proposed.push_back(encode(entry));
        }
    }

    /// Passes the proposed entries to Raft.
    ///
    /// During a leadership transfer, Raft would forward entries to the next leader. That must not happen:
    /// two-phase commit needs the records of a term in order, without gaps, and before those of the next
    /// term.
    pub(super) fn append_proposed(&mut self) {
        if self.leader.is_none() || self.raft.status().is_transferring {
            return;
        }

        while let Some(entry) = self.leader.as_ref().and_then(|leader| leader.work.proposed.front()) {
            if !self.submit(Tag(0), quorate_raft::Command::Propose(entry.clone())) {
                return; // the log is full
            }
            if let Some(leader) = &mut self.leader {
                leader.work.proposed.pop_front();
            }
        }
    }

    pub(super) fn on_applied(&mut self, applied: Applied, out: &mut Out) -> Result<(), Unreadable> {
        if let Applied::Evaluated { txn: Some(_), share, verdict: Verdict::Locked } = &applied {
            self.report_stale_lock(share.call, share.keys(), out);
        }

        let Some(work) = self.work() else { return Ok(()) };
        match applied {
            Applied::Outcome { call, index, outcome } => {
                out.emit(Event::Answer(call, Answer::Outcome(index, outcome)));
            }
            Applied::Evaluated { txn: Some(txn), share, verdict } => {
                self.on_lock_applied(txn, share, verdict, out)?;
            }
            Applied::Evaluated { txn: None, share, verdict: Verdict::Locked } => {
                work.waiters.push_write(None, share);
            }
            Applied::Evaluated { txn: None, share, verdict: Verdict::WrongShard } => {
                self.answer(share.call, Answer::Again, out);
            }
            Applied::Evaluated { txn: None, share, verdict: Verdict::Granted | Verdict::Finished } => {
                work.calls.remove(share.call);
            }
            Applied::Recorded => self.on_recorded(out)?,
            Applied::Unlocked(txn) => self.on_unlocked(txn, out)?,
            Applied::Loaded => {
                if let Some(action) = self.reconcile_load() {
                    self.perform(action, out);
                }
            }
        }
        Ok(())
    }

    /// Asks a majority whether this replica is still the leader (`ReadIndex`).
    fn confirm(&mut self, read: Read, out: &mut Out) {
        self.last_read_tag += 1;
        let tag = Tag(self.last_read_tag);
        let Some(work) = self.work() else { return };
        work.reads.insert(tag, read);
        if !self.submit(tag, quorate_raft::Command::Read) {
            self.on_read_ended(tag, false, out);
        }
    }

    pub(super) fn on_read_ended(&mut self, tag: Tag, is_confirmed: bool, out: &mut Out) {
        match self.work().and_then(|work| work.reads.remove(&tag)) {
            Some(read) if is_confirmed => self.read(read, out),
            Some(read) => self.answer(read.call, Answer::Again, out),
            None => self.on_export_ended(tag, is_confirmed, out),
        }
    }

    /// A read of a locked key waits, because the transaction may already be visible in another shard.
    pub(super) fn read(&mut self, read: Read, out: &mut Out) {
        if !self.replicated.range.has(&read.key) {
            self.answer(read.call, Answer::Again, out);
        } else if !self.replicated.locks.has(&read.key) {
            let outcome = self.replicated.state.read(&read.key, &read.query);
            self.answer(read.call, Answer::Outcome(0, outcome), out);
        } else if let Some(work) = self.work() {
            work.waiters.push_read(read);
        }
    }

    pub(super) fn answer(&mut self, call: CallId, answer: Answer, out: &mut Out) {
        if let Some(work) = self.work() {
            work.calls.remove(call);
        }
        out.emit(Event::Answer(call, answer));
    }
}
