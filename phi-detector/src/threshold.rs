use core::{f64::consts::LN_10, fmt, str::FromStr};

use thiserror::Error;

use crate::gauss;

/// A value of φ that triggers an action. It stores precomputed values, so that models can compute a deadline
/// without special functions. Create it once and share it between peers.
///
/// ```
/// use quorate_phi_detector::Threshold;
///
/// let suspect = Threshold::new(8.0)?;
/// assert!((suspect.deviations() - 5.612).abs() < 1e-3); // standard deviations, in the normal model
/// assert!((suspect.nats() - 18.42).abs() < 1e-2); // mean intervals, in the exponential model
/// assert!(Threshold::new(0.0).is_err());
/// # Ok::<(), quorate_phi_detector::ThresholdError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
pub struct Threshold {
    phi: f64,
    deviations: f64,
    nats: f64,
}

impl Threshold {
    /// The minimum φ of a threshold.
    pub const PHI_MIN: f64 = 1e-6;
    /// The maximum φ of a threshold.
    pub const PHI_MAX: f64 = 1e6;

    /// The threshold at `phi`.
    ///
    /// # Errors
    /// `phi` is not between [`Threshold::PHI_MIN`] and [`Threshold::PHI_MAX`].
    pub fn new(phi: f64) -> Result<Self, ThresholdError> {
        if !(Self::PHI_MIN..=Self::PHI_MAX).contains(&phi) {
            return Err(ThresholdError { phi });
        }
        Ok(Self { phi, deviations: gauss::quantile(phi), nats: phi * LN_10 })
    }

    /// The value of φ: `−log₁₀` of the probability that a heartbeat comes later.
    pub const fn phi(&self) -> f64 {
        self.phi
    }

    /// The number of standard deviations above the mean at which the normal model reaches this φ.
    pub const fn deviations(&self) -> f64 {
        self.deviations
    }

    /// The same probability as a natural logarithm, `−ln`: the number of means after which the exponential
    /// model reaches this φ.
    pub const fn nats(&self) -> f64 {
        self.nats
    }
}

impl Default for Threshold {
    /// φ = 8, the usual threshold for treating a peer as failed. It is a constant, so it costs nothing to
    /// create.
    ///
    /// ```
    /// use quorate_phi_detector::Threshold;
    ///
    /// assert_eq!(Threshold::new(8.0), Ok(Threshold::default()));
    /// ```
    fn default() -> Self {
        Self { phi: 8.0, deviations: 5.612_001_244_174_789, nats: 8.0 * LN_10 }
    }
}

/// Writes the value of φ.
impl fmt::Display for Threshold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.phi, f)
    }
}

/// Parses a value of φ, such as `8` or `12.5`.
impl FromStr for Threshold {
    type Err = ParseThresholdError;

    fn from_str(text: &str) -> Result<Self, ParseThresholdError> {
        let phi = text.parse().map_err(|_| ParseThresholdError)?;
        Self::new(phi).map_err(|_| ParseThresholdError)
    }
}

/// The error when a string is not a valid [`Threshold`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("expected a threshold: a number from {} to {}", Threshold::PHI_MIN, Threshold::PHI_MAX)]
#[non_exhaustive]
pub struct ParseThresholdError;

/// The threshold is out of range.
#[derive(Clone, Copy, Debug, PartialEq, Error)]
#[error("a threshold must be from {} to {}, not {phi}", Threshold::PHI_MIN, Threshold::PHI_MAX)]
pub struct ThresholdError {
    /// The rejected number.
    pub phi: f64,
}
