//! Measures the real false-positive rate of a threshold, for comparison with the rate that its φ predicts.
//!
//! A threshold φ predicts that one heartbeat in 10^φ arrives after the deadline, provided that the model
//! fits. Real heartbeats deviate from the model. Every received heartbeat is a trial, so the deviation is
//! easy to measure.

mod limits;

use alloc::boxed::Box;

use quorate_machine::Time;
use thiserror::Error;

pub use self::limits::Limits;
use crate::{Beat, Detector, Model, Stamp, Threshold};

/// Counts the heartbeats that came later than each of several thresholds allowed.
///
/// Use it with one [`Detector`] or many, in tests or in production. It needs no record of real crashes,
/// because every heartbeat proves that its sender was alive. For the same reason it says nothing about peers
/// that never came back. Each heartbeat costs one computation of φ and a comparison per threshold. Nothing is
/// allocated after construction.
///
/// ```
/// use core::time::Duration;
/// use quorate_phi_detector::{
///     Detector, Threshold, Time, calibration::Calibration, memory::Window, model::Normal,
/// };
///
/// let ms = Duration::from_millis;
/// let mut peer = Detector::new(Normal::new(Window::new(100, ms(10_000))?, ms(50), ms(1_000))?, Time::ZERO);
/// let mut calibration = Calibration::new(&[Threshold::new(1.0)?, Threshold::new(8.0)?])?;
/// for beat in 0..=1_000 {
///     calibration.heartbeat(&mut peer, Time::ZERO + ms(1_000) * beat);
/// }
///
/// let [one, eight] = calibration.levels() else { panic!("two thresholds") };
/// assert_eq!(one.heartbeats(), 1_000);
/// assert_eq!(one.late(), 0);
/// assert_eq!(eight.measured(), None); // none of a thousand was late
/// let limits = eight.limits(0.95);
/// assert!(limits.low > 2.4 && limits.high.is_none()); // only a lower limit is known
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
        self.on_heartbeat(detector, now, None)
    }

    /// Like [`Calibration::heartbeat`], for a heartbeat with a stamp.
    pub fn stamped<M: Model>(&mut self, detector: &mut Detector<M>, now: Time, stamp: Stamp) -> Beat {
        self.on_heartbeat(detector, now, Some(stamp))
    }

    fn on_heartbeat<M: Model>(
        &mut self,
        detector: &mut Detector<M>,
        now: Time,
        stamp: Option<Stamp>,
    ) -> Beat {
        let last = detector.last_heartbeat();
        // A heartbeat exactly at the timeout is not late, so use φ one nanosecond earlier.
        let before = Time::from_nanos(now.as_nanos().saturating_sub(1));
        let phi = detector.phi(before);
        let beat = match stamp {
            None => detector.heartbeat(now),
            Some(stamp) => detector.stamped(now, stamp),
        };

        // If the clock went backwards, the interval is unknown and does not count.
        let measured = last.is_some_and(|last| last <= now);
        match beat {
            Beat::Next { .. } if measured => self.count(if last == Some(now) { 0.0 } else { phi }),
            Beat::Next { .. } | Beat::First | Beat::Restarted | Beat::Stale => {}
        }
        beat
    }

    /// Counts a heartbeat, given the value of φ just before it arrived. Use this to calibrate other kinds of
    /// detectors. NaN counts as not late.
    pub fn count(&mut self, phi: f64) {
        for level in &mut self.levels {
            level.heartbeats = level.heartbeats.saturating_add(1);
            if phi >= level.claimed {
                level.late = level.late.saturating_add(1);
            }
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

    /// The number of late heartbeats. Each would have been a false positive at this threshold.
    pub const fn late(&self) -> u64 {
        self.late
    }

    /// The measured φ: `−log₁₀` of the fraction of late heartbeats. `None` if no heartbeat was late;
    /// [`Lateness::limits`] still gives a lower limit then.
    pub fn measured(&self) -> Option<f64> {
        if self.late == 0 {
            return None;
        }
        Some(libm::log10(float(self.heartbeats) / float(self.late)))
    }

    /// The confidence interval for the true φ, provided that heartbeats are late independently of each other.
    /// See [`Limits`].
    pub fn limits(&self, confidence: f64) -> Limits {
        Limits::of(self.late, self.heartbeats, confidence)
    }
}

#[expect(clippy::cast_precision_loss, reason = "only used for statistics")]
const fn float(count: u64) -> f64 {
    count as f64
}

/// Why a calibration cannot be created or merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum CalibrationError {
    /// There are no thresholds, or too many.
    #[error("a calibration must have 1 to {} thresholds, not {levels}", Calibration::LEVELS_MAX)]
    Levels {
        /// The number of thresholds.
        levels: usize,
    },
    /// The two calibrations have different thresholds.
    #[error("cannot merge calibrations with different thresholds")]
    Others,
}
