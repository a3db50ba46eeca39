//! What a node has seen, promised and voted for.

use super::{id::Index, record::Vote};
use crate::synod::Ballot;

/// The vote's ballot is at most the promised one, and that is at most the highest one seen. None of them
/// ever decreases.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Ballots {
    promised: Ballot,
    seen: Ballot,
    vote: Vote,
}

impl Ballots {
    pub(crate) const fn recovered(promised: Ballot, vote: Vote) -> Self {
        Self { promised, seen: promised, vote }
    }

    /// The node rejects all ballots below this one.
    pub(crate) const fn promised(&self) -> Ballot {
        self.promised
    }

    /// The highest ballot seen.
    pub(crate) const fn seen(&self) -> Ballot {
        self.seen
    }

    /// The latest vote.
    pub(crate) const fn vote(&self) -> Vote {
        self.vote
    }

    /// Whether the latest vote is for the promised ballot, in this epoch.
    #[inline]
    pub(crate) fn has_voted_in(&self, epoch: Index) -> bool {
        self.vote == Vote { epoch, ballot: self.promised }
    }

    #[inline]
    pub(crate) fn observe(&mut self, ballot: Ballot) {
        if ballot > self.seen {
            self.seen = ballot;
        }
    }

    /// `ballot` must be above the promised one.
    pub(crate) fn promise(&mut self, ballot: Ballot) {
        self.promised = ballot;
        self.observe(ballot);
    }

    /// Votes for the promised ballot, in this epoch.
    pub(crate) fn vote_in(&mut self, epoch: Index) -> Vote {
        self.vote = Vote { epoch, ballot: self.promised };
        self.vote
    }

    pub(crate) fn check(&self) {
        assert!(self.vote.ballot <= self.promised, "a vote in a ballot that was not promised");
        assert!(self.promised <= self.seen, "a promise for an unknown ballot");
    }
}
