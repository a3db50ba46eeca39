//! The encoding of a [`Message`], and what a peer of 0.2.0 needs.
//!
//! This release writes each message with its envelope. 0.2.0 omits the envelope zero, and then sends the kinds after
//! [`Body::Nudge`] as reserved values of the earlier ones, except for [`Body::Hello`]. Both releases read both forms.
//!
//! A node cannot decode a kind that it does not know, so the reader of a new kind must be released before its writer.
//! Until then, [`Body::Promised`] is written as the response to a batch that no node has forwarded, which 0.2.0 ignores.
//! Nor does 0.2.0 read the term of a [`Body::Hello`], so that carries [`Hello::is_upgraded`].

use core::time::Duration;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{
    id::{Index, Term},
    message::{Batches, Body, Hello, Message},
    shared::envelope::{Addressed, Envelope},
};

/// No node has this incarnation.
const NO_INCARNATION: u64 = u64::MAX;
/// Nor this one, which marks [`Body::Promised`].
const PROMISED: u64 = u64::MAX - 1;
/// With `NO_INCARNATION`, the sequence number of [`Body::Removed`].
const REMOVED: u64 = 2;
/// No read request has this sequence number.
const MISSING_RANGE: u64 = u64::MAX - 1;
/// No round and no forwarded batch has this bit in its number.
const FLAG: u64 = 1 << 63;
/// No node has this term, which marks [`Hello::is_upgraded`].
const UPGRADED: Term = Term(u64::MAX - 3);

#[derive(Serialize, Deserialize)]
#[serde(rename = "Message")]
struct Encoded<B> {
    term: Term,
    body: Addressed<B>,
}

impl Serialize for Message {
    #[inline]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let reserved = reserved_value_of(&self.body);
        let body = Addressed { envelope: Some(self.envelope), body: reserved.as_ref().unwrap_or(&self.body) };
        let is_upgraded = matches!(self.body, Body::Hello(Hello { is_upgraded: true, .. }));
        let term = if is_upgraded { UPGRADED } else { self.term };
        Encoded { term, body }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Message {
    #[inline]
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Encoded { term, body: Addressed { envelope, body } } = Encoded::deserialize(deserializer)?;
        if let (Body::Hello(hello), UPGRADED) = (&body, term) {
            let body = Body::Hello(Hello { is_upgraded: true, ..*hello });
            return Ok(Self { envelope: envelope.unwrap_or(Envelope::ZERO), term: Term(0), body });
        }

        let body = promise_of(&body).unwrap_or(body);
        match envelope {
            Some(envelope) => Ok(Self { envelope, term, body }),
            None => Ok(Self { envelope: Envelope::ZERO, term, body: name_of(&body).unwrap_or(body) }),
        }
    }
}

/// What is written in place of a kind that 0.2.0 cannot decode.
#[inline]
fn reserved_value_of(body: &Body) -> Option<Body> {
    let Body::Promised { round, duration } = *body else { return None };
    Some(Body::Forwarded { incarnation: PROMISED, sequence: round, first: Some(Index(nanos_of(duration))) })
}

/// Reads [`Body::Promised`] in either form. It has at most the length that can be written.
#[expect(clippy::wildcard_enum_match_arm, reason = "no other kind is a promise")]
#[inline]
fn promise_of(body: &Body) -> Option<Body> {
    let (round, nanos) = match *body {
        Body::Forwarded { incarnation: PROMISED, sequence, first: Some(Index(nanos)) } => (sequence, nanos),
        Body::Promised { round, duration } => (round, nanos_of(duration)),
        _ => return None,
    };
    Some(Body::Promised { round, duration: Duration::from_nanos(nanos) })
}

fn nanos_of(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// The kind for which a body without an envelope stands, if it has a reserved value.
#[expect(clippy::wildcard_enum_match_arm, reason = "all other messages mean what they are called")]
#[inline]
const fn name_of(body: &Body) -> Option<Body> {
    Some(match *body {
        Body::Commit { committed: Index::ZERO } => Body::SteppedDown, // a leader commits at least its no-op
        Body::Forwarded { incarnation: NO_INCARNATION, first: None, .. } => Body::TimeoutNow,
        Body::Forwarded { incarnation: NO_INCARNATION, sequence, first: Some(Index(incarnation)) } => {
            let batches =
                if sequence & FLAG == 0 { Batches::One(sequence) } else { Batches::After(sequence & !FLAG) };
            Body::NotAppended { incarnation, batches }
        }
        Body::AnsweredRead { incarnation: NO_INCARNATION, sequence: REMOVED, index: at } => {
            Body::Removed { at }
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
