//! Weighted scores in integers.

use core::cmp::Ordering;

/// The weighted score of a node for a hash. Higher is better.
///
/// Let `u` be a number derived from hash and node, uniform between 0 and 1. If the node with the least
/// `−log₂ u / weight` wins, each node wins with a probability in proportion to its weight (Schindelhauer and
/// Schomaker 2005, the logarithmic method). Two scores are compared by cross-multiplication, so nothing is
/// rounded after the logarithm. Ties are decided by the greater `u`. So if weights are equal the greatest `u`
/// wins, and no logarithm is needed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Score {
    /// `−log₂ u` in fixed point.
    cost: u64,
    weight: u32,
    /// `u · 2⁶⁴`.
    mixed: u64,
}

impl Score {
    /// Lower than the score of any node.
    pub(crate) const NONE: Self = Self { cost: u64::MAX, weight: 1, mixed: 0 };

    #[inline]
    pub(crate) fn new(mixed: u64, weight: u32) -> Self {
        Self { cost: cost(mixed), weight, mixed }
    }

    /// Whether this score certainly beats a node of that weight. Does not take the other node's logarithm.
    #[inline]
    pub(crate) fn surely_beats(&self, mixed: u64, weight: u32) -> bool {
        let least = least_cost(mixed);
        u128::from(self.cost) * u128::from(weight) < u128::from(least) * u128::from(self.weight)
    }
}

impl Ord for Score {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let crosswise = |a: &Self, b: &Self| u128::from(a.cost) * u128::from(b.weight);
        crosswise(other, self).cmp(&crosswise(self, other)).then_with(|| self.mixed.cmp(&other.mixed))
    }
}

impl PartialOrd for Score {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Score {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for Score {}

/// The number 1 in fixed point, with 48 fractional bits.
pub(super) const ONE: u64 = 1 << 48;

/// `−log₂` of `mixed / 2⁶⁴`, up to 64, accurate to 1.4 · 10⁻⁹. Decreases as `mixed` increases. The lowest bit
/// is set first, so the argument is never 0.
#[inline]
#[expect(clippy::cast_possible_truncation, reason = "the index has 8 bits, and `chord` is at most `rise`")]
pub(super) fn cost(mixed: u64) -> u64 {
    // Normalize to `1.fraction · 2^−(zeros + 1)`. The top 8 bits of the fraction select a step of the table,
    // and the next 32 say how far into that step the number lies.
    let number = mixed | 1;
    let zeros = number.leading_zeros();
    let fraction = (number << zeros) << 1;
    let step = fraction >> 56;
    let rest = (fraction >> 24) & 0xffff_ffff;

    // An index of 8 bits is always in range.
    let Knot { height, rise, bulge } = KNOTS.get(step as usize).copied().unwrap_or(KNOTS[0]);

    // Linear interpolation between two steps, plus a parabola for the curvature.
    let chord = (u128::from(rise) * u128::from(rest)) >> 32;
    let parabola = (rest * ((1 << 32) - rest)) >> 32;
    let above = (bulge * parabola) >> 32;
    (u64::from(zeros) + 1) * ONE - height - chord as u64 - above
}

/// A lower bound of [`cost`] that is close to it for small costs: `−log₂ u ≥ (1 − u) / ln 2`. 45/32 is 2.5
/// percent less than `1 / ln 2`, which covers all rounding.
#[inline]
pub(super) const fn least_cost(mixed: u64) -> u64 {
    ((!mixed >> 16) * 45) >> 5
}

/// The logarithm at a step, and its increase up to the next step.
#[derive(Clone, Copy, Debug)]
pub(super) struct Knot {
    pub(super) height: u64,
    rise: u64,
    /// Four times the distance between curve and chord in the middle.
    bulge: u64,
}

/// The binary logarithms of 1 to 2 in 256 steps.
pub(super) const KNOTS: [Knot; 256] = {
    let mut knots = [Knot { height: 0, rise: 0, bulge: 0 }; 256];
    let mut step = 0;
    while step < knots.len() {
        let from = log2(step * 2);
        let middle = log2(step * 2 + 1);
        let to = log2(step * 2 + 2);
        knots[step] = Knot { height: from, rise: to - from, bulge: 2 * (2 * middle - from - to) };
        step += 1;
    }
    knots
};

/// The binary logarithm of `1 + part / 512`, one bit at a time: squaring a number doubles its logarithm.
const fn log2(part: usize) -> u64 {
    if part == 512 {
        return ONE;
    }

    let mut number = (512 + part as u128) << 54; // 63 fractional bits
    let mut log = 0;
    let mut digit = ONE;
    while digit > 0 {
        number = (number * number) >> 63;
        digit >>= 1;
        if number >= 1 << 64 {
            number >>= 1;
            log |= digit;
        }
    }
    log
}
