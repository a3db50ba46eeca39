//! The number of slots of a table.

use alloc::{format, string::String};
use core::fmt;

/// The number of slots of a [`Maglev`](crate::Maglev) table: a prime. It is a fixed parameter and does not
/// change with the nodes.
///
/// It must be prime so that every step size visits all slots. A hundred slots per node keep the nodes within
/// one percent of each other (section 3.4 of the paper).
#[doc(alias = "table_size")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MaglevSize(u32);

impl MaglevSize {
    /// 65537, the small table of the paper and the most common size. Sufficient for 655 nodes at a hundred
    /// slots each.
    pub const SMALL: Self = Self(65_537);
    /// 655373, the large table of the paper. Sufficient for 6553 nodes at a hundred slots each.
    pub const LARGE: Self = Self(655_373);
    /// The maximum: the largest prime below 2²⁶. Such a table takes 128 MiB, or 256 MiB with more than 65,536
    /// nodes.
    pub const MAX: Self = Self(67_108_859);

    /// A number of slots.
    ///
    /// # Errors
    ///
    /// The number is not prime, or above [`MaglevSize::MAX`].
    pub const fn new(slots: u32) -> Result<Self, MaglevSizeError> {
        if slots > Self::MAX.0 {
            return Err(MaglevSizeError::TooLarge { slots });
        }
        match smallest_divisor(slots) {
            None => Ok(Self(slots)),
            Some(divisor) => Err(MaglevSizeError::NotPrime { slots, divisor }),
        }
    }

    /// The smallest valid size that is at least `slots`. Use a hundred times the largest number of nodes that
    /// you will ever have, not the current number: with another size most keys are placed elsewhere.
    ///
    /// # Errors
    ///
    /// There is no such size up to [`MaglevSize::MAX`].
    pub const fn at_least(slots: u32) -> Result<Self, MaglevSizeError> {
        let mut prime = slots;
        // There is always a prime below twice a number (Bertrand), and usually one much nearer.
        while prime <= Self::MAX.0 {
            if smallest_divisor(prime).is_none() {
                return Ok(Self(prime));
            }
            prime += 1;
        }
        Err(MaglevSizeError::TooLarge { slots })
    }

    /// The number.
    pub const fn get(self) -> u32 {
        self.0
    }
}

impl Default for MaglevSize {
    fn default() -> Self {
        Self::SMALL
    }
}

impl fmt::Display for MaglevSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The smallest divisor of a number that is not prime, where 0 and 1 count as divisible by themselves; `None`
/// for a prime.
const fn smallest_divisor(number: u32) -> Option<u32> {
    if number < 2 {
        return Some(number);
    }
    let mut divisor = 2;
    while divisor * divisor <= number {
        if number.is_multiple_of(divisor) {
            return Some(divisor);
        }
        divisor += 1;
    }
    None
}

fn why_not_prime(number: u32, divisor: u32) -> String {
    if number < 2 { "below 2".into() } else { format!("divisible by {divisor}") }
}

/// A table cannot have this number of slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MaglevSizeError {
    /// The number is not prime.
    #[error("the number of slots must be prime, but {slots} is {}", why_not_prime(*.slots, *.divisor))]
    NotPrime {
        /// The number.
        slots: u32,
        /// One of its divisors. For 0 and 1, it is the number itself.
        divisor: u32,
    },
    /// The number is above the limit.
    #[error("a table can have at most {} slots, not {slots}", MaglevSize::MAX)]
    TooLarge {
        /// The number.
        slots: u32,
    },
}
