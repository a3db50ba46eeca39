//! Exact fractions.

use core::{cmp::Ordering, fmt};

/// A fraction in lowest terms. If `whole` is 0, so is the fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Fraction {
    part: u128,
    whole: u128,
}

impl Fraction {
    /// Zero.
    pub const ZERO: Self = Self { part: 0, whole: 1 };

    /// `part / whole`.
    pub const fn new(part: u128, whole: u128) -> Self {
        if part == 0 || whole == 0 {
            return Self::ZERO;
        }

        let mut divisor = whole;
        let mut rest = part % whole;
        while rest > 0 {
            let next = divisor % rest;
            divisor = rest;
            rest = next;
        }
        Self { part: part / divisor, whole: whole / divisor }
    }

    /// The numerator.
    pub const fn part(self) -> u128 {
        self.part
    }

    /// The denominator, never 0.
    pub const fn whole(self) -> u128 {
        self.whole
    }

    /// The approximate value, for display.
    #[expect(clippy::cast_precision_loss, reason = "the value is approximate")]
    pub fn as_f64(self) -> f64 {
        self.part as f64 / self.whole as f64
    }
}

impl Ord for Fraction {
    /// Compares the integer parts and, if they are equal, the reciprocals of the remainders (Euclid's
    /// algorithm). Takes fewer than 200 steps for 128-bit numbers.
    fn cmp(&self, other: &Self) -> Ordering {
        let mut left = *self;
        let mut right = *other;
        loop {
            let by_integer = (left.part / left.whole).cmp(&(right.part / right.whole));
            if by_integer.is_ne() {
                return by_integer;
            }

            let left_rest = left.part % left.whole;
            let right_rest = right.part % right.whole;
            if left_rest == 0 || right_rest == 0 {
                return left_rest.cmp(&right_rest);
            }

            // Reciprocals have the reverse order, so they change sides.
            let left_reciprocal = Self { part: left.whole, whole: left_rest };
            left = Self { part: right.whole, whole: right_rest };
            right = left_reciprocal;
        }
    }
}

impl PartialOrd for Fraction {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Fraction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.part, self.whole)
    }
}
