//! Runs (bursts) of lost heartbeats.

use libm::{ceil, log10};

/// The distribution of runs of losses: a run begins with one probability and continues with another (Gilbert
/// 1960).
#[derive(Clone, Copy, Debug)]
pub(super) struct Losses {
    /// `−log₁₀` of the probability that a run begins.
    start_phi: f64,
    /// `−log₁₀` of the probability that a run continues.
    continue_phi: f64,
}

impl Losses {
    /// Estimates both probabilities from the number of heartbeats, runs and losses. Uses Laplace's rule of
    /// succession, so neither is 0 or 1.
    pub(super) fn new(heartbeats: u32, runs: u32, lost: u32) -> Self {
        let probability = |times: u32, of: u32| (f64::from(times) + 1.0) / (f64::from(of) + 2.0);
        Self {
            start_phi: -log10(probability(runs, heartbeats)),
            continue_phi: -log10(probability(lost.saturating_sub(runs), lost)),
        }
    }

    /// φ of a run of more than `lost` heartbeats.
    #[expect(clippy::cast_precision_loss, reason = "exact up to 2⁵³ heartbeats")]
    pub(super) fn phi(&self, lost: u64) -> f64 {
        self.start_phi + lost as f64 * self.continue_phi
    }

    /// The shortest run whose φ is at least `phi`. The detector must wait for as many intervals.
    pub(super) fn least(&self, phi: f64) -> u64 {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "saturation is intended")]
        let mut lost = ceil((phi - self.start_phi) / self.continue_phi) as u64;

        // Corrects rounding errors, in both directions.
        for _ in 0..ROUNDING_MAX {
            if lost == 0 || self.phi(lost - 1) < phi {
                break;
            }
            lost -= 1;
        }
        for _ in 0..ROUNDING_MAX {
            if self.phi(lost) >= phi {
                break;
            }
            lost = lost.saturating_add(1);
        }
        lost
    }
}

const ROUNDING_MAX: usize = 4;
