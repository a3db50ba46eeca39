//! What a peer of 0.1.13 needs.
//!
//! - It has only the kinds of message up to [`Body::Nudge`], and sends the later ones as reserved values of those. This
//!   release reads both forms and writes the old one. A node cannot decode a kind that it does not know, so the reader
//!   of a new kind must be released before its writer.
//! - It has no envelopes, so a message with the envelope zero is encoded without it. The exception is one with a membership
//!   that names WALs. That peer would misread it, and count the wrong quorums, so it must not be able to decode it.
//! - It asks whether a peer can read membership entries, and waits for the response. This release only responds.
//! - Under `on_leader` of `quorate-replica`, it does not respond itself before its log has a membership entry.

use crate::{
    message::Body,
    shared::identity::Peer,
    state::{Out, RaftNode},
};

/// A bit beside each member's roles in a membership entry. A leader of 0.1.13 then changes the membership without
/// asking that member. This release always sets it, and never reads it.
pub(crate) const SUPPORTS_LEARNERS: u8 = 1 << 4;

impl RaftNode {
    /// Keeps the initial membership out of the log. Under `on_leader`, a node of 0.1.13 that
    /// was elected with an uncommitted membership entry would wait forever for the responses of its peers.
    #[doc(hidden)]
    pub const fn leave_members_unrecorded(&mut self) {
        self.membership.is_unrecorded = true;
    }

    /// A follower of 0.1.13 forwards a membership change only after its leader has sent it a query.
    pub(crate) fn answer_handshake(&self, from: Peer, body: &Body, out: &mut Out) {
        if *body == Body::QuerySupport {
            self.send(from, Body::ReportSupport { queries_back: false }, out);
        } else if *body == (Body::ReportSupport { queries_back: true }) && self.leading().is_some() {
            self.send(from, Body::QuerySupport, out);
        }
    }
}

#[cfg(feature = "serde")]
mod encoding {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use crate::{
        id::{Index, Term},
        membership::members::Members,
        message::{Batches, Body, Message},
        shared::envelope::{Addressed, Envelope},
    };

    /// No node has this incarnation.
    const NO_INCARNATION: u64 = u64::MAX;
    /// With `NO_INCARNATION`, the sequence number of [`Body::Removed`]. Those of [`Body::ReportSupport`] are 0 and 1.
    const REMOVED: u64 = 2;
    /// No read request has this sequence number.
    const MISSING_RANGE: u64 = u64::MAX - 1;
    /// No round and no forwarded batch has this bit in its number.
    const FLAG: u64 = 1 << 63;
    /// The level of support that includes all membership entries.
    const ALL_ENTRIES: u64 = 1;

    #[derive(Serialize, Deserialize)]
    #[serde(rename = "Message")]
    struct Encoded<B> {
        term: Term,
        body: Addressed<B>,
    }

    impl Serialize for Message {
        #[inline]
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            let term = self.term;
            if self.envelope != Envelope::ZERO || has_wal_ids(&self.body) {
                let body = Addressed { envelope: Some(self.envelope), body: &self.body };
                return Encoded { term, body }.serialize(serializer);
            }

            let reserved = reserved_value_of(&self.body);
            let body = Addressed { envelope: None, body: reserved.as_ref().unwrap_or(&self.body) };
            Encoded { term, body }.serialize(serializer)
        }
    }

    impl<'de> Deserialize<'de> for Message {
        #[inline]
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            let Encoded { term, body: Addressed { envelope, body } } = Encoded::deserialize(deserializer)?;
            match envelope {
                Some(envelope) => Ok(Self { envelope, term, body }),
                None => Ok(Self { envelope: Envelope::ZERO, term, body: name_of(&body).unwrap_or(body) }),
            }
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "a forwarded membership names no WALs")]
    #[inline]
    fn has_wal_ids(body: &Body) -> bool {
        let names_wals = |bytes| Members::decode(bytes).is_some_and(|members| members.has_wal_ids());
        match body {
            Body::Append { entries, .. } if entries.0.may_have_members() => {
                entries.iter().filter_map(|entry| entry.payload.bytes()).any(names_wals)
            }
            Body::Snapshot { bytes, .. } => names_wals(bytes),
            _ => false,
        }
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
