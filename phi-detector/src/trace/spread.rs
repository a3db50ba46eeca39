use core::{f64::consts::PI, time::Duration};

use libm::{cos, exp, log, pow, sqrt};
use quorate_machine::Rng;

use super::TraceError;
use crate::nanos::{nanos, to_float};

/// The distribution of a duration. Values are clamped to the range from zero to [`Spread::LONGEST`].
///
/// `u` and `v` are uniform random numbers above 0 and at most 1, with 53 bits.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
#[doc(alias = "Distribution")]
pub enum Spread {
    /// Always zero.
    #[default]
    None,
    /// `u · width`.
    Uniform {
        /// The maximum.
        width: Duration,
    },
    /// `deviation · (6 + √(−2 ln u) · cos 2πv)`, clamped at zero (Box and Muller 1958). The mean is six
    /// deviations above zero.
    Normal {
        /// The standard deviation.
        deviation: Duration,
    },
    /// `−mean · ln u`.
    Exponential {
        /// The mean.
        mean: Duration,
    },
    /// `median · e^(sigma · √(−2 ln u) · cos 2πv)`.
    LogNormal {
        /// The median.
        median: Duration,
        /// The standard deviation of the logarithm, from 0 to 10.
        sigma: f64,
    },
    /// `scale · (u^(−1 ⁄ shape) − 1)`: the Lomax distribution, whose tail follows a power law.
    Pareto {
        /// The scale of the tail.
        scale: Duration,
        /// The exponent of the tail, from 0.1 to 100. Up to 1 the mean is infinite.
        shape: f64,
    },
}

impl Spread {
    /// The maximum duration.
    pub const LONGEST: Duration = Duration::from_hours(24);

    pub(super) fn check(&self) -> Result<(), TraceError> {
        let span = match *self {
            Self::None => Duration::ZERO,
            Self::Uniform { width } => width,
            Self::Normal { deviation } => deviation,
            Self::Exponential { mean } => mean,
            Self::LogNormal { median, .. } => median,
            Self::Pareto { scale, .. } => scale,
        };
        if span > Self::LONGEST {
            return Err(TraceError::Span { span });
        }

        let (shape, allowed) = match *self {
            Self::LogNormal { sigma, .. } => (sigma, 0.0..=10.0),
            Self::Pareto { shape, .. } => (shape, 0.1..=100.0),
            Self::None | Self::Uniform { .. } | Self::Normal { .. } | Self::Exponential { .. } => {
                return Ok(());
            }
        };
        if allowed.contains(&shape) { Ok(()) } else { Err(TraceError::Shape { shape }) }
    }

    /// Draws a duration in nanoseconds.
    pub(super) fn draw(&self, rng: &mut Rng) -> u64 {
        let span = match *self {
            Self::None => return 0,
            Self::Uniform { width } => scale(width) * uniform(rng),
            Self::Normal { deviation } => scale(deviation) * (6.0 + normal(rng)),
            Self::Exponential { mean } => -scale(mean) * log(uniform(rng)),
            Self::LogNormal { median, sigma } => scale(median) * exp(sigma * normal(rng)),
            Self::Pareto { scale: of, shape } => scale(of) * (pow(uniform(rng), -1.0 / shape) - 1.0),
        };

        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "saturation is intended")]
        let drawn = span as u64;
        drawn.min(nanos(Self::LONGEST))
    }
}

fn scale(span: Duration) -> f64 {
    to_float(nanos(span))
}

fn uniform(rng: &mut Rng) -> f64 {
    const UNIT: f64 = 1.0 / 9_007_199_254_740_992.0;
    #[expect(clippy::cast_precision_loss, reason = "53 bits and one")]
    let steps = ((rng.draw() >> 11) + 1) as f64;
    steps * UNIT
}

fn normal(rng: &mut Rng) -> f64 {
    let radius = sqrt(-2.0 * log(uniform(rng)));
    radius * cos(2.0 * PI * uniform(rng))
}
