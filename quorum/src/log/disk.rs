//! Which records of the write-ahead log (WAL) are durable, and which still wait for their ticket.

use core::{
    hash::{Hash, Hasher},
    time::Duration,
};

use quorate_machine::{Queue, Ticket, Time};

use super::{LogIndex, may_scan};

/// What a record makes durable. Each protocol has its own kinds.
pub trait DiskMark: Clone + Hash {
    /// The protocol's index type.
    type Index: LogIndex;

    /// Whether the record is a vote or a promise, without which the node must not respond.
    fn is_vote(&self) -> bool;

    /// The index of the record's last entry, if it appends entries.
    fn last_appended(&mut self) -> Option<&mut Self::Index>;
}

/// The state of a node's WAL.
#[derive(Clone, Debug)]
pub struct Disk<M: DiskMark> {
    unsynced: Queue<Unsynced<M>>,
    votes_unsynced: usize,
    /// The log, as it is now, is durable up to this index.
    pub log: M::Index,
    /// Whether this incarnation's number is durable, so that no later one can reuse it.
    pub is_incarnation_durable: bool,
    committed: M::Index,
}

/// A record that was issued and not acknowledged yet.
#[derive(Clone, Debug)]
struct Unsynced<M> {
    ticket: Ticket,
    since: Time,
    mark: M,
}

impl<M: DiskMark> Disk<M> {
    /// The disk of a node that has just been recovered: all of its log is durable.
    pub fn recovered(log: M::Index, committed: M::Index) -> Self {
        Self { unsynced: Queue::default(), votes_unsynced: 0, log, is_incarnation_durable: false, committed }
    }

    /// The highest commit index in any record issued.
    pub const fn committed(&self) -> M::Index {
        self.committed
    }

    /// A record with this commit index is issued.
    pub fn note_commit(&mut self, committed: M::Index) {
        self.committed = self.committed.max(committed);
    }

    /// A record was issued with `ticket`.
    #[inline]
    pub fn expect(&mut self, ticket: Ticket, since: Time, mark: M) {
        if mark.is_vote() {
            self.votes_unsynced += 1;
        }
        self.unsynced.push(Unsynced { ticket, since, mark });
    }

    /// Removes and returns the oldest record that an acknowledgement of `upto` covers.
    #[inline]
    pub fn next_covered(&mut self, upto: Ticket) -> Option<M> {
        let Unsynced { mark, .. } = self.unsynced.pop_if(|unsynced| unsynced.ticket <= upto)?;
        if mark.is_vote() {
            self.votes_unsynced -= 1;
        }
        Some(mark)
    }

    /// Whether all votes and promises are durable.
    pub const fn votes_are_durable(&self) -> bool {
        self.votes_unsynced == 0
    }

    /// Whether the oldest unacknowledged record has waited for `timeout`.
    pub fn is_stalled(&self, now: Time, timeout: Duration) -> bool {
        self.unsynced.first().is_some_and(|oldest| oldest.since + timeout <= now)
    }

    /// The log was truncated from `first` on. Acknowledgements of records with removed entries must not count
    /// for the entries that will replace them.
    pub fn on_truncated(&mut self, first: M::Index) {
        let kept = first.previous();
        self.log = self.log.min(kept);
        for upto in self.unsynced.iter_mut().filter_map(|unsynced| unsynced.mark.last_appended()) {
            *upto = (*upto).min(kept);
        }
    }

    /// The marks of the records that wait for their ticket, oldest first.
    pub fn unsynced(&self) -> impl ExactSizeIterator<Item = &M> {
        self.unsynced.iter().map(|unsynced| &unsynced.mark)
    }

    /// Recounts the votes in a debug build.
    pub fn check(&self) {
        if may_scan(self.unsynced.len()) {
            let votes = self.unsynced().filter(|mark| mark.is_vote()).count();
            assert_eq!(self.votes_unsynced, votes, "the number of unsynced votes");
        }
    }

    /// Hashes the state without instants and tickets.
    pub fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.log, self.is_incarnation_durable, self.committed).hash(&mut hasher);
        for unsynced in self.unsynced.iter() {
            unsynced.mark.hash(&mut hasher);
        }
    }
}
