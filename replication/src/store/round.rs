//! The `round` of a request: its number, and its kind in the two highest bits.

use quorate_machine::Rng;

const NUMBER_BITS: u32 = 62;

/// What a request asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// One chunk of what the requester lacks. Versions up to 0.1.2 send only this kind, and treat every
    /// request as one.
    OneChunk = 0b00,
    /// The peer's clock.
    Probe = 0b10,
    /// A stream of chunks. Further requests with the same number acknowledge them.
    Transfer = 0b11,
}

impl Kind {
    pub(crate) const fn of(round: u64) -> Self {
        match round >> NUMBER_BITS {
            0b10 => Self::Probe,
            0b11 => Self::Transfer,
            _ => Self::OneChunk,
        }
    }

    pub(crate) const fn round(self, number: u64) -> u64 {
        ((self as u64) << NUMBER_BITS) | number
    }
}

/// The request numbers that this process has used.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rounds {
    /// Random, so that a response to an earlier process cannot be mistaken for a current one.
    first: u64,
    pub(crate) latest: u64,
}

impl Rounds {
    pub(crate) fn new(rng: &mut Rng) -> Self {
        let first = (rng.draw() >> 3) | 1; // nonzero, and far from the bits of the kind
        Self { first, latest: first }
    }

    pub(crate) const fn is_unused(self) -> bool {
        self.latest == self.first
    }

    pub(crate) const fn advance(&mut self) -> u64 {
        self.latest += 1;
        self.latest
    }

    /// The number of a round, if this process has used it.
    pub(crate) fn number(self, round: u64) -> Option<u64> {
        let number = round & ((1 << NUMBER_BITS) - 1);
        (self.first..=self.latest).contains(&number).then_some(number)
    }
}
