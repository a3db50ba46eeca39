use core::{ops::Range, time::Duration};

use siphasher::sip::SipHasher24;

/// A probability in parts per million. An integer, so that it means the same on every platform.
#[doc(alias = "Probability")]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Chance(#[cfg_attr(feature = "serde", serde(deserialize_with = "at_most_a_million"))] u32);

#[cfg(feature = "serde")]
fn at_most_a_million<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<u32, D::Error> {
    let ppm = serde::Deserialize::deserialize(deserializer)?;
    Ok(Chance::ppm(ppm).as_ppm())
}

impl Chance {
    /// Probability 0.
    pub const NEVER: Self = Self(0);
    /// Probability 1.
    pub const ALWAYS: Self = Self(1_000_000);

    /// `ppm` parts per million, at most a million.
    pub const fn ppm(ppm: u32) -> Self {
        Self(if ppm > 1_000_000 { 1_000_000 } else { ppm })
    }

    /// The probability in parts per million.
    pub const fn as_ppm(self) -> u32 {
        self.0
    }
}

/// A deterministic random number generator as a plain value: the n-th draw is SipHash-2-4 of n under the
/// seed.
///
/// Neither the sequence nor its reduction to a range ever changes, because test corpora store seeds. A state machine
/// creates its generator from the [number of its `Seed`](crate::Seed::number).
///
/// ```
/// use quorate_machine::Rng;
///
/// let mut rng = Rng::new(42);
/// let roll = 1 + rng.below(6);
/// assert!((1..=6).contains(&roll));
/// assert_eq!(Rng::new(42), Rng::new(42));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Rng {
    seed: u64,
    draws: u64,
}

impl Rng {
    /// A generator at the start of the sequence of `seed`.
    pub const fn new(seed: u64) -> Self {
        Self { seed, draws: 0 }
    }

    /// An independent generator for the purpose `name`. Draws from one do not affect the other.
    #[must_use]
    pub fn fork(&self, name: u64) -> Self {
        Self::new(hash(self.seed, FORK, name))
    }

    /// The next 64 bits.
    #[doc(alias = "next_u64")]
    pub fn draw(&mut self) -> u64 {
        let value = hash(self.seed, DRAW, self.draws);
        self.draws = self.draws.wrapping_add(1);
        value
    }

    /// Skips a draw whose value does not matter.
    const fn pass(&mut self) {
        self.draws = self.draws.wrapping_add(1);
    }

    /// A number below `bound`; 0 if `bound` is 0. Biased by less than `bound` in 2⁶⁴.
    pub fn below(&mut self, bound: u64) -> u64 {
        if bound <= 1 {
            self.pass();
            return 0;
        }
        let product = u128::from(self.draw()) * u128::from(bound);
        u64::try_from(product >> 64).unwrap_or(u64::MAX)
    }

    /// A random duration in the range; its start if the range is empty.
    #[doc(alias("duration", "jitter"))]
    pub fn span(&mut self, range: Range<Duration>) -> Duration {
        let width = range.end.saturating_sub(range.start);
        let width = u64::try_from(width.as_nanos()).unwrap_or(u64::MAX);
        range.start.saturating_add(Duration::from_nanos(self.below(width)))
    }

    /// True with the given probability. Always uses one draw, so that the sequence does not depend on the
    /// probability.
    pub fn chance(&mut self, chance: Chance) -> bool {
        if chance == Chance::NEVER {
            self.pass();
            return false;
        }
        self.below(1_000_000) < u64::from(chance.as_ppm())
    }
}

const DRAW: u64 = 0x7175_6f72_6174_6531;
const FORK: u64 = 0x7175_6f72_6174_6532;

fn hash(seed: u64, purpose: u64, name: u64) -> u64 {
    SipHasher24::new_with_keys(seed, purpose).hash(&name.to_le_bytes())
}
