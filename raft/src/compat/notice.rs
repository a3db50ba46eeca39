//! How a [`Notice`] is encoded in the existing message kinds. The released kinds cannot change, so
//! notices use field values that older releases never send, and ignore. Only this file encodes and decodes
//! these values. The documentation of [`Body`] lists them for users.
//!
//! **A new notice is an `AnsweredRead` with the next free kind from [`KINDS`] as its sequence number.** The other
//! two fields carry its content, but `incarnation` must not be `u64::MAX`. Every release ignores such a message
//! if it does not know the kind. No other value is free: released nodes decode every message with the incarnation
//! `u64::MAX` as one of the first notices, and some of these start an election.
//!
//! Never add a field or a variant to [`Body`] instead, because older nodes must decode it. Handle the new notice
//! in `on_notice` in `step.rs`. The Paxos log reserves the same range, in its `log/notice.rs`.

use core::ops::RangeInclusive;

use crate::{
    compat::support::Support,
    id::{Index, Term},
    message::{Batches, Body, Notice},
    shared::inflight::Lost,
};

impl Batches {
    /// No sequence number has this bit, so older releases find no such batch.
    const AFTER: u64 = 1 << 63;

    const fn of(number: u64) -> Self {
        if number & Self::AFTER == 0 { Self::One(number) } else { Self::After(number & !Self::AFTER) }
    }

    const fn number(self) -> u64 {
        match self {
            Self::One(sequence) => sequence,
            Self::After(sequence) => sequence | Self::AFTER,
        }
    }
}

impl Support {
    /// Decodes the level that a node has sent in its query or report.
    const fn of(level: u64) -> Self {
        if level == 0 { Self::Changes } else { Self::Learners }
    }

    const fn level(self) -> u64 {
        if matches!(self, Self::Learners) { 1 } else { 0 }
    }
}

/// No real incarnation reaches this value.
const NO_INCARNATION: u64 = u64::MAX;
/// With `NO_INCARNATION`, the sequence number of [`Notice::Removed`]. Those of `ReportSupport` are 0 and 1.
const REMOVED: u64 = 2;

/// The sequence numbers that are reserved for the kinds of notices, which are assigned from the end. No read
/// request has one, so a release without this range ignores a response to it.
const KINDS: RangeInclusive<u64> = 1 << 63..=u64::MAX;
const BARRIER: u64 = u64::MAX;
const MISSING_RANGE: u64 = u64::MAX - 1;

/// The contents of the `round` of a rejection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RejectedRound {
    pub(crate) round: u64,
    /// Whether the follower reports what it lacks with [`Notice::MissingRange`].
    pub(crate) has_ranges: bool,
}

impl RejectedRound {
    /// No round has this bit, and older releases ignore a round that they have not begun.
    const HAS_RANGES: u64 = 1 << 63;

    pub(crate) const fn decode(number: u64) -> Self {
        Self { round: number & !Self::HAS_RANGES, has_ranges: number & Self::HAS_RANGES != 0 }
    }

    pub(crate) const fn encode(self) -> u64 {
        if self.has_ranges { self.round | Self::HAS_RANGES } else { self.round }
    }
}

impl Notice {
    pub(crate) const fn into_body(self) -> Body {
        let incarnation = NO_INCARNATION;
        match self {
            Self::SteppedDown => Body::Commit { committed: Index::ZERO }, // a leader commits at least its no-op
            Self::TimeoutNow => Body::Forwarded { incarnation, sequence: 0, first: None },
            Self::NotAppended { incarnation: of, batches } => {
                Body::Forwarded { incarnation, sequence: batches.number(), first: Some(Index(of)) }
            }
            // Older releases read this as `ReportSupport`, which only a leader acts on.
            Self::Removed { at } => Body::AnsweredRead { incarnation, sequence: REMOVED, index: at },
            Self::QuerySupport { supports } => Body::AskRead { incarnation, sequence: supports.level() },
            // An older leader treats this as a response for another incarnation, and ignores it.
            Self::ReportSupport { supports, queries_back } => {
                let sequence = if queries_back { 1 } else { 0 };
                let index = Index(supports.level());
                Body::AnsweredRead { incarnation, sequence, index }
            }
            Self::RequestBarrier { nonce } => {
                Body::AnsweredRead { incarnation: nonce, sequence: BARRIER, index: Index::ZERO }
            }
            Self::BarrierCommitted { nonce, index } => {
                Body::AnsweredRead { incarnation: nonce, sequence: BARRIER, index }
            }
            Self::MissingRange(Lost { after, upto }) => {
                Body::AnsweredRead { incarnation: after.0, sequence: MISSING_RANGE, index: upto }
            }
            Self::Unknown => {
                Body::AnsweredRead { incarnation: 0, sequence: *KINDS.start(), index: Index::ZERO }
            }
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "all other messages mean what they are called")]
    pub(crate) const fn of(body: &Body) -> Option<Self> {
        Some(match body {
            Body::Commit { committed: Index::ZERO } => Self::SteppedDown,
            Body::Forwarded { incarnation: NO_INCARNATION, first: None, .. } => Self::TimeoutNow,
            Body::Forwarded { incarnation: NO_INCARNATION, sequence, first: Some(of) } => {
                Self::NotAppended { incarnation: of.0, batches: Batches::of(*sequence) }
            }
            Body::AskRead { incarnation: NO_INCARNATION, sequence } => {
                Self::QuerySupport { supports: Support::of(*sequence) }
            }
            Body::AnsweredRead { incarnation: NO_INCARNATION, sequence: REMOVED, index } => {
                Self::Removed { at: *index }
            }
            Body::AnsweredRead { incarnation: NO_INCARNATION, sequence, index } => {
                Self::ReportSupport { supports: Support::of(index.0), queries_back: *sequence == 1 }
            }
            Body::AnsweredRead { incarnation, sequence: BARRIER, index: Index::ZERO } => {
                Self::RequestBarrier { nonce: *incarnation }
            }
            Body::AnsweredRead { incarnation, sequence: BARRIER, index } => {
                Self::BarrierCommitted { nonce: *incarnation, index: *index }
            }
            Body::AnsweredRead { incarnation, sequence: MISSING_RANGE, index } => {
                Self::MissingRange(Lost { after: Index(*incarnation), upto: *index })
            }
            Body::AnsweredRead { sequence, .. } if *sequence >= *KINDS.start() => Self::Unknown,
            _ => return None,
        })
    }

    /// The equivalent for releases that don't know [`Self::TimeoutNow`]. A real pre-vote response can look
    /// the same, so nodes that know `TimeoutNow` give it no special meaning.
    pub(crate) const fn legacy_timeout_now(term: Term) -> Body {
        Body::PreVoted { campaign: term.next(), granted: true }
    }
}
