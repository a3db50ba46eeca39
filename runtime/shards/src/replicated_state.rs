//! The replicated state of a group. It is identical on all replicas, so it depends only on the log entries.
//!
//! Start with [`ReplicatedState::evaluate`], which has the rules that make calls linearizable. A *call* is a
//! client's request, and a [`Share`] is the subset of its changes that are in one shard.

mod initial_state;
mod locks;
mod sessions;
mod split;

use std::{borrow::Cow, collections::BTreeMap};

use bytes::Bytes;
use quorate_machine::{Durable as _, NodeId};
use quorate_replica::Unreadable;
use quorate_txn::commit::{self, Branch, Commit, Outcome as Decision, Txn};
use serde::{Deserialize, Serialize};

pub(crate) use self::split::{Fetch, Piece};
use self::{locks::Locks, sessions::Sessions, split::Range};
use crate::{
    Error,
    id::{CallId, GroupId, Member},
    request::{Change, Outcome, Share},
    state::{State, decode, encode},
};

/// An entry of a group's log.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Entry {
    /// Checks changes and applies them.
    Write(Share),
    /// Checks changes, and locks their keys until the transaction ends.
    Lock(Txn, Share),
    /// A record of two-phase commit.
    Commit(commit::Record),
    /// An edit of the directory for which no caller waits.
    Edit(Bytes),
    /// The replicas that the group must have, with the generation of the move.
    Move(u32, Vec<Member>),
    /// Starts a split: sets aside the keys from this one on for a new shard.
    Cut(GroupId, Bytes),
    /// A chunk of a new shard's keys, or the [checksum](Self::checksum) of a state that is too large for [`Self::Begin`].
    Load(Piece),
    /// The new shard has loaded the keys that were set aside for it, so they can be dropped.
    Release(GroupId),
    /// The oldest pending call of each node. The outcomes of earlier calls can be dropped.
    Forget(Vec<CallId>),
    /// A snapshot of the user's state before the first change. Only clusters that store names have it.
    Begin(Vec<Bytes>),
}

/// A result of an entry that the leader must act on.
pub(crate) enum Applied {
    /// The change at this position of the call has an outcome.
    Outcome { call: CallId, index: usize, outcome: Outcome },
    /// An [`Entry::Write`] or, with a transaction, an [`Entry::Lock`] was evaluated.
    Evaluated { txn: Option<Txn>, share: Share, verdict: Verdict },
    /// An [`Entry::Commit`] was applied.
    Recorded,
    /// A transaction has released its locks.
    Unlocked(Txn),
    /// An [`Entry::Load`] has added a chunk.
    Loaded,
}

/// Whether changes may be applied.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Granted,
    /// The call already has an outcome, or its node no longer waits for one.
    Finished,
    /// A key belongs to another shard, or is being moved there.
    WrongShard,
    /// A transaction has locked one of the keys.
    Locked,
}

/// Everything that the log of a group determines: the user's state, and the bookkeeping around it.
#[derive(Clone)]
pub(crate) struct ReplicatedState {
    pub(crate) state: Box<dyn State>,
    pub(crate) sessions: Sessions,
    pub(crate) locks: Locks,
    pub(crate) range: Range,
    pub(crate) target: Target,
    /// The durable state of two-phase commit.
    pub(crate) commits: commit::Image,
    /// What this node knows of the cluster version. It decides only whether a reply or a snapshot can be stored.
    is_upgraded: bool,
}

/// The latest [`Entry::Move`].
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Target {
    pub(crate) generation: u32,
    pub(crate) replicas: Vec<Member>,
}

/// The stored form of [`ReplicatedState`]. The fields from `starts` on are those of [`commit::Image`].
#[derive(Serialize, Deserialize)]
struct Snapshot<'a> {
    state: Vec<Bytes>,
    sessions: Cow<'a, Sessions>,
    locks: Cow<'a, Locks>,
    range: Cow<'a, Range>,
    target: Cow<'a, Target>,
    starts: u64,
    committed: BTreeMap<u64, Vec<NodeId>>,
    held: BTreeMap<Txn, StoredHeld>,
    ended: BTreeMap<Txn, Decision>,
    forgotten: BTreeMap<NodeId, u64>,
}

#[derive(Serialize, Deserialize)]
struct StoredHeld {
    share: Bytes,
    others: Vec<NodeId>,
}

impl ReplicatedState {
    pub(crate) fn new(state: Box<dyn State>) -> Self {
        Self {
            state,
            sessions: Sessions::default(),
            locks: Locks::default(),
            range: Range::default(),
            target: Target::default(),
            commits: commit::Image::default(),
            is_upgraded: true,
        }
    }

    pub(crate) fn set_upgraded(&mut self, is_upgraded: bool) {
        self.is_upgraded = is_upgraded;
        self.state.set_upgraded(is_upgraded);
    }

    /// Whether the shard has seen no call, and has no data from a split or a backup.
    pub(crate) fn is_unused(&self) -> bool {
        self.sessions.is_empty() && !self.range.is_loaded()
    }

    /// Applies an entry. Returns how many bytes an [`Entry::Release`] or [`Entry::Forget`] has freed.
    pub(crate) fn apply(&mut self, entry: Entry, results: &mut Vec<Applied>) -> Result<usize, Unreadable> {
        let mut dropped = 0;
        match entry {
            Entry::Write(share) => self.write(share, results)?,
            Entry::Lock(txn, share) => self.lock(txn, share, results)?,
            Entry::Commit(record) => self.apply_commit_record(record, results)?,
            Entry::Edit(edit) => {
                let _reply = self.state.apply(&[], &edit)?;
            }
            Entry::Move(generation, replicas) => {
                if generation > self.target.generation {
                    self.target = Target { generation, replicas };
                }
            }
            Entry::Cut(new, at) => self.range.begin_cut(new, at),
            Entry::Load(_) if let Some(checksum) = entry.checksum() => self.check_initial_state(checksum)?,
            Entry::Load(piece) => self.load(&piece, results)?,
            Entry::Release(new) => dropped = self.range.release(new),
            Entry::Forget(oldest) => {
                dropped = oldest.into_iter().map(|call| self.sessions.forget_before(call)).sum();
            }
            Entry::Begin(state) => self.state.restore(&state)?,
        }

        self.cut_when_unlocked()?;
        Ok(dropped)
    }

    /// Releases the locks of transactions without a recorded vote. A new leader does not know them, so it
    /// would never end them.
    pub(crate) fn begin_term(&mut self) -> Result<(), Unreadable> {
        self.locks.retain(|txn| self.commits.held.contains_key(&txn));
        self.cut_when_unlocked()
    }

    /// Decides whether the changes may go on to the state machine's own check.
    fn evaluate(&mut self, share: &Share, results: &mut Vec<Applied>) -> Verdict {
        let call = share.call;
        self.sessions.forget_before(CallId { number: share.oldest, ..call });

        // 1. A call is applied once, however often it is sent.
        if self.sessions.is_forgotten(call) || self.report_stored_outcomes(share, results) {
            return Verdict::Finished;
        }

        // 2. Only one shard changes a key.
        if !share.keys().all(|key| self.range.has(key)) {
            return Verdict::WrongShard;
        }

        // 3. Nothing changes a key between a transaction's check and its end.
        if self.locks.holders(share).next().is_some() {
            return Verdict::Locked;
        }
        Verdict::Granted
    }

    /// Asks the state machine whether it accepts all changes.
    fn check(&mut self, share: &Share, results: &mut Vec<Applied>) -> Result<Verdict, Unreadable> {
        for Change { index, key, encoded } in &share.changes {
            if let Err(reason) = self.state.check(key, encoded)? {
                return Ok(self.reject(share.call, *index, reason, results));
            }
        }
        Ok(Verdict::Granted)
    }

    /// A rejection is final: a retry must not apply a call that was reported as rejected.
    fn reject(&mut self, call: CallId, index: usize, reason: String, results: &mut Vec<Applied>) -> Verdict {
        self.record_outcome(call, index, Err(Error::Rejected { index, reason }), results);
        Verdict::Finished
    }

    /// Applies all changes if the state machine accepts them all.
    fn check_and_apply(&mut self, share: &Share, results: &mut Vec<Applied>) -> Result<Verdict, Unreadable> {
        // A single change is decoded only once.
        if let [Change { index, key, encoded }] = &share.changes[..] {
            match self.state.check_and_apply(key, encoded)? {
                Ok(outcome) => self.record_outcome(share.call, *index, outcome, results),
                Err(reason) => return Ok(self.reject(share.call, *index, reason, results)),
            }
            return Ok(Verdict::Granted);
        }

        let verdict = self.check(share, results)?;
        if verdict == Verdict::Granted {
            self.apply_changes(share, results)?;
        }
        Ok(verdict)
    }

    /// Reports the stored outcomes of this call again. Returns whether there are any.
    fn report_stored_outcomes(&self, share: &Share, results: &mut Vec<Applied>) -> bool {
        let before = results.len();
        for Change { index, .. } in &share.changes {
            if let Some(outcome) = self.sessions.outcome(share.call, *index) {
                results.push(Applied::Outcome { call: share.call, index: *index, outcome: outcome.clone() });
            }
        }
        results.len() > before
    }

    fn apply_changes(&mut self, share: &Share, results: &mut Vec<Applied>) -> Result<(), Unreadable> {
        for Change { index, key, encoded } in &share.changes {
            let outcome = self.state.apply(key, encoded)?;
            self.record_outcome(share.call, *index, outcome, results);
        }
        Ok(())
    }

    fn record_outcome(&mut self, call: CallId, index: usize, outcome: Outcome, results: &mut Vec<Applied>) {
        self.sessions.remember(call, index, outcome.clone());
        results.push(Applied::Outcome { call, index, outcome });
    }

    fn write(&mut self, share: Share, results: &mut Vec<Applied>) -> Result<(), Unreadable> {
        let mut verdict = self.evaluate(&share, results);
        if verdict == Verdict::Granted {
            verdict = self.check_and_apply(&share, results)?;
        }

        results.push(Applied::Evaluated { txn: None, share, verdict });
        Ok(())
    }

    fn lock(&mut self, txn: Txn, share: Share, results: &mut Vec<Applied>) -> Result<(), Unreadable> {
        let mut verdict = self.evaluate(&share, results);
        if verdict == Verdict::Granted {
            verdict = self.check(&share, results)?;
        }

        if verdict == Verdict::Granted {
            self.locks.lock(txn, share.clone());
        }
        results.push(Applied::Evaluated { txn: Some(txn), share, verdict });
        Ok(())
    }

    /// The entry that ends a transaction also applies its changes, so no crash can separate the two.
    fn apply_commit_record(
        &mut self,
        record: commit::Record,
        results: &mut Vec<Applied>,
    ) -> Result<(), Unreadable> {
        if let commit::Record::Finished { txn, outcome } = record
            && let Some(share) = self.locks.unlock(txn)
        {
            if outcome == Decision::Commit {
                self.apply_changes(&share, results)?;
            }
            results.push(Applied::Unlocked(txn));
        }

        results.push(Applied::Recorded);
        Commit::absorb(&mut self.commits, record)?;
        Ok(())
    }

    pub(crate) fn snapshot(&mut self) -> Result<Bytes, Unreadable> {
        self.check_outgoing()?;

        let commit::Image { starts, committed, held, ended, forgotten, .. } = self.commits.clone();
        let held =
            held.into_iter().map(|(txn, Branch { share, others })| (txn, StoredHeld { share, others }));
        Ok(encode(&Snapshot {
            state: self.state.snapshot()?,
            sessions: Cow::Borrowed(&self.sessions),
            locks: Cow::Borrowed(&self.locks),
            range: Cow::Borrowed(&self.range),
            target: Cow::Borrowed(&self.target),
            starts,
            committed,
            held: held.collect(),
            ended,
            forgotten,
        }))
    }

    pub(crate) fn restore(&mut self, snapshot: &[u8]) -> Result<(), Unreadable> {
        let Snapshot { state, sessions, locks, range, target, starts, committed, held, ended, forgotten } =
            decode(snapshot)?;
        let held =
            held.into_iter().map(|(txn, StoredHeld { share, others })| (txn, Branch { share, others }));

        self.sessions = sessions.into_owned();
        self.locks = locks.into_owned();
        self.range = range.into_owned();
        self.target = target.into_owned();
        self.commits = commit::Image {
            starts,
            committed,
            held: held.collect(),
            ended,
            forgotten,
            ..commit::Image::default()
        };
        self.state.restore(&state)
    }
}
