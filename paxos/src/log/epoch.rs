//! Epochs: the ranges of the log between membership changes, each decided by one set of voters.

use alloc::{sync::Arc, vec::Vec};

use quorate_machine::{Aside, OutboxOf, Time};
use quorate_quorum::Voters;

use super::{
    disk::Mark,
    entry::Entry,
    event::Event,
    id::Index,
    members::Members,
    message::Body,
    state::{Log, Slots, State},
};
use crate::shared::identity::Peer;

/// A configuration: the voters that decide the entries after `since`, up to and including the entry that sets
/// the next voters.
#[doc(alias("ClusterConfig", "membership"))]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Epoch {
    /// The index of the entry that set these voters; 0 for the initial voters.
    pub since: Index,
    /// The voters, with their write-ahead logs (WALs).
    pub voters: Arc<Members>,
}

/// The known epochs: from the one in which the log begins, through the current one, to one that is proposed
/// but not committed.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Epochs {
    /// Ascending, never empty.
    list: Vec<Epoch>,
    current: Epoch,
    next: Index,
    /// The epoch that this node will be in after a crash, or a later one.
    durable: Index,
    own_slot: Aside<Option<usize>>,
}

impl Epochs {
    /// The epochs of `own`, whose log is committed up to `committed`, and begins in the epoch `first`.
    pub(crate) fn recovered(own: Peer, first: Epoch, slots: &Slots, committed: Index) -> Self {
        let mut epochs = Self {
            list: alloc::vec![first.clone()],
            current: first,
            next: Index::END,
            durable: Index::ZERO,
            own_slot: Aside::new(None),
        };

        epochs.extend(slots.base().index.next(), slots.entries());
        epochs.advance(own, committed);
        epochs.durable = epochs.current.since;
        epochs
    }

    /// The cluster has just been created with this epoch. Until now, the node had only its configured list.
    pub(crate) fn found(&mut self, own: Peer, first: Epoch) {
        if self.current.is_initial() {
            self.list[0] = first.clone();
            self.current = first;
            self.advance(own, Index::ZERO);
        }
    }

    pub(crate) const fn current(&self) -> &Epoch {
        &self.current
    }

    /// This node's position among the current voters, if it is one of them.
    #[inline]
    pub(crate) fn own_slot(&self) -> Option<usize> {
        *self.own_slot
    }

    /// Whether this node, with this WAL, is one of the current voters.
    #[inline]
    pub(crate) fn is_voter(&self) -> bool {
        self.own_slot.is_some()
    }

    /// Where the next epoch begins; [`Index::END`] if none is proposed.
    pub(crate) const fn next(&self) -> Index {
        self.next
    }

    /// Whether this node will still be in the current epoch after a crash.
    pub(crate) fn is_durable(&self) -> bool {
        self.durable == self.current.since
    }

    /// A record on disk shows that the epoch after the entry `since` has begun.
    pub(crate) const fn on_durable(&mut self, since: Index) {
        self.durable = since;
    }

    /// Whether an entry that changes the voters is in the log and not committed yet.
    pub(crate) fn is_changing(&self) -> bool {
        self.next != Index::END
    }

    /// The epoch that decides the entry after `index`.
    pub(crate) fn at(&self, index: Index) -> &Epoch {
        self.list.iter().rev().find(|epoch| epoch.since <= index).unwrap_or(&self.current)
    }

    /// Records the membership changes among new entries.
    pub(crate) fn extend<'a>(&mut self, first: Index, entries: impl IntoIterator<Item = &'a Entry>) {
        for (nth, entry) in entries.into_iter().enumerate() {
            let Some(voters) = entry.payload.voters() else { continue };
            let since = first.plus(nth as u64);
            if since > self.latest() {
                self.list.push(Epoch { since, voters: voters.clone() });
            }
        }
        self.find_next();
    }

    fn latest(&self) -> Index {
        self.list.last().map_or(Index::ZERO, |epoch| epoch.since)
    }

    /// The log was truncated from `first` on. The current and earlier epochs stay: their entries are
    /// committed.
    pub(crate) fn truncate(&mut self, first: Index) {
        let current = self.current.since;
        self.list.retain(|epoch| epoch.since < first || epoch.since <= current);
        self.find_next();
    }

    /// The log begins after `base` now.
    pub(crate) fn compact(&mut self, base: Index) {
        let first = self.at(base).since;
        self.list.retain(|epoch| epoch.since >= first);
    }

    /// A snapshot replaces the log up to `last`, in `epoch`.
    pub(crate) fn restart(&mut self, last: Index, epoch: Epoch) {
        self.list.retain(|later| later.since > last);
        self.list.insert(0, epoch);
        self.find_next();
    }

    /// Advances `own` to the epoch in effect after `committed`. Returns the epoch that this ends, if any.
    fn advance(&mut self, own: Peer, committed: Index) -> Option<Epoch> {
        let next = self.at(committed).clone();
        let mut ended = None;
        if next.since != self.current.since {
            ended = Some(core::mem::replace(&mut self.current, next));
        }

        *self.own_slot = self.current.voters.slot_of_peer(own);
        self.find_next();
        ended
    }

    fn find_next(&mut self) {
        let next = self.list.iter().find(|epoch| epoch.since > self.current.since);
        self.next = next.map_or(Index::END, |epoch| epoch.since);
    }
}

impl Log {
    /// The current voters. They are joint while the initial voters are
    /// [in doubt](crate::guide#wals-of-earlier-releases).
    pub fn voters(&self) -> &Voters {
        &self.epochs.current().voters
    }

    /// The current voters with their write-ahead logs (WALs). Before the first membership change, a joining node has
    /// only its contacts here, with the id zero.
    #[inline]
    pub fn members(&self) -> &Members {
        &self.epochs.current().voters
    }

    /// Whether `peer` is a current voter, with the WAL that the epoch names.
    pub(crate) fn is_named(&self, peer: Peer) -> bool {
        self.members().slot_of_peer(peer).is_some()
    }

    pub(crate) fn is_only_voter(&self) -> bool {
        self.voters().ids() == [self.config.id]
    }

    /// The index of the entry that set the current voters.
    #[inline]
    pub(crate) const fn epoch(&self) -> Index {
        self.epochs.current().since
    }

    /// Begins the next epoch if the entry that sets its voters is committed. The promises and votes of the
    /// old voters end with their epoch, and the new voters elect their own leader.
    #[inline]
    pub(crate) fn enter_epoch(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        if self.committed >= self.epochs.next {
            self.begin_epoch(now, out);
        }
    }

    #[cold]
    fn begin_epoch(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        self.report_unknown_after(self.epochs.next, out);
        let Some(ended) = self.epochs.advance(self.admission.own(), self.committed) else { return };
        let led = matches!(self.state, State::Leader(_));
        if led {
            // The old voters learn from their leader that the entry is committed. Any that miss this message
            // fetch it from the new voters.
            for peer in ended.voters.peers().filter(|peer| peer.node != self.config.id) {
                self.send_in(ended.since, peer, Body::Commit, out);
            }
        }

        self.flush_soon(now); // a removed node rejects the commands that wait
        self.complete_changes(out);
        self.become_follower(now, out);

        // The entry that set the voters was recorded before its commit, so its record does not show that.
        self.record_commit(Mark::Epoch(self.epoch()), out);
        out.emit(Event::Voters { epoch: self.epochs.current().clone() });
        if led && self.epochs.is_voter() {
            self.become_candidate(now, out);
        }
    }
}
