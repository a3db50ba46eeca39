//! The messages of the log that are encoded as reserved values of other kinds. Released nodes rely on these values.

use quorate_paxos::log::{Body, Index, LogId};

/// A follower reports that it lacks the entries after `after`, up to `upto`.
pub(crate) const fn missing_range(after: u64, upto: u64) -> Body {
    Body::AnsweredRead { incarnation: after, sequence: u64::MAX - 1, upto: Index(upto) }
}

/// A notice of a later release, with the same content as the report of that range.
pub(crate) const fn unknown_notice(after: u64, upto: u64) -> Body {
    Body::AnsweredRead { incarnation: after, sequence: u64::MAX - 2, upto: Index(upto) }
}

/// The fetch of a follower that also reports its missing ranges.
pub(crate) const fn fetch_with_ranges(after: u64) -> Body {
    Body::Fetch { after: Index(after), held: Some((LogId::ZERO, 1)) }
}

/// A membership change asks whether the receiver has the log up to `target`.
pub(crate) const fn readiness_probe(target: u64) -> Body {
    Body::Fetch { after: Index(target), held: Some((LogId::ZERO, 0)) }
}
