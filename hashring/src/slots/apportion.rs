//! Divides a total by weight into whole numbers.

use alloc::{vec, vec::Vec};
use core::cmp::{Ordering, Reverse};

/// A recipient. Ties go to the first in the list.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Claim {
    /// The relative weight; may be 0.
    pub(crate) weight: u64,
    /// The minimum.
    pub(crate) min: u64,
    /// The maximum.
    pub(crate) max: u64,
    /// The current amount.
    pub(crate) have: u64,
}

/// Divides `total` in proportion to the weights, within each claim's minimum and maximum, and then rounds
/// each share up or down. Claims that already have more than the rounded-down share are rounded up first,
/// because then nothing has to move. The claims with the largest remainders follow (Hamilton's method).
///
/// The sum is `total`, or as close to it as the bounds permit.
pub(crate) fn apportion(total: u64, claims: &[Claim]) -> Vec<u64> {
    let least: u64 = claims.iter().map(|claim| claim.min).sum();
    let most: u64 = claims.iter().map(|claim| claim.max).sum();
    let total = total.clamp(least, most.max(least));
    let level = level(total, claims);

    let mut given = Vec::with_capacity(claims.len());
    let mut inexact = vec![];
    for (position, claim) in claims.iter().enumerate() {
        let (whole, remainder) = level.share(claim);
        given.push(whole);
        if remainder > 0 {
            inexact.push(RoundUp {
                needs_move: claim.have <= whole,
                remainder: Reverse(remainder),
                position,
            });
        }
    }

    inexact.sort_unstable();
    let left = total.saturating_sub(given.iter().sum());
    for candidate in inexact.iter().take(usize::try_from(left).unwrap_or(usize::MAX)) {
        if let Some(given) = given.get_mut(candidate.position) {
            *given += 1;
        }
    }
    given
}

/// A claim whose share can be rounded up. The least one is rounded up first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RoundUp {
    needs_move: bool,
    remainder: Reverse<u128>,
    position: usize,
}

/// Each claim gets `weight · left / weights`, within its bounds.
struct Level {
    left: u64,
    weights: u128,
}

impl Level {
    /// The share of a claim, rounded down, and the remainder of that division.
    fn share(&self, claim: &Claim) -> (u64, u128) {
        let product = u128::from(claim.weight) * u128::from(self.left);
        if self.weights == 0 || product <= u128::from(claim.min) * self.weights {
            return (claim.min, 0);
        }
        if product >= u128::from(claim.max) * self.weights {
            return (claim.max, 0);
        }

        let whole = u64::try_from(product / self.weights).unwrap_or(u64::MAX);
        (whole, product % self.weights)
    }
}

/// Finds the common level by water-filling: each claim begins to fill when the level reaches `min / weight`,
/// and is full at `max / weight`. Between two such events the total is linear in the level, so visiting the
/// events in order takes O(n log n).
fn level(total: u64, claims: &[Claim]) -> Level {
    let mut events = vec![];
    for claim in claims.iter().filter(|claim| claim.weight > 0 && claim.min < claim.max) {
        events.push(Event { bound: claim.min, weight: claim.weight, opens: true });
        events.push(Event { bound: claim.max, weight: claim.weight, opens: false });
    }
    events.sort_by(|a, b| a.cmp_level(b).then(b.opens.cmp(&a.opens)));

    let mut weights = 0_u128;
    let mut fixed: i128 = claims.iter().map(|claim| i128::from(claim.min)).sum();
    for Event { bound, weight, opens } in events {
        // At the level `bound / weight` the total is `fixed + weights · bound / weight`.
        let there = i128::from(total) - fixed;
        let filled = i128::try_from(weights * u128::from(bound)).unwrap_or(i128::MAX);
        if weights > 0 && filled >= there.saturating_mul(i128::from(weight)) {
            break;
        }

        if opens {
            weights += u128::from(weight);
            fixed -= i128::from(bound);
        } else {
            weights -= u128::from(weight);
            fixed += i128::from(bound);
        }
    }
    Level { left: u64::try_from(i128::from(total) - fixed).unwrap_or(0), weights }
}

/// At the level `bound / weight`, a claim begins to fill (`opens`) or is full.
struct Event {
    bound: u64,
    weight: u64,
    opens: bool,
}

impl Event {
    fn cmp_level(&self, other: &Self) -> Ordering {
        let own = u128::from(self.bound) * u128::from(other.weight);
        let others = u128::from(other.bound) * u128::from(self.weight);
        own.cmp(&others)
    }
}
