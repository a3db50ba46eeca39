//! Computes the interval and margin of heartbeats from requirements for the detector.

use core::time::Duration;

use libm::log;
use thiserror::Error;

use super::{Chen, ChenError};

/// Quality-of-service (QoS) requirements for a detector (Chen et al. 2002, §2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Requirements {
    /// The maximum time to detect a crash, in addition to the mean delay of a heartbeat. If the last
    /// heartbeat arrived after the next one was due, the crash is detected one margin after it.
    pub detection: Duration,
    /// The minimum mean time between the starts of two false positives (mistake recurrence time).
    pub recurrence: Duration,
    /// The maximum mean duration of a false positive (mistake duration).
    pub duration: Duration,
}

/// The behaviour of the network between sender and detector.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Network {
    /// The probability that a heartbeat is lost, from 0 to below 1. Losses are assumed to be independent.
    pub loss: f64,
    /// The standard deviation of delays. Nothing else is assumed about their distribution.
    pub deviation: Duration,
}

impl Chen {
    /// Creates a model that meets the requirements on the given network, with the longest possible interval
    /// to within 1 %. This is the paper's configurator for unknown delays (2002, §6). Configure the sender
    /// with [`Chen::interval`], and use a threshold of 1. Call it once: it computes up to 700,000 logarithms.
    ///
    /// Only the standard deviation of delays is known, so their tail is bounded by the one-sided Chebyshev
    /// inequality. On most networks, false positives are therefore far rarer than required. Losses are
    /// assumed to be independent. If they come in bursts, every burst longer than the detection time causes a
    /// false positive.
    ///
    /// ```
    /// use core::time::Duration;
    /// use quorate_phi_detector::model::{Chen, Network, Requirements};
    ///
    /// let asked = Requirements {
    ///     detection: Duration::from_secs(1),
    ///     recurrence: Duration::from_secs(24 * 3600),
    ///     duration: Duration::from_secs(1),
    /// };
    /// let network = Network { loss: 0.01, deviation: Duration::from_millis(20) };
    /// let model = Chen::for_requirements(1000, &asked, &network)?;
    /// assert_eq!(model.interval().as_millis(), 278);
    /// assert_eq!(model.interval() + model.margin(), asked.detection);
    /// # Ok::<(), quorate_phi_detector::model::ConfigureError>(())
    /// ```
    ///
    /// # Errors
    /// A number is invalid, or the requirements would take more than [`Chen::HEARTBEATS_MAX`] heartbeats
    /// within the detection time.
    pub fn for_requirements(
        samples: u16,
        requirements: &Requirements,
        network: &Network,
    ) -> Result<Self, ConfigureError> {
        if !(0.0..1.0).contains(&network.loss) {
            return Err(ConfigureError::Loss { loss: network.loss });
        }

        let targets = Targets::new(requirements, network);
        let interval = targets.longest_interval().ok_or(ConfigureError::Unreachable)?;
        let interval = Duration::try_from_secs_f64(interval).map_err(|_| ConfigureError::Unreachable)?;
        let margin = requirements.detection.saturating_sub(interval);
        Ok(Self::new(samples, interval, margin)?)
    }

    /// The maximum number of heartbeats within the detection time.
    pub const HEARTBEATS_MAX: u32 = 1000;
}

/// The requirements in seconds.
struct Targets {
    detection: f64,
    recurrence: f64,
    duration: f64,
    loss: f64,
    variance: f64,
}

impl Targets {
    fn new(requirements: &Requirements, network: &Network) -> Self {
        let deviation = network.deviation.as_secs_f64();
        Self {
            detection: requirements.detection.as_secs_f64(),
            recurrence: requirements.recurrence.as_secs_f64(),
            duration: requirements.duration.as_secs_f64(),
            loss: network.loss,
            variance: deviation * deviation,
        }
    }

    /// An upper bound for the probability that a heartbeat has not arrived `late` after its expected arrival,
    /// because it is lost or delayed for longer (Cantelli's inequality).
    fn missing(&self, late: f64) -> f64 {
        let square = late * late;
        (self.variance + self.loss * square) / (self.variance + square)
    }

    /// Whether false positives are rare enough. One begins when a heartbeat is late and none of the later
    /// ones has arrived either.
    fn meets_recurrence(&self, interval: f64) -> bool {
        let mut log_recurrence = log(interval);
        for sent in 1..Chen::HEARTBEATS_MAX {
            let late = self.detection - f64::from(sent) * interval;
            if late <= 0.0 {
                break;
            }
            log_recurrence -= log(self.missing(late));
        }
        log_recurrence >= log(self.recurrence)
    }

    /// The longest interval that meets all requirements, to within about a hundredth.
    fn longest_interval(&self) -> Option<f64> {
        // A false positive lasts until a heartbeat arrives in time; each one does with this probability.
        let in_time = 1.0 - self.missing(self.detection);
        let longest = (in_time * self.duration).min(self.detection * INTERVAL_FRACTION_MAX);
        let shortest = self.detection / f64::from(Chen::HEARTBEATS_MAX);

        let mut interval = longest;
        for _ in 0..STEPS_MAX {
            // Also true if one of them is NaN.
            if !(interval >= shortest && interval > 0.0) {
                return None;
            }
            if self.meets_recurrence(interval) {
                return Some(interval);
            }
            interval *= STEP;
        }
        None
    }
}

/// The rest of the detection time is the margin, which must not be zero.
const INTERVAL_FRACTION_MAX: f64 = 0.999;
const STEP: f64 = 0.99;
/// 0.99 to this power is below a thousandth.
const STEPS_MAX: usize = 700;

/// Why no interval meets the requirements.
#[derive(Clone, Copy, Debug, PartialEq, Error)]
#[non_exhaustive]
pub enum ConfigureError {
    /// The loss probability is not in `0.0..1.0`.
    #[error("the loss probability must be at least 0 and below 1, not {loss}")]
    Loss {
        /// The rejected value.
        loss: f64,
    },
    /// Heartbeats would have to be sent too often.
    #[error("this would take more than {} heartbeats within the detection time", Chen::HEARTBEATS_MAX)]
    Unreachable,
    /// The resulting interval or margin is out of range.
    #[error(transparent)]
    Chen(#[from] ChenError),
}
