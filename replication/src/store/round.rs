//! The `round` of a request and its responses: the kind in the highest bits, and a number in the lowest.
//!
//! | round | bits 63–61 | 60 | 59 | 58 | 57 | 56 | 55–28 | 27–0 |
//! |---|---|---|---|---|---|---|---|---|
//! | one chunk | `000` | 0 | 0 | 0 | 0 | 0 | number, high bits | number, low bits |
//! | probe | `100` | 0 | 0 | 0 | 0 | 0 | number, high bits | number, low bits |
//! | transfer | `110` | 0 | 0 | 0 | 0 | 0 | number, high bits | number, low bits |
//! | [`GapRequest`], and its rejection | `101` | 0 | 0 | 0 | 0 | `wants_all` | `writes` | number, low bits |
//! | [`Resent`] push | `101` | 0 | `is_long` | `is_last` | 1 | 0 | 0 | 0 |
//! | [`Resent`] chunk | `101` | 0 | `is_long` | `is_last` | 1 | 0 | transfer, high bits | transfer, low bits |
//!
//! Bit 60 of any round may be set in transit: see [`IS_NEW_DISK`].
//!
//! The released messages cannot change, so a request for a gap also gives `after` another meaning: see
//! [`GapRequest::for_gap`] and [`transfer_origin`]. Only this file and `new_disk.rs` encode and decode
//! these values.

use quorate_machine::{NodeId, Rng};

use super::interval::Interval;
use crate::clock::{Clock, Origin};

const KIND_SHIFT: u32 = 61;
const NUMBER_MASK: u64 = (1 << 56) - 1;

/// A request for a gap has the low bits of its number, and above them as many for the number of writes.
/// The number wraps around, and a longer gap is cut to the most writes that fit.
const HALF_SHIFT: u32 = 28;
const HALF_MASK: u64 = (1 << HALF_SHIFT) - 1;

// The flags of `Kind::Gap`.
const WANTS_ALL: u64 = 1 << 56;
const IS_RESENT: u64 = 1 << 57;
const IS_LAST: u64 = 1 << 58;
const IS_LONG: u64 = 1 << 59;

/// The sender's disk may be new. The receiver removes this flag before it reads the round.
pub(super) const IS_NEW_DISK: u64 = 1 << 60;

/// The round of a response to no request. No process uses this number.
pub(super) const UNREQUESTED: u64 = Kind::Probe.round(0);

/// What a request asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// One chunk of what the requester lacks. It is a sample of how fast a peer sends.
    OneChunk = 0b000,
    /// The peer's clock.
    Probe = 0b100,
    /// Pushes or chunks that are missing. A peer that does not have them responds as to a probe.
    Gap = 0b101,
    /// A stream of chunks. Further requests with the same number acknowledge them.
    Transfer = 0b110,
}

impl Kind {
    pub(crate) const fn of(round: u64) -> Self {
        match round >> KIND_SHIFT {
            0b100 => Self::Probe,
            0b101 => Self::Gap,
            0b110 => Self::Transfer,
            _ => Self::OneChunk,
        }
    }

    pub(crate) const fn round(self, number: u64) -> u64 {
        ((self as u64) << KIND_SHIFT) | number
    }
}

/// The round of a request for a gap. The `after` of its message has only the gap's first write.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GapRequest {
    number: u64,
    writes: u64,
    /// Whether the requester expects that the writes are lost, and not only late.
    pub(crate) wants_all: bool,
}

impl GapRequest {
    /// The request for a gap, and the `after` of its message. [`Self::gap`] is the inverse.
    pub(crate) fn for_gap(gap: Interval, number: u64, wants_all: bool) -> (Self, Clock) {
        let mut start = Clock::default();
        start.set(gap.origin, gap.after + 1);
        (Self { number, writes: gap.last - gap.after, wants_all }, start)
    }

    pub(crate) const fn of(round: u64) -> Self {
        Self {
            number: round & HALF_MASK,
            writes: (round >> HALF_SHIFT) & HALF_MASK,
            wants_all: round & WANTS_ALL != 0,
        }
    }

    pub(crate) fn round(self) -> u64 {
        let writes = self.writes.min(HALF_MASK) << HALF_SHIFT;
        Kind::Gap.round(self.number & HALF_MASK) | writes | flag(self.wants_all, WANTS_ALL)
    }

    pub(crate) const fn has_number(self, number: u64) -> bool {
        (self.number ^ number) & HALF_MASK == 0
    }

    pub(crate) fn gap(self, start: Option<&Clock>) -> Option<Interval> {
        let first = start?.iter().next()?;
        let after = first.counter.get() - 1;
        Interval::new(first.actor, after, after.saturating_add(self.writes))
    }
}

/// Identifies a transfer, by its sender and the round of its request. A request for lost chunks names this as the
/// origin of its gap. It never enters the clock of a node.
pub(crate) const fn transfer_origin(sender: NodeId, round: u64) -> Origin {
    Origin { node: sender, life: round }
}

/// The round of a response with a delta that is sent again.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Resent {
    /// The round of the transfer, if the delta is a chunk.
    pub(crate) transfer: Option<u64>,
    /// Whether it ends the response.
    pub(crate) is_last: bool,
    /// Whether the gap is so long that it needs a new transfer.
    pub(crate) is_long: bool,
}

impl Resent {
    pub(crate) fn of(round: u64) -> Option<Self> {
        if Kind::of(round) != Kind::Gap || round & IS_RESENT == 0 {
            return None;
        }

        let number = round & NUMBER_MASK;
        let transfer = (number != 0).then_some(Kind::Transfer.round(number));
        Some(Self { transfer, is_last: round & IS_LAST != 0, is_long: round & IS_LONG != 0 })
    }

    pub(crate) fn round(self) -> u64 {
        let number = self.transfer.unwrap_or(0) & NUMBER_MASK;
        Kind::Gap.round(number) | IS_RESENT | flag(self.is_last, IS_LAST) | flag(self.is_long, IS_LONG)
    }
}

const fn flag(is_set: bool, bit: u64) -> u64 {
    if is_set { bit } else { 0 }
}

/// The request numbers that this process has used.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rounds {
    /// Random, so that a response to an earlier process cannot be mistaken for a current one.
    first: u64,
    /// It must fit into 56 bits. `first` has at most 55, which leaves 1,000 years at a million rounds per second.
    pub(crate) latest: u64,
}

impl Rounds {
    pub(crate) fn new(rng: &mut Rng) -> Self {
        let first = (rng.draw() >> 9) | 1; // nonzero, and far from the flags
        Self { first, latest: first }
    }

    pub(crate) const fn is_unused(self) -> bool {
        self.latest == self.first
    }

    pub(crate) const fn advance(&mut self) -> u64 {
        self.latest += 1;
        debug_assert!(self.latest <= NUMBER_MASK, "a request number has spilled into the flags");
        self.latest
    }

    /// The number of a round, if this process has used it. Requests for gaps have only part of one.
    pub(crate) fn number(self, round: u64) -> Option<u64> {
        let number = round & ((1 << KIND_SHIFT) - 1);
        let is_used = (self.first..=self.latest).contains(&number);
        (is_used && Kind::of(round) != Kind::Gap).then_some(number)
    }
}
