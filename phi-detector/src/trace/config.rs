use alloc::{vec, vec::Vec};
use core::time::Duration;

use quorate_machine::{Chance, Time};
use thiserror::Error;

use super::Spread;

/// Describes how heartbeats are sent and delivered. [`Trace`](super::Trace) defines the effect of each field.
///
/// By default there is a heartbeat each second, which arrives without delay.
#[derive(Clone, Debug, PartialEq)]
pub struct TraceConfig {
    /// The minimum time between two heartbeats. It may be zero if the sender uses [`Pace::Sleeps`] and has
    /// slack.
    pub interval: Duration,
    /// The instant from which each interval is measured.
    pub pace: Pace,
    /// The distribution of the sender's delay.
    pub slack: Spread,
    /// The frequency and duration of the sender's stalls.
    pub stalls: Stalls,
    /// The losses.
    pub loss: Loss,
    /// The minimum delay of a heartbeat on the network.
    pub transit: Duration,
    /// The additional delay in each regime. There are 1 to [`TraceConfig::REGIMES_MAX`] regimes.
    pub jitter: Vec<Spread>,
    /// The mean duration of a regime.
    pub regime: Duration,
    /// The speed of the receiver's clock relative to the sender's, in parts per million. Negative if it is
    /// slower. At most 100,000 in either direction.
    pub drift_ppm: i32,
    /// The time at which the sender stops permanently, on the receiver's clock.
    pub crash: Option<Time>,
}

/// The instant from which the sender measures the interval to its next heartbeat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Pace {
    /// The time at which the last one was due. A single delay does not affect later heartbeats.
    #[default]
    Ticks,
    /// The time at which the last one was sent. Intervals are independent of each other.
    Sleeps,
}

/// Stalls of the whole sender, for example by garbage collection or the migration of a virtual machine.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Stalls {
    /// The probability of a stall before a heartbeat.
    pub chance: Chance,
    /// The distribution of its duration.
    pub length: Spread,
}

/// Losses in bursts (Gilbert 1960). A share of `begins ⁄ (begins + 1 − goes_on)` of all heartbeats is lost,
/// on average `1 ⁄ (1 − goes_on)` in a row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Loss {
    /// The probability of a loss after a heartbeat that was not lost.
    pub begins: Chance,
    /// The probability of a loss after a heartbeat that was lost. For independent losses it equals `begins`.
    pub goes_on: Chance,
}

impl Default for TraceConfig {
    fn default() -> Self {
        Self {
            interval: Duration::from_secs(1),
            pace: Pace::Ticks,
            slack: Spread::None,
            stalls: Stalls::default(),
            loss: Loss::default(),
            transit: Duration::ZERO,
            jitter: vec![Spread::None],
            regime: Spread::LONGEST,
            drift_ppm: 0,
            crash: None,
        }
    }
}

impl TraceConfig {
    /// The maximum number of regimes.
    pub const REGIMES_MAX: usize = 16;
    /// The maximum drift of clocks, in parts per million.
    pub const DRIFT_PPM_MAX: i32 = 100_000;

    /// A local network: ten heartbeats per second, a jitter of 0.1 ms (log-normal, σ 0.5), and a loss of one
    /// in 100,000.
    pub fn lan() -> Self {
        let us = Duration::from_micros;
        Self {
            interval: us(100_000),
            slack: Spread::Exponential { mean: us(50) },
            loss: Loss { begins: Chance::ppm(10), goes_on: Chance::ppm(10) },
            transit: us(100),
            jitter: vec![Spread::LogNormal { median: us(100), sigma: 0.5 }],
            ..Self::default()
        }
    }

    /// A network between two continents: ten heartbeats per second, a jitter of 2 ms (log-normal, σ 0.8), and
    /// a loss of 0.4 %, on average five in a row.
    pub fn wan() -> Self {
        let us = Duration::from_micros;
        Self {
            interval: us(100_000),
            slack: Spread::Exponential { mean: us(50) },
            loss: Loss { begins: Chance::ppm(800), goes_on: Chance::ppm(800_000) },
            transit: us(140_000),
            jitter: vec![Spread::LogNormal { median: us(2_000), sigma: 0.8 }],
            ..Self::default()
        }
    }

    /// Shared virtual machines: one heartbeat per second, a jitter of 0.5 ms (log-normal, σ 0.7), and a slack
    /// of 1 ms (exponential). 0.2 % of the heartbeats come after a stall of 0.8 s (exponential), and 1 % are
    /// lost.
    pub fn cloud() -> Self {
        let us = Duration::from_micros;
        Self {
            interval: us(1_000_000),
            slack: Spread::Exponential { mean: us(1_000) },
            stalls: Stalls { chance: Chance::ppm(2_000), length: Spread::Exponential { mean: us(800_000) } },
            loss: Loss { begins: Chance::ppm(10_000), goes_on: Chance::ppm(10_000) },
            transit: us(300),
            jitter: vec![Spread::LogNormal { median: us(500), sigma: 0.7 }],
            ..Self::default()
        }
    }

    /// A changing route: ten heartbeats per second, and a jitter of 1, 5, 20 or 60 ms (log-normal, σ 0.5)
    /// that changes after a minute on average (exponential). One in 10,000 is lost.
    pub fn shifting() -> Self {
        let us = Duration::from_micros;
        let jitter = |median| Spread::LogNormal { median: us(median), sigma: 0.5 };
        Self {
            interval: us(100_000),
            slack: Spread::Exponential { mean: us(50) },
            loss: Loss { begins: Chance::ppm(100), goes_on: Chance::ppm(100) },
            transit: us(5_000),
            jitter: [1_000, 5_000, 20_000, 60_000].map(jitter).into(),
            regime: Duration::from_secs(60),
            ..Self::default()
        }
    }

    pub(super) fn check(&self) -> Result<(), TraceError> {
        let regimes = self.jitter.len();
        if regimes == 0 || regimes > Self::REGIMES_MAX {
            return Err(TraceError::Regimes { regimes });
        }

        for span in [self.interval, self.transit, self.regime] {
            if span > Spread::LONGEST {
                return Err(TraceError::Span { span });
            }
        }
        if self.interval.is_zero() && (self.pace == Pace::Ticks || self.slack == Spread::None) {
            return Err(TraceError::Interval);
        }
        if self.drift_ppm.unsigned_abs() > Self::DRIFT_PPM_MAX.unsigned_abs() {
            return Err(TraceError::Drift { ppm: self.drift_ppm });
        }

        for spread in &self.jitter {
            spread.check()?;
        }
        self.slack.check()?;
        self.stalls.length.check()
    }
}

/// Why a configuration is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Error)]
#[non_exhaustive]
pub enum TraceError {
    /// The interval is zero, so no time would pass between heartbeats.
    #[error("the interval is zero, so no time would pass between heartbeats")]
    Interval,
    /// A duration is above the limit.
    #[error("a duration must be at most {:?}, not {span:?}", Spread::LONGEST)]
    Span {
        /// The rejected duration.
        span: Duration,
    },
    /// A parameter of a distribution is out of range.
    #[error("the parameter {shape} is out of range for this distribution")]
    Shape {
        /// The rejected parameter.
        shape: f64,
    },
    /// There are no regimes, or too many.
    #[error("a trace must have 1 to {} regimes of jitter, not {regimes}", TraceConfig::REGIMES_MAX)]
    Regimes {
        /// The number of regimes.
        regimes: usize,
    },
    /// The drift is above the limit.
    #[error("the drift must be at most {} parts per million, not {ppm}", TraceConfig::DRIFT_PPM_MAX)]
    Drift {
        /// The rejected drift.
        ppm: i32,
    },
}
