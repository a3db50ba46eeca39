//! Single-decree Paxos, as in Lamport's *Paxos Made Simple*. The other modules of this crate build on these
//! rules.
//!
//! Several nodes may each propose a value; at most one value is ever **chosen**. Each node is a proposer and
//! an acceptor. A proposer tries in numbered attempts, called ballots, of two phases:
//!
//! | | the proposer sends | an acceptor responds with |
//! |---|---|---|
//! | phase 1 | *prepare b* | a promise to ignore ballots below *b*, with its latest vote |
//! | phase 2 | *accept b, v* | its vote for *v* in ballot *b* |
//!
//! A value is chosen once a quorum of acceptors has voted for it in the same ballot. No other value can be
//! chosen after that, because of the rule in [`Proposer::propose`]: any two quorums share a node, so a later
//! proposer learns of the vote and must propose the same value.
//!
//! The types here are plain values. The caller carries the messages, and writes an [`Acceptor`] to disk
//! before it sends the acceptor's response: an acceptor that forgets a promise or a vote can let two values
//! be chosen.
//!
//! ```
//! use quorate_paxos::synod::{Acceptor, Ballot, Proposer};
//! use quorate_paxos::{NodeId, Voters};
//!
//! let ids = [1, 2, 3].map(NodeId);
//! let voters = Voters::majority(ids)?;
//! let mut acceptors = [Acceptor::default(), Acceptor::default(), Acceptor::default()];
//!
//! // Node 1 proposes "red". Two nodes promise, which is a quorum, but only one votes before node 1 fails.
//! let mut first = Proposer::new(Ballot::ZERO.next(ids[0]));
//! for (acceptor, id) in acceptors.iter_mut().zip(ids).take(2) {
//!     let vote = acceptor.prepare(first.ballot())?;
//!     first.on_promise(&voters, id, vote);
//! }
//! let red = *first.propose(&voters, "red").ok_or("no quorum has promised")?;
//! acceptors[0].accept(first.ballot(), red)?;
//!
//! // Node 3 wants "blue", but learns of the vote for "red" and must propose that.
//! let mut second = Proposer::new(first.ballot().next(ids[2]));
//! for (acceptor, id) in acceptors.iter_mut().zip(ids) {
//!     let vote = acceptor.prepare(second.ballot())?;
//!     second.on_promise(&voters, id, vote);
//! }
//! assert_eq!(second.propose(&voters, "blue"), Some(&"red"));
//!
//! // Node 1 is back, but its ballot is superseded.
//! assert!(acceptors[1].accept(first.ballot(), "red").is_err());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

use core::{fmt, str::FromStr};

use quorate_machine::NodeId;
use quorate_quorum::{Outcome, Tally, Voters};
use thiserror::Error;

/// A proposal number: identifies an attempt to get a value chosen. It includes the node, so that no two nodes
/// use the same ballot.
///
/// Ordered by round, then by node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Ballot {
    /// Higher in every new attempt.
    pub round: u64,
    /// The node that makes the attempt.
    pub node: NodeId,
}

impl Ballot {
    /// Below every ballot that a node uses.
    pub const ZERO: Self = Self { round: 0, node: NodeId(0) };

    /// The lowest ballot of `node` that is above this one. Saturates at the highest round, which only a
    /// faulty peer can reach.
    #[must_use]
    pub const fn next(self, node: NodeId) -> Self {
        Self { round: self.round.saturating_add(1), node }
    }
}

impl Default for Ballot {
    fn default() -> Self {
        Self::ZERO
    }
}

impl fmt::Debug for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "b{}.{}", self.round, self.node.0)
    }
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.round, self.node.0)
    }
}

/// Parses what [`Display`](fmt::Display) writes: `7.2` is round 7 of node 2.
impl FromStr for Ballot {
    type Err = ParseBallotError;

    fn from_str(text: &str) -> Result<Self, ParseBallotError> {
        let (round, node) = text.split_once('.').ok_or(ParseBallotError)?;
        let number = |text: &str| text.parse().map_err(|_| ParseBallotError);
        Ok(Self { round: number(round)?, node: NodeId(number(node)?) })
    }
}

/// The error when a string is not a valid [`Ballot`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("invalid ballot: expected a round and a node id, such as 7.2")]
#[non_exhaustive]
pub struct ParseBallotError;

/// An acceptor's vote: the value that it has accepted, and in which ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Vote<V> {
    /// The ballot of the vote.
    pub ballot: Ballot,
    /// The value.
    pub value: V,
}

impl<V> Vote<V> {
    /// The vote of the higher ballot. In equal ballots, the values are equal.
    #[must_use]
    pub fn later(one: Option<Self>, other: Option<Self>) -> Option<Self> {
        match (one, other) {
            (Some(one), Some(other)) => Some(if one.ballot < other.ballot { other } else { one }),
            (one, other) => one.or(other),
        }
    }
}

/// What one node has promised and voted. Must be on disk before its response is sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Acceptor<V> {
    /// It rejects all ballots below this one.
    pub promised: Ballot,
    /// Its latest vote.
    pub vote: Option<Vote<V>>,
}

/// The acceptor rejects the ballot, because it has promised a higher one. Retry with a ballot above that.
#[doc(alias = "Nack")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("a higher ballot, {promised}, is promised")]
pub struct Outdated {
    /// The ballot that the acceptor has promised.
    pub promised: Ballot,
}

impl<V: Clone> Acceptor<V> {
    /// Phase 1: promises to ignore all lower ballots, and returns the latest vote.
    ///
    /// # Errors
    /// If a higher ballot is promised. Nothing has changed.
    pub fn prepare(&mut self, ballot: Ballot) -> Result<Option<Vote<V>>, Outdated> {
        self.promise(ballot)?;
        Ok(self.vote.clone())
    }

    /// Phase 2: votes for `value`, unless a higher ballot is promised.
    ///
    /// # Errors
    /// If a higher ballot is promised. Nothing has changed.
    pub fn accept(&mut self, ballot: Ballot, value: V) -> Result<(), Outdated> {
        self.promise(ballot)?;
        self.vote = Some(Vote { ballot, value });
        Ok(())
    }

    fn promise(&mut self, ballot: Ballot) -> Result<(), Outdated> {
        if ballot < self.promised {
            return Err(Outdated { promised: self.promised });
        }
        self.promised = ballot;
        Ok(())
    }
}

impl<V> Default for Acceptor<V> {
    fn default() -> Self {
        Self { promised: Ballot::ZERO, vote: None }
    }
}

/// One attempt to get a value chosen. Needs no disk, as long as its node never uses a ballot twice.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Proposer<V> {
    ballot: Ballot,
    promises: Tally,
    /// The latest vote that any promise has reported.
    found: Option<Vote<V>>,
    value: Option<V>,
    votes: Tally,
}

impl<V: Clone> Proposer<V> {
    /// Begins an attempt. Send *prepare* to all acceptors.
    pub fn new(ballot: Ballot) -> Self {
        Self { ballot, promises: Tally::default(), found: None, value: None, votes: Tally::default() }
    }

    /// The ballot of this attempt.
    pub const fn ballot(&self) -> Ballot {
        self.ballot
    }

    /// Counts a promise, which comes with the acceptor's latest vote. Returns whether a quorum has promised.
    pub fn on_promise(&mut self, voters: &Voters, from: NodeId, vote: Option<Vote<V>>) -> bool {
        // Once a value is proposed, it must not change.
        if self.value.is_none() {
            let counts = self.promises.record(voters, from, true);
            if counts {
                self.found = Vote::later(self.found.take(), vote);
            }
        }
        self.promises.outcome(voters) == Outcome::Won
    }

    /// The value to send with *accept*: that of the latest vote reported, because it may be chosen already.
    /// Only if no acceptor of the quorum has voted is the proposer free to propose its `own` value.
    ///
    /// `None` before a quorum has promised. Once there is a value, it stays the same.
    pub fn propose(&mut self, voters: &Voters, own: V) -> Option<&V> {
        self.change(voters, |found| found.cloned().unwrap_or(own))
    }

    /// Like [`propose`](Self::propose), but proposes the result of applying `change` to the value found, as
    /// `CASPaxos` does. That suits values which name their predecessor, such as the versions of a register: a
    /// chosen value can then be succeeded, but not lost.
    pub fn change(&mut self, voters: &Voters, change: impl FnOnce(Option<&V>) -> V) -> Option<&V> {
        if self.value.is_none() && self.promises.outcome(voters) == Outcome::Won {
            self.value = Some(change(self.found.as_ref().map(|vote| &vote.value)));
        }
        self.value.as_ref()
    }

    /// The latest vote that any promise has reported.
    pub const fn found(&self) -> Option<&Vote<V>> {
        self.found.as_ref()
    }

    /// Counts a vote for the proposed value. Returns whether the value is chosen.
    pub fn on_accepted(&mut self, voters: &Voters, from: NodeId) -> bool {
        if self.value.is_some() {
            self.votes.record(voters, from, true);
        }
        self.votes.outcome(voters) == Outcome::Won
    }
}
