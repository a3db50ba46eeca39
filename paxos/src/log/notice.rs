//! How a [`Notice`] is encoded in the existing message kinds. The released kinds cannot change, so notices use
//! field values that older releases never send. Only this file encodes and decodes these values. The
//! documentation of [`Body`] lists them for users.
//!
//! **A new notice is an `AnsweredRead` with the next free sequence number below [`MISSING_RANGE`].** The other
//! two fields carry its content. The numbers from 2^63 on are reserved for this, as in Raft. No read request has
//! one, so every release ignores such a message if it does not know the number.
//!
//! Never add a field or a variant to [`Body`] instead, because older nodes must decode it. Handle the new notice
//! in `on_notice` in `step.rs`.

use super::{
    id::{Index, LogId},
    message::Body,
};
use crate::shared::inflight::Lost;

/// A message that has no kind of its own in [`Body`].
#[derive(Clone, Copy, Debug)]
pub(crate) enum Notice {
    /// A membership change asks whether the receiver can write, and has the log up to `target`. Versions up to
    /// 0.1.1 treat this as a fetch after `target`, and so respond without a write.
    Probe { target: Index },
    /// A fetch of a follower that reports all that it lacks with [`Self::MissingRange`]. An older release treats
    /// it as any other fetch.
    FetchWithRanges { after: Index },
    /// A follower lacks these entries, and has kept later ones.
    MissingRange(Lost<Index>),
}

// In a `Body::Fetch`, these name chunks of a snapshot that no node sends.
const PROBE: Option<(LogId, u32)> = Some((LogId::ZERO, 0));
const WITH_RANGES: Option<(LogId, u32)> = Some((LogId::ZERO, 1));

/// The sequence number of a [`Body::AnsweredRead`] that is a [`Notice::MissingRange`].
const MISSING_RANGE: u64 = u64::MAX - 1;

impl Notice {
    pub(crate) const fn into_body(self) -> Body {
        match self {
            Self::Probe { target } => Body::Fetch { after: target, held: PROBE },
            Self::FetchWithRanges { after } => Body::Fetch { after, held: WITH_RANGES },
            Self::MissingRange(Lost { after, upto }) => {
                Body::AnsweredRead { incarnation: after.0, sequence: MISSING_RANGE, upto }
            }
        }
    }

    #[inline]
    #[expect(clippy::wildcard_enum_match_arm, reason = "all other messages mean what they are called")]
    pub(crate) const fn of(body: &Body) -> Option<Self> {
        match *body {
            Body::Fetch { after, held: PROBE } => Some(Self::Probe { target: after }),
            Body::Fetch { after, held: WITH_RANGES } => Some(Self::FetchWithRanges { after }),
            Body::AnsweredRead { incarnation, sequence: MISSING_RANGE, upto } => {
                Some(Self::MissingRange(Lost { after: Index(incarnation), upto }))
            }
            _ => None,
        }
    }
}
