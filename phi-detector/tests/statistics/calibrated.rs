//! Calibration confirms models that fit the heartbeats, and rejects others.

use core::time::Duration;

use quorate_phi_detector::{
    Detector, Time,
    calibration::{Calibration, Lateness},
    memory::Window,
    model::{AnyModel, Exponential, Normal},
    trace::{Pace, Spread, Trace, TraceConfig},
};
use quorate_sim::depth;

use super::lateness::thresholds;

const SEEDS: u64 = 24;
const BEATS: usize = 20_000;
/// Enough intervals that the estimated parameters change φ by less than a hundredth, up to φ 3.
const SAMPLES: u16 = 4_096;

fn window() -> Window {
    Window::new(SAMPLES, Duration::from_secs(10)).unwrap()
}

fn normal() -> AnyModel {
    let least = Duration::from_micros(1);
    let first = Duration::from_millis(100);
    Normal::new(window(), least, first).unwrap().into()
}

fn exponential() -> AnyModel {
    Exponential::new(window(), Duration::from_millis(100)).unwrap().into()
}

/// Independent intervals with a minimum of 40 ms, a mean of 100 ms and a deviation of 10 ms.
fn normal_intervals() -> TraceConfig {
    let slack = Spread::Normal { deviation: Duration::from_millis(10) };
    TraceConfig { interval: Duration::from_millis(40), pace: Pace::Sleeps, slack, ..TraceConfig::default() }
}

/// Independent, exponentially distributed intervals with a mean of 100 ms.
fn exponential_intervals() -> TraceConfig {
    let slack = Spread::Exponential { mean: Duration::from_millis(100) };
    TraceConfig { interval: Duration::ZERO, pace: Pace::Sleeps, slack, ..TraceConfig::default() }
}

/// Calibrates a model with the heartbeats of one seed, once its memory is full.
fn calibrate(model: AnyModel, heartbeats: TraceConfig, seed: u64) -> Calibration {
    let mut calibration = Calibration::new(&thresholds(&[1.0, 2.0, 3.0])).unwrap();
    let mut detector = Detector::new(model, Time::ZERO);
    let trace = Trace::new(heartbeats, seed).unwrap();
    for (count, heartbeat) in trace.take(usize::from(SAMPLES) + BEATS).enumerate() {
        if count <= usize::from(SAMPLES) {
            detector.stamped(heartbeat.at, heartbeat.stamp);
        } else {
            calibration.stamped(&mut detector, heartbeat.at, heartbeat.stamp);
        }
    }
    calibration
}

fn holds(level: &Lateness, confidence: f64) -> bool {
    let limits = level.limits(confidence);
    limits.low <= level.claimed() && limits.high.is_none_or(|high| level.claimed() <= high)
}

/// With a correct model, a single seed fails with probability 1 / 10,000 per level, and all seeds together
/// with 1 / 1,000. So one in a hundred sets of seeds would fail.
fn assert_calibrated(model: AnyModel, heartbeats: &TraceConfig) {
    let mut all = Calibration::new(&thresholds(&[1.0, 2.0, 3.0])).unwrap();
    for seed in 0..depth::scaled(SEEDS) {
        let one = calibrate(model, heartbeats.clone(), seed);
        for level in one.levels() {
            assert!(holds(level, 1.0 - 1e-4), "{model:?}, seed {seed}: {level:?}");
        }
        all.merge(&one).unwrap();
    }

    for level in all.levels() {
        assert!(holds(level, 1.0 - 1e-3), "{model:?}, all seeds: {level:?}");
    }
}

#[test]
fn models_that_fit_are_calibrated() {
    assert_calibrated(normal(), &normal_intervals());
    assert_calibrated(exponential(), &exponential_intervals());
}

/// One seed is enough. If intervals are exponential, a normal model is wrong 17 times as often as it claims
/// at φ 3. If they are normal, an exponential model is never wrong.
#[test]
fn calibration_detects_models_that_do_not_fit() {
    let rash = calibrate(normal(), exponential_intervals(), 1);
    let slow = calibrate(exponential(), normal_intervals(), 1);
    let limits = rash.levels()[2].limits(1.0 - 1e-6);
    assert!(limits.high.is_some_and(|high| high <= 2.0), "{limits:?}");
    assert!(slow.levels().iter().all(|level| level.late() == 0), "{slow:?}");
}
