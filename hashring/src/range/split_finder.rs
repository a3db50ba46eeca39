//! Finds a key at which to split: samples requested keys and counts the load on either side of each.

use alloc::vec::Vec;

use super::{LoadLimits, Touched};
use crate::hash::{GOLDEN, mix};

/// A sample of the requested keys, weighted by cost (Vitter 1985, algorithm R, with weights). Counts start
/// when a key enters the sample.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SplitFinder<K> {
    seed: u64,
    draws: u64,
    total: u64,
    candidates: Vec<Candidate<K>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Candidate<K> {
    key: K,
    left: u64,
    right: u64,
    spanning: u64,
}

impl<K: Ord + Clone> SplitFinder<K> {
    pub(super) const fn new(seed: u64) -> Self {
        Self { seed, draws: 0, total: 0, candidates: Vec::new() }
    }

    pub(super) const fn total(&self) -> u64 {
        self.total
    }

    pub(super) fn clear(&mut self) {
        self.total = 0;
        self.candidates.clear();
    }

    pub(super) fn record(&mut self, touched: &Touched<'_, K>, cost: u64, samples: usize) {
        for candidate in &mut self.candidates {
            candidate.count(touched, cost);
        }
        self.total = self.total.saturating_add(cost);

        let key = touched.first();
        if self.candidates.len() < samples {
            self.candidates.push(Candidate::new(key));
            return;
        }

        // Replaces a random entry with probability `samples · cost / total`.
        let drawn = self.draw(self.total);
        let Ok(position) = usize::try_from(drawn / cost.max(1)) else { return };
        if let Some(place) = self.candidates.get_mut(position) {
            *place = Candidate::new(key);
        }
    }

    /// The key that divides the load most evenly, or the first of several such keys. `None` if no key divides
    /// it evenly enough.
    pub(super) fn best(&self, limits: &LoadLimits) -> Option<&K> {
        let good = self
            .candidates
            .iter()
            .filter_map(|candidate| Some((candidate.imbalance(limits)?, &candidate.key)));
        good.min().map(|(_, key)| key)
    }

    /// A random number below `bound`.
    const fn draw(&mut self, bound: u64) -> u64 {
        self.draws = self.draws.wrapping_add(1);
        let random = mix(self.seed ^ self.draws.wrapping_mul(GOLDEN));
        ((random as u128 * bound as u128) >> 64) as u64
    }
}

impl<K: Ord + Clone> Candidate<K> {
    fn new(key: &K) -> Self {
        Self { key: key.clone(), left: 0, right: 0, spanning: 0 }
    }

    fn count(&mut self, touched: &Touched<'_, K>, cost: u64) {
        let side = if touched.is_left_of(&self.key) {
            &mut self.left
        } else if *touched.first() >= self.key {
            &mut self.right
        } else {
            &mut self.spanning
        };
        *side = side.saturating_add(cost);
    }

    /// The imbalance in thousandths. `None` if it is above the limit, if too many requests span the key, or
    /// if there were too few requests.
    fn imbalance(&self, limits: &LoadLimits) -> Option<u128> {
        let [left, right, spanning] = [self.left, self.right, self.spanning].map(u128::from);
        let sides = left + right;
        let imbalance = (left.abs_diff(right) * 1_000).checked_div(sides)?;

        let is_good = sides + spanning >= u128::from(limits.seen_min)
            && spanning * 1_000 <= (sides + spanning) * u128::from(limits.spanning_max)
            && left.abs_diff(right) * 1_000 <= sides * u128::from(limits.imbalance_max);
        is_good.then_some(imbalance)
    }
}
