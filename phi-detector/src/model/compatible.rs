//! The settings of Akka's, Cassandra's and chitchat's detectors, with their names, defaults and units of φ.
//!
//! Each type returns the closest model and threshold, and says what differs. If another detector approximates
//! φ or uses another unit, the threshold is converted, so that φ has the same meaning in all models.

use core::{f64::consts::LN_10, time::Duration};

use libm::{expm1, log};
use thiserror::Error;

use crate::{
    Threshold, ThresholdError, gauss,
    memory::{Window, WindowError},
    model::{Exponential, ExponentialError, Normal, NormalError},
};

/// The accrual failure detector of Akka and Pekko, with the settings of their clusters.
///
/// Akka approximates the normal distribution by a logistic function, which overestimates φ: a φ of 8 is
/// really 7.06. The threshold is converted, so that the same intervals give the same timeout.
///
/// **The two learn different intervals.** Akka skips those at whose end the peer was suspected. This model
/// skips those above the timeout of a new peer, 5.3 s by default. So it learns pauses that Akka skips, and
/// then suspects seconds later. To skip them too, [`excuse`](crate::Detector::excuse) them. That gives Akka's
/// timeouts, unless Akka's own grow so far that it learns an interval above that limit:
///
/// ```
/// use quorate_phi_detector::{Detector, Time, model::compatible::Akka};
/// use std::time::Duration;
///
/// let settings = Akka::default();
/// let mut peer = Detector::new(settings.model()?, Time::ZERO);
/// let threshold = settings.threshold()?;
/// assert!((threshold.phi() - 7.06241).abs() < 1e-5);
///
/// let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
/// for now in (0..=100).chain([105, 110, 115]).map(at) {
///     if !peer.is_available(now, &threshold) {
///         peer.excuse(now);
///     }
///     peer.heartbeat(now);
/// }
/// assert_eq!(peer.deadline(&threshold).unwrap().since(at(115)).as_millis(), 4_522);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Akka {
    /// The approximate φ at which a peer is suspected. Default: 8.
    pub threshold: f64,
    /// The number of stored intervals. Default: 1000.
    pub max_sample_size: u16,
    /// The minimum standard deviation. Default: 100 ms.
    pub min_std_deviation: Duration,
    /// The additional delay that is tolerated. Default: 3 s.
    pub acceptable_heartbeat_pause: Duration,
    /// The interval that is assumed at first. Default: 1 s.
    pub first_heartbeat_estimate: Duration,
}

impl Default for Akka {
    fn default() -> Self {
        Self {
            threshold: 8.0,
            max_sample_size: 1000,
            min_std_deviation: Duration::from_millis(100),
            acceptable_heartbeat_pause: Duration::from_secs(3),
            first_heartbeat_estimate: Duration::from_secs(1),
        }
    }
}

impl Akka {
    /// The model for these settings.
    ///
    /// # Errors
    /// A setting is beyond the limits of [`Window`] or [`Normal`].
    pub fn model(&self) -> Result<Normal, CompatibleError> {
        let first = self.first_heartbeat_estimate;
        let spread = (first / 4).max(self.min_std_deviation);
        let deviations = self.deviations().clamp(1.0, DEVIATIONS_MAX);
        let expected = first.saturating_add(self.acceptable_heartbeat_pause);
        let longest = expected.saturating_add(saturating_mul(spread, deviations));

        let window = Window::new(self.max_sample_size, longest.min(Window::LONGEST_MAX))?;
        let model = Normal::new(window, self.min_std_deviation, first)?;
        Ok(model.with_pause(self.acceptable_heartbeat_pause)?)
    }

    /// The threshold as exact φ.
    ///
    /// # Errors
    /// The threshold is out of the range of [`Threshold`].
    pub fn threshold(&self) -> Result<Threshold, ThresholdError> {
        Threshold::new(gauss::phi(self.deviations()))
    }

    /// The number of standard deviations at the threshold, according to the approximation: 1 − CDF(y) is 1 /
    /// (1 + e^l), with l = y · (1.5976 + 0.070566 · y²).
    fn deviations(&self) -> f64 {
        // For a given φ, l is ln(10^φ − 1). Long before the power overflows, that equals φ · ln 10.
        let nats = self.threshold * LN_10;
        let logit = if nats > 40.0 { nats } else { log(expm1(nats)) };

        // Newton's method on an increasing function.
        let mut y = 0.0;
        for _ in 0..NEWTON_MAX {
            let error = y * (SLOPE + CUBE * y * y) - logit;
            y -= error / (SLOPE + 3.0 * CUBE * y * y);
        }
        y
    }
}

/// The failure detector of Cassandra. φ has the same unit.
///
/// Cassandra also suspends all convictions after a local pause. In this crate, a [`Monitor`](crate::monitor)
/// handles local pauses for every model.
///
/// ```
/// use quorate_phi_detector::model::compatible::Cassandra;
///
/// let settings = Cassandra::default();
/// assert_eq!(settings.threshold()?.phi(), 8.0);
/// assert!(settings.model().is_ok());
/// # Ok::<(), quorate_phi_detector::ThresholdError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Cassandra {
    /// The φ at which a peer is suspected. Default: 8.
    pub phi_convict_threshold: f64,
    /// The number of stored intervals. Default: 1000.
    pub sample_size: u16,
    /// The interval that is assumed at first. Default: 2 s.
    pub initial_value: Duration,
    /// The longest interval that is learned. Default: 2 s. Cassandra's default follows `initial_value` (in
    /// versions that compare it in the correct unit), so set both to change that one.
    pub max_interval: Duration,
}

impl Default for Cassandra {
    fn default() -> Self {
        Self {
            phi_convict_threshold: 8.0,
            sample_size: 1000,
            initial_value: Duration::from_secs(2),
            max_interval: Duration::from_secs(2),
        }
    }
}

impl Cassandra {
    /// The model for these settings.
    ///
    /// # Errors
    /// A setting is beyond the limits of [`Window`] or [`Exponential`].
    pub fn model(&self) -> Result<Exponential, CompatibleError> {
        let window = Window::new(self.sample_size, self.max_interval)?;
        Ok(Exponential::new(window, self.initial_value)?)
    }

    /// The threshold.
    ///
    /// # Errors
    /// The threshold is out of the range of [`Threshold`].
    pub fn threshold(&self) -> Result<Threshold, ThresholdError> {
        Threshold::new(self.phi_convict_threshold)
    }
}

/// The failure detector of chitchat. Its φ is the silence divided by the mean interval, without the factor
/// `log₁₀ e`, so its φ of 8 is 3.47 in this crate.
///
/// chitchat treats a peer as dead until it has measured an interval; this model uses the initial interval
/// until then. chitchat also clears the window of a dead peer: to do the same, replace its detector.
///
/// ```
/// use quorate_phi_detector::model::compatible::Chitchat;
///
/// let settings = Chitchat::default();
/// assert!((settings.threshold()?.phi() - 3.474).abs() < 1e-3);
/// assert!(settings.model().is_ok());
/// # Ok::<(), quorate_phi_detector::ThresholdError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Chitchat {
    /// The number of mean intervals after which a peer is suspected. Default: 8.
    pub phi_threshold: f64,
    /// The number of stored intervals. Default: 1000.
    pub sampling_window_size: u16,
    /// The longest interval that is learned. Default: 10 s.
    pub max_interval: Duration,
    /// The interval that is assumed at first. Default: 5 s.
    pub initial_interval: Duration,
    /// The permanent weight of the initial interval, as a number of intervals. Default: 5. Use 0 for versions
    /// without this prior: then the initial interval counts once and leaves the window.
    pub prior_weight: u16,
}

impl Default for Chitchat {
    fn default() -> Self {
        Self {
            phi_threshold: 8.0,
            sampling_window_size: 1000,
            max_interval: Duration::from_secs(10),
            initial_interval: Duration::from_secs(5),
            prior_weight: 5,
        }
    }
}

impl Chitchat {
    /// The model for these settings.
    ///
    /// # Errors
    /// A setting is beyond the limits of [`Window`] or [`Exponential`].
    pub fn model(&self) -> Result<Exponential, CompatibleError> {
        let window = Window::new(self.sampling_window_size, self.max_interval)?;
        Ok(Exponential::new(window, self.initial_interval)?.with_weight(self.prior_weight))
    }

    /// The threshold, converted to this crate's unit of φ.
    ///
    /// # Errors
    /// The threshold is out of the range of [`Threshold`].
    pub fn threshold(&self) -> Result<Threshold, ThresholdError> {
        Threshold::new(self.phi_threshold / LN_10)
    }
}

fn saturating_mul(span: Duration, by: f64) -> Duration {
    Duration::try_from_secs_f64(span.as_secs_f64() * by).unwrap_or(Duration::MAX)
}

const SLOPE: f64 = 1.5976;
const CUBE: f64 = 0.070_566;
const NEWTON_MAX: usize = 64;
const DEVIATIONS_MAX: f64 = 1e6;

/// Why the settings have no equivalent model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum CompatibleError {
    /// The window is invalid.
    #[error(transparent)]
    Window(#[from] WindowError),
    /// The normal model is invalid.
    #[error(transparent)]
    Normal(#[from] NormalError),
    /// The exponential model is invalid.
    #[error(transparent)]
    Exponential(#[from] ExponentialError),
}
