//! The distribution of silences, as estimated from a window.

use core::f64::consts::LOG10_E;

use super::losses::Losses;
use crate::{
    Threshold, gauss,
    grain::{coarse, least},
    nanos::to_float,
};

/// The distribution of the next interval, in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Shape {
    /// The mean of normal intervals.
    mean: f64,
    /// Their standard deviation.
    deviation: f64,
    /// The inverse of the deviation.
    inverse_deviation: f64,
    /// The mean excess of outliers over the limit.
    excess: f64,
    /// `−ln` of the probability of an outlier.
    rarity: f64,
    /// The losses, if there were any.
    losses: Option<Losses>,
    /// The increase of φ per nanosecond among outliers.
    tail_slope: f64,
}

/// The distribution of outliers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outliers {
    /// The mean excess over the limit.
    pub(super) excess: f64,
    /// `−ln` of their probability.
    pub(super) rarity: f64,
}

/// The limit for outliers, in standard deviations above the mean.
const OUTLIER_DEVIATIONS: f64 = 4.0;

/// The length above which an interval is an outlier.
pub(super) fn limit(mean: f64, deviation: f64) -> f64 {
    mean + OUTLIER_DEVIATIONS * deviation
}

impl Shape {
    pub(super) fn new(mean: f64, deviation: f64, outliers: Outliers, losses: Option<Losses>) -> Self {
        let Outliers { excess, rarity } = outliers;
        let inverse_deviation = 1.0 / deviation;
        let tail_slope = LOG10_E / excess;
        Self { mean, deviation, inverse_deviation, excess, rarity, losses, tail_slope }
    }

    /// The length above which an interval is an outlier.
    fn limit(&self) -> f64 {
        limit(self.mean, self.deviation)
    }

    /// The lateness in standard deviations.
    fn lateness(&self, silence: u64) -> f64 {
        (to_float(coarse(silence)) - self.mean) * self.inverse_deviation
    }

    /// φ according to the outlier distribution. It is never below the φ of being an outlier at all, because
    /// the exact end of the normal intervals is unknown.
    fn outlier_phi(&self, silence: u64) -> f64 {
        let beyond = (to_float(coarse(silence)) - self.limit()).max(0.0);
        beyond * self.tail_slope + self.rarity * LOG10_E
    }

    /// φ if no heartbeat was lost.
    fn delay_phi(&self, silence: u64) -> f64 {
        gauss::phi(self.lateness(silence)).min(self.outlier_phi(silence))
    }

    /// The duration of one lost heartbeat.
    fn beat(&self) -> u64 {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "saturation is intended")]
        let beat = self.mean as u64;
        beat.max(1)
    }

    /// The silence minus the duration of `lost` heartbeats.
    fn without(&self, silence: u64, lost: u64) -> u64 {
        silence.saturating_sub(lost.saturating_mul(self.beat()))
    }

    /// φ after a silence of this length: the greatest value whose timeout has been reached.
    ///
    /// The timeout of Φ consists of its timeout without losses, and of the shortest run of losses that is as
    /// improbable as Φ. So φ is the maximum of `min(φ without j beats, φ of more than j losses)` over all j.
    /// The first value decreases with j and the second increases, so the maximum is where they meet, or one
    /// before.
    pub(super) fn phi(&self, silence: u64) -> f64 {
        let delay_phi = self.delay_phi(silence);
        let Some(losses) = self.losses.filter(|losses| losses.phi(0) < delay_phi) else { return delay_phi };

        // With more losses no silence remains. The binary search takes at most 64 steps.
        let mut low = 0;
        let mut high = (silence / self.beat()).saturating_add(1);
        while low < high {
            let middle = low + (high - low) / 2;
            if losses.phi(middle) >= self.delay_phi(self.without(silence, middle)) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }

        let met = self.delay_phi(self.without(silence, low));
        if low == 0 { met } else { met.max(losses.phi(low - 1)) }
    }

    /// The shortest silence whose φ is at least that of the threshold.
    pub(super) fn timeout(&self, threshold: &Threshold) -> u64 {
        let lost = self.losses.map_or(0, |losses| losses.least(threshold.phi()));
        let reaches = |silence| {
            let silence = self.without(silence, lost);
            self.lateness(silence) >= threshold.deviations() && self.outlier_phi(silence) >= threshold.phi()
        };
        if reaches(0) {
            return 0;
        }

        let body = self.mean + threshold.deviations() * self.deviation;
        let rarer = threshold.nats() - self.rarity;
        // Compare as `reaches` does. φ is flat up to the limit, so other rounding would put the guess far off.
        let is_in_tail = self.outlier_phi(0) < threshold.phi();
        let outlier_phi = if is_in_tail { self.limit() + self.excess * rarer } else { 0.0 };
        let beats = to_float(lost.saturating_mul(self.beat()));
        least(body.max(outlier_phi).max(0.0) + beats, reaches)
    }
}
