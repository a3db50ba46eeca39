//! Calibration confirms models that fit the heartbeats, and rejects others.

use core::time::Duration;

use quorate_phi_detector::{
    Detector,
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

fn window() -> Result<Window, String> {
    Window::new(SAMPLES, Duration::from_secs(10)).map_err(|error| error.to_string())
}

fn normal() -> Result<AnyModel, String> {
    let (least, first) = (Duration::from_micros(1), Duration::from_millis(100));
    Ok(Normal::new(window()?, least, first).map_err(|error| error.to_string())?.into())
}

fn exponential() -> Result<AnyModel, String> {
    Ok(Exponential::new(window()?, Duration::from_millis(100)).map_err(|error| error.to_string())?.into())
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
fn calibrate(model: AnyModel, heartbeats: TraceConfig, seed: u64) -> Result<Calibration, String> {
    let new = Calibration::new(&thresholds(&[1.0, 2.0, 3.0]));
    let mut calibration = new.map_err(|error| error.to_string())?;
    let mut detector = Detector::new(model);
    let trace = Trace::new(heartbeats, seed).map_err(|error| error.to_string())?;
    for (count, heartbeat) in trace.take(usize::from(SAMPLES) + BEATS).enumerate() {
        if count <= usize::from(SAMPLES) {
            detector.stamped(heartbeat.at, heartbeat.stamp);
        } else {
            calibration.stamped(&mut detector, heartbeat.at, heartbeat.stamp);
        }
    }
    Ok(calibration)
}

fn holds(level: &Lateness, confidence: f64) -> bool {
    let limits = level.limits(confidence);
    limits.low <= level.claimed() && limits.high.is_none_or(|high| level.claimed() <= high)
}

/// With a correct model, a single seed fails with probability 1 / 10,000 per level, and all seeds together
/// with 1 / 1,000. So one in a hundred sets of seeds would fail.
fn is_calibrated(name: &str, model: AnyModel, heartbeats: &TraceConfig) -> Result<String, String> {
    let mut all: Option<Calibration> = None;
    for seed in 0..depth::scaled(SEEDS) {
        let one = calibrate(model, heartbeats.clone(), seed)?;
        if let Some(off) = one.levels().iter().find(|level| !holds(level, 1.0 - 1e-4)) {
            return Err(format!("{name}, seed {seed}: {off:?}"));
        }
        match &mut all {
            None => all = Some(one),
            Some(all) => all.merge(&one).map_err(|error| error.to_string())?,
        }
    }
    let all = all.ok_or("no seeds")?;
    if let Some(off) = all.levels().iter().find(|level| !holds(level, 1.0 - 1e-3)) {
        return Err(format!("{name}, all seeds: {off:?}, {:?}", off.limits(1.0 - 1e-3)));
    }
    let measured: Vec<String> =
        all.levels().iter().filter_map(Lateness::measured).map(|phi| format!("{phi:.3}")).collect();
    Ok(format!("{name}: φ of 1, 2, 3 is {} over {SEEDS} seeds", measured.join(", ")))
}

pub(crate) fn models_that_fit_are_calibrated() -> Result<String, String> {
    let normal = is_calibrated("normal", normal()?, &normal_intervals())?;
    let exponential = is_calibrated("exponential", exponential()?, &exponential_intervals())?;
    Ok(format!("{normal}; {exponential}"))
}

/// One seed is enough. If intervals are exponential, a normal model is wrong 17 times as often as it claims
/// at φ 3. If they are normal, an exponential model is never wrong.
pub(crate) fn models_that_do_not_fit_are_found_out() -> Result<String, String> {
    let rash = calibrate(normal()?, exponential_intervals(), 1)?;
    let slow = calibrate(exponential()?, normal_intervals(), 1)?;
    let [.., three] = rash.levels() else { return Err("no levels".into()) };
    let limits = three.limits(1.0 - 1e-6);
    if limits.high.is_none_or(|high| high > 2.0) || slow.levels().iter().any(|level| level.late() > 0) {
        return Err(format!("{rash:?}, {limits:?}, {slow:?}"));
    }
    Ok(format!(
        "a normal model's 3 is {:.2} where intervals are exponential",
        three.measured().unwrap_or(0.0)
    ))
}
