//! The leader's lock scheduling: which requests wait for a lock, and which may take one.
//!
//! A lock that is released is soon taken again, so whatever needs many keys at the same time (a wide
//! transaction, or a split) would wait forever under steady load. It therefore *reserves* its keys: new
//! transactions on them abort and are retried. A lock can also be held for as long as another shard is down.
//! Once a lock is *stale*, whatever waits for it reserves nothing, so that the other keys stay available.
//!
//! All of this only decides what the leader proposes. Safety depends on the log alone.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    mem,
};

use quorate_machine::Time;
use quorate_replica::Unreadable;
use quorate_txn::commit::{Txn, Vote};

use super::{Event, Group, Out, call_set::CallSet};
use crate::{
    id::CallId,
    replicated_state::{Entry, Fetch},
    request::{Answer, Change, Rank, Read, Share},
    small_bytes::SmallBytes,
};

#[derive(Clone, Default, Hash)]
pub(super) struct Waiters {
    /// Reads that a majority has confirmed.
    reads: Vec<Read>,
    writes: Vec<Write>,
    /// The size of the waiting requests that belong to no transaction.
    bytes: usize,
}

#[derive(Clone, Hash)]
struct Write {
    /// `None` if all keys of the call are in this shard. Then it takes no locks.
    txn: Option<Txn>,
    share: Share,
}

/// The times that reservations depend on.
#[derive(Clone, Default)]
pub(super) struct LockTimes {
    /// When each lock of this term was granted.
    granted_at: BTreeMap<Txn, Time>,
    split: Option<PendingSplit>,
}

#[derive(Clone)]
struct PendingSplit {
    first_key: SmallBytes,
    /// The new shard renews its request at every heartbeat.
    expires_at: Time,
}

impl Waiters {
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn push_read(&mut self, read: Read) {
        self.bytes += read.key.len() + read.query.len();
        self.reads.push(read);
    }

    pub(super) fn push_write(&mut self, txn: Option<Txn>, share: Share) {
        if txn.is_none() {
            self.bytes += share.changes.iter().map(Change::bytes).sum::<usize>();
        }
        self.writes.push(Write { txn, share });
    }

    pub(super) fn remove(&mut self, txn: Txn) {
        self.writes.retain(|write| write.txn != Some(txn));
    }

    /// Drops all waiters except transactions, and removes them from the `calls` in progress.
    pub(super) fn shed(&mut self, calls: &mut CallSet) {
        for write in self.writes.iter().filter(|write| write.txn.is_none()) {
            calls.remove(write.share.call);
        }
        for read in self.reads.drain(..) {
            calls.remove(read.call);
        }
        self.writes.retain(|write| write.txn.is_some());
        self.bytes = 0;
    }
}

impl LockTimes {
    pub(super) fn on_granted(&mut self, txn: Txn, now: Time) {
        self.granted_at.insert(txn, now);
    }
}

impl Write {
    const fn priority(&self) -> Priority {
        Priority { is_local: self.txn.is_none(), rank: self.share.rank() }
    }
}

/// The order in which waiting writes get their keys. The greatest goes first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Priority {
    /// Writes within this shard go before transactions, since they take no locks.
    is_local: bool,
    rank: Rank,
}

impl Group {
    /// Wait-die: a transaction waits only for those of a lower rank, so there is no deadlock. It does not
    /// wait for a stale lock either, because it holds locks in other shards meanwhile.
    pub(super) fn may_wait(&self, share: &Share) -> bool {
        self.replicated.locks.holders(share).all(|(_, holder)| holder.rank() < share.rank())
            && !self.needs_stale_lock(share)
    }

    /// Whether a transaction must leave one of its keys to a split, or to a waiter of a higher priority.
    pub(super) fn is_reserved(&self, share: &Share) -> bool {
        let Some(work) = self.leader.as_ref().map(|leader| &leader.work) else { return false };
        let keys: BTreeSet<_> = share.keys().collect();

        let split_reserves = |split: &PendingSplit| {
            self.clock.now() < split.expires_at
                && keys.last().is_some_and(|last| **last >= split.first_key)
                && !self.replicated.locks.holders_from(&split.first_key).any(|txn| self.is_stale(txn))
        };
        let write_reserves = |write: &Write| {
            write.share.changes.len() > 1
                && write.priority() > Priority { is_local: false, rank: share.rank() }
                && write.share.keys().any(|key| keys.contains(key))
                && !self.needs_stale_lock(&write.share)
        };

        work.lock_times.split.as_ref().is_some_and(split_reserves)
            || work.waiters.writes.iter().any(write_reserves)
    }

    /// Notifies the node of a call that needs a stale lock, so that such calls do not fill that node.
    pub(super) fn report_stale_lock<'a>(
        &self,
        call: CallId,
        mut keys: impl Iterator<Item = &'a SmallBytes>,
        out: &mut Out,
    ) {
        let is_stale =
            |key: &SmallBytes| self.replicated.locks.holder(key).is_some_and(|txn| self.is_stale(txn));
        if self.leader.is_some() && keys.any(is_stale) {
            out.emit(Event::Answer(call, Answer::STALE_LOCK));
        }
    }

    fn needs_stale_lock(&self, share: &Share) -> bool {
        self.replicated.locks.holders(share).any(|(txn, _)| self.is_stale(txn))
    }

    /// Whether a lock is older than an election timeout, or than this term.
    fn is_stale(&self, txn: Txn) -> bool {
        let granted_at = self.leader.as_ref().and_then(|leader| leader.work.lock_times.granted_at.get(&txn));
        granted_at.is_none_or(|at| self.clock.now().since(*at) >= self.view.config.settings.election_timeout)
    }

    /// Starts a split, or reserves its keys. After a cut, the new range is unavailable until all its locks
    /// are released, which can take as long as another shard is down. So the cut is proposed only when no key
    /// there is locked, or about to be.
    pub(super) fn cut_or_reserve(&mut self, fetch: Fetch, out: &mut Out) -> Result<(), Unreadable> {
        if self.snapshot_error().is_some() {
            return Ok(());
        }

        let Fetch { new, at, .. } = fetch;
        let expires_at = self.clock.now() + self.view.config.settings.election_timeout;
        let is_locked = self.replicated.locks.has_any_from(&at);
        let Some(work) = self.work() else { return Ok(()) };
        let is_being_locked =
            work.transactions.as_ref().is_some_and(|transactions| transactions.are_locking_from(&at));

        if is_locked || is_being_locked {
            work.lock_times.split = Some(PendingSplit { first_key: at.into(), expires_at });
            // Aborts the transactions that wait in the range. Their coordinator may be down.
            return self.retry_waiters(out);
        }
        if self.can_cut(new, &at)? {
            self.propose(&Entry::Cut(new, at));
        }
        Ok(())
    }

    /// Retries the waiting requests after a transaction has released its locks.
    pub(super) fn on_unlocked(&mut self, txn: Txn, out: &mut Out) -> Result<(), Unreadable> {
        let Some(work) = self.work() else { return Ok(()) };
        work.lock_times.granted_at.remove(&txn);
        self.retry_waiters(out)
    }

    fn retry_waiters(&mut self, out: &mut Out) -> Result<(), Unreadable> {
        let Some(work) = self.work() else { return Ok(()) };
        let Waiters { reads, mut writes, .. } = mem::take(&mut work.waiters);
        for read in reads {
            self.read(read, out);
        }

        writes.sort_by_key(|write| Reverse(write.priority()));
        let mut aborted = Vec::new();
        for Write { txn, share } in writes {
            let is_locked = self.replicated.locks.holders(&share).next().is_some();
            match txn {
                Some(txn) if self.is_reserved(&share) || !self.may_wait(&share) => aborted.push(txn),
                Some(txn) if !is_locked => self.propose(&Entry::Lock(txn, share)),
                None if !is_locked => self.propose(&Entry::Write(share)),
                _ => self.wait_for_locks(txn, share),
            }
        }

        for txn in aborted {
            self.vote(txn, Vote::No, out)?;
        }
        Ok(())
    }

    pub(super) fn wait_for_locks(&mut self, txn: Option<Txn>, share: Share) {
        if let Some(work) = self.work() {
            work.waiters.push_write(txn, share);
        }
    }
}
