//! What a peer of 0.1.13 needs.
//!
//! - It has only the kinds of message up to [`Body::Nudge`], and sends the later ones as reserved values of those. This
//!   release reads both forms and writes the old one. A node cannot decode a kind that it does not know, so the reader
//!   of a new kind must be released before its writer.
//! - It asks whether a peer can read membership entries, and waits for the response. This release only responds.
//! - Under `on_leader` of `quorate-replica`, it does not respond itself before its log has a membership entry.

use quorate_machine::NodeId;

use crate::{
    message::Body,
    state::{Out, RaftNode},
};

/// A bit beside each member's roles in a membership entry. A leader of 0.1.13 then changes the membership without
/// asking that member. This release always sets it, and never reads it.
pub(crate) const SUPPORTS_LEARNERS: u8 = 1 << 4;

impl RaftNode {
    /// Keeps the membership out of the log, for a cluster that never changes it. Under `on_leader`, a node of 0.1.13 that
    /// was elected with an uncommitted membership entry would wait forever for the responses of its peers.
    #[doc(hidden)]
    pub const fn leave_members_unrecorded(&mut self) {
        self.membership.is_unrecorded = true;
    }

    /// A follower of 0.1.13 forwards a membership change only after its leader has sent it a query.
    pub(crate) fn answer_handshake(&self, from: NodeId, body: &Body, out: &mut Out) {
        if *body == Body::QuerySupport {
            self.send(from, Body::ReportSupport { queries_back: false }, out);
        } else if *body == (Body::ReportSupport { queries_back: true }) && self.leading().is_some() {
            self.send(from, Body::QuerySupport, out);
        }
    }
}

#[cfg(feature = "serde")]
pub(crate) mod encoding {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use crate::{
        id::Index,
        message::{Batches, Body},
    };

    /// No node has this incarnation.
    const NO_INCARNATION: u64 = u64::MAX;
    /// With `NO_INCARNATION`, the sequence number of [`Body::Removed`]. Those of [`Body::ReportSupport`] are 0 and 1.
    const REMOVED: u64 = 2;
    /// No read request has these two sequence numbers.
    const BARRIER: u64 = u64::MAX;
    const MISSING_RANGE: u64 = u64::MAX - 1;
    /// No round and no forwarded batch has this bit in its number.
    const FLAG: u64 = 1 << 63;
    /// The level of support that includes all membership entries.
    const ALL_ENTRIES: u64 = 1;

    #[inline]
    pub(crate) fn serialize<S: Serializer>(body: &Body, serializer: S) -> Result<S::Ok, S::Error> {
        match reserved_value_of(body) {
            Some(reserved) => reserved.serialize(serializer),
            None => body.serialize(serializer),
        }
    }

    #[inline]
    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Body, D::Error> {
        let mut body = Body::deserialize(deserializer)?;
        if let Some(named) = name_of(&body) {
            body = named;
        }
        Ok(body)
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "0.1.13 has the other kinds")]
    #[inline]
    fn reserved_value_of(body: &Body) -> Option<Body> {
        let answer = |incarnation, sequence, index| Body::AnsweredRead { incarnation, sequence, index };
        Some(match *body {
            Body::SteppedDown => Body::Commit { committed: Index::ZERO }, // a leader commits at least its no-op
            Body::TimeoutNow => Body::Forwarded { incarnation: NO_INCARNATION, sequence: 0, first: None },
            Body::NotAppended { incarnation, batches } => {
                let sequence = match batches {
                    Batches::One(sequence) => sequence,
                    Batches::After(sequence) => sequence | FLAG,
                };
                Body::Forwarded { incarnation: NO_INCARNATION, sequence, first: Some(Index(incarnation)) }
            }
            Body::QuerySupport => Body::AskRead { incarnation: NO_INCARNATION, sequence: ALL_ENTRIES },
            Body::ReportSupport { queries_back } => {
                answer(NO_INCARNATION, queries_back.into(), Index(ALL_ENTRIES))
            }
            Body::Removed { at } => answer(NO_INCARNATION, REMOVED, at),
            Body::RequestBarrier { nonce } => answer(nonce, BARRIER, Index::ZERO),
            Body::BarrierCommitted { nonce, index } => answer(nonce, BARRIER, index),
            Body::MissingRange { after, upto } => answer(after.0, MISSING_RANGE, upto),
            Body::RejectedWithRanges { prev, hint, round } => {
                Body::Rejected { prev, hint, round: round | FLAG }
            }
            _ => return None,
        })
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "all other messages mean what they are called")]
    #[inline]
    const fn name_of(body: &Body) -> Option<Body> {
        Some(match *body {
            Body::Commit { committed: Index::ZERO } => Body::SteppedDown,
            Body::Forwarded { incarnation: NO_INCARNATION, first: None, .. } => Body::TimeoutNow,
            Body::Forwarded { incarnation: NO_INCARNATION, sequence, first: Some(Index(incarnation)) } => {
                let batches = if sequence & FLAG == 0 {
                    Batches::One(sequence)
                } else {
                    Batches::After(sequence & !FLAG)
                };
                Body::NotAppended { incarnation, batches }
            }
            Body::AskRead { incarnation: NO_INCARNATION, .. } => Body::QuerySupport,
            Body::AnsweredRead { incarnation: NO_INCARNATION, sequence: REMOVED, index: at } => {
                Body::Removed { at }
            }
            Body::AnsweredRead { incarnation: NO_INCARNATION, sequence, .. } => {
                Body::ReportSupport { queries_back: sequence == 1 }
            }
            Body::AnsweredRead { incarnation: nonce, sequence: BARRIER, index: Index::ZERO } => {
                Body::RequestBarrier { nonce }
            }
            Body::AnsweredRead { incarnation: nonce, sequence: BARRIER, index } => {
                Body::BarrierCommitted { nonce, index }
            }
            Body::AnsweredRead { incarnation, sequence: MISSING_RANGE, index: upto } => {
                Body::MissingRange { after: Index(incarnation), upto }
            }
            Body::Rejected { prev, hint, round } if round & FLAG != 0 => {
                Body::RejectedWithRanges { prev, hint, round: round & !FLAG }
            }
            _ => return None,
        })
    }
}
