//! Measures whether φ is accurate: how often heartbeats come later than a threshold allows, compared with how often they
//! should.
//!
//! A threshold φ claims that one heartbeat in 10^φ comes later than it allows, provided that the model fits. Real heartbeats
//! deviate from the model. Because every received heartbeat is a trial, the deviation is easy to measure.

mod limits;

use alloc::boxed::Box;

use quorate_machine::Time;
use thiserror::Error;

pub use self::limits::Limits;
use crate::{Beat, Detector, Model, Stamp, Threshold};

/// Counts the heartbeats that came later than each of several thresholds allowed.
///
/// Use it beside one [`Detector`] or many, in tests or in production. It needs no information that a service does not have,
/// because the sender of a heartbeat was alive. For the same reason it says nothing about peers that never came back. Each
/// heartbeat takes one computation of φ and a comparison per threshold. Nothing is allocated after construction.
///
/// ```
/// use core::time::Duration;
/// use quorate_phi_detector::{Time, Detector, Threshold, calibration::Calibration, memory::Window, model::Normal};
///
/// let ms = Duration::from_millis;
/// let mut peer = Detector::new(Normal::new(Window::new(100, ms(10_000))?, ms(50), ms(1_000))?);
/// let mut calibration = Calibration::new(&[Threshold::new(1.0)?, Threshold::new(8.0)?])?;
/// for beat in 0..=1_000 {
///     calibration.heartbeat(&mut peer, Time::ZERO + ms(1_000) * beat);
/// }
/// let [one, eight] = calibration.levels() else { panic!("two thresholds") };
/// assert_eq!((one.claimed(), one.heartbeats(), one.late()), (1.0, 1_000, 0));
/// assert_eq!(eight.measured(), None); // none of a thousand was late
/// let limits = eight.limits(0.95);
/// assert!(limits.low > 2.4 && limits.high.is_none()); // more is not known about the true φ
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Calibration {
    levels: Box<[Lateness]>,
}

impl Calibration {
    /// The maximum number of thresholds.
    pub const LEVELS_MAX: usize = 64;

    /// Starts with counts of 0 for these thresholds, in this order.
    ///
    /// # Errors
    /// There are no thresholds, or more than [`Calibration::LEVELS_MAX`].
    pub fn new(thresholds: &[Threshold]) -> Result<Self, CalibrationError> {
        if thresholds.is_empty() || thresholds.len() > Self::LEVELS_MAX {
            return Err(CalibrationError::Levels { levels: thresholds.len() });
        }
        let level = |threshold: &Threshold| Lateness { claimed: threshold.phi(), heartbeats: 0, late: 0 };
        Ok(Self { levels: thresholds.iter().map(level).collect() })
    }

    /// Passes a heartbeat without a stamp to the detector, and records φ just before it.
    pub fn heartbeat<M: Model>(&mut self, detector: &mut Detector<M>, now: Time) -> Beat {
        self.hear(detector, now, None)
    }

    /// Like [`Calibration::heartbeat`], for a heartbeat with a stamp.
    pub fn stamped<M: Model>(&mut self, detector: &mut Detector<M>, now: Time, stamp: Stamp) -> Beat {
        self.hear(detector, now, Some(stamp))
    }

    fn hear<M: Model>(&mut self, detector: &mut Detector<M>, now: Time, stamp: Option<Stamp>) -> Beat {
        let last = detector.last();
        // A heartbeat exactly at the horizon is not late, so use φ one nanosecond earlier.
        let before = Time::from_nanos(now.as_nanos().saturating_sub(1));
        let thought = detector.phi(before);
        let beat = match stamp {
            None => detector.heartbeat(now),
            Some(stamp) => detector.stamped(now, stamp),
        };
        // If the clock went backwards, the interval is unknown and does not count.
        let measured = last.is_some_and(|last| last <= now);
        match beat {
            Beat::Next { .. } if measured => self.count(if last == Some(now) { 0.0 } else { thought }),
            Beat::Next { .. } | Beat::First | Beat::Restarted | Beat::Stale => {}
        }
        beat
    }

    /// Counts a heartbeat with this φ just before it. Use this for other kinds of detectors. NaN counts as not late.
    pub fn count(&mut self, phi: f64) {
        for level in &mut self.levels {
            level.heartbeats = level.heartbeats.saturating_add(1);
            level.late = level.late.saturating_add(u64::from(phi >= level.claimed));
        }
    }

    /// The counts for each threshold, in the original order.
    pub fn levels(&self) -> &[Lateness] {
        &self.levels
    }

    /// Adds the counts of another calibration.
    ///
    /// # Errors
    /// The other one has different thresholds; nothing has changed.
    pub fn merge(&mut self, other: &Self) -> Result<(), CalibrationError> {
        let claims = |all: &Self| all.levels.iter().map(Lateness::claimed).collect::<Box<[f64]>>();
        if claims(self) != claims(other) {
            return Err(CalibrationError::Others);
        }
        for (level, other) in self.levels.iter_mut().zip(&other.levels) {
            level.heartbeats = level.heartbeats.saturating_add(other.heartbeats);
            level.late = level.late.saturating_add(other.late);
        }
        Ok(())
    }
}

/// The number of heartbeats that came later than a threshold allowed.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Lateness {
    claimed: f64,
    heartbeats: u64,
    late: u64,
}

impl Lateness {
    /// The φ of the threshold: one heartbeat in 10^φ should be late.
    pub const fn claimed(&self) -> f64 {
        self.claimed
    }

    /// The number of heartbeats, without the first of each generation.
    pub const fn heartbeats(&self) -> u64 {
        self.heartbeats
    }

    /// The number of late heartbeats. A detector with this threshold would have been wrong each time.
    pub const fn late(&self) -> u64 {
        self.late
    }

    /// `−log₁₀` of the late share, which is the true φ of the threshold. `None` if no heartbeat was late; see
    /// [`Lateness::limits`] for what is known then.
    pub fn measured(&self) -> Option<f64> {
        (self.late > 0).then(|| libm::log10(float(self.heartbeats) / float(self.late)))
    }

    /// Confidence limits for the true φ, provided that heartbeats are late independently. Takes a few milliseconds at most. See
    /// [`Limits`].
    pub fn limits(&self, confidence: f64) -> Limits {
        Limits::of(self.late, self.heartbeats, confidence)
    }
}

#[expect(clippy::cast_precision_loss, reason = "a figure to be looked at")]
const fn float(count: u64) -> f64 {
    count as f64
}

/// Why a calibration cannot be created or merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum CalibrationError {
    /// There are no thresholds, or too many.
    #[error("a calibration looks at 1 to {} thresholds, not {levels}", Calibration::LEVELS_MAX)]
    Levels {
        /// The number of thresholds.
        levels: usize,
    },
    /// The two calibrations have different thresholds.
    #[error("the other calibration looked at other thresholds")]
    Others,
}
