//! The default interval between heartbeats, which follows the model.

use alloc::vec;
use core::time::Duration;

use crate::{
    Model, Sample, Threshold,
    monitor::Config,
    nanos::{nanos, to_duration, to_float},
};

/// The default for every model that tolerates it.
const USUAL: Duration = Duration::from_secs(1);
/// The number of heartbeats that a trial adds to those that fill the model's ring buffer.
const TRIAL_HEARTBEATS: usize = 128;
/// With this many heartbeats per fixed timeout, the loss of one raises no suspicion.
const HEARTBEATS_PER_TIMEOUT: u32 = 3;

/// Returns [`USUAL`] if it fits the model, and otherwise the interval that the model expects.
///
/// The lowest level decides, unless it is so low that healthy peers reach it with both intervals.
pub(super) fn fitting<M: Model>(model: &M, levels: &[Threshold]) -> Duration {
    // More levels make the configuration invalid, and each trial takes time.
    for level in levels.iter().take(Config::<M>::LEVELS_MAX) {
        if fits(USUAL, model, level) {
            return USUAL;
        }

        let expected = expected_interval(model, level);
        let is_valid = !expected.is_zero() && expected <= Config::<M>::SPAN_MAX;
        if is_valid && fits(expected, model, level) {
            return expected;
        }
    }
    USUAL
}

/// The interval that the model expects of a new peer.
fn expected_interval<M: Model>(model: &M, level: &Threshold) -> Duration {
    let mut ring = vec![0; model.slots()];
    let stats = model.start(&mut ring);
    if model.is_fixed_timeout() {
        Duration::from_nanos(model.timeout(&stats, level)) / HEARTBEATS_PER_TIMEOUT
    } else {
        to_duration(model.expected(&stats))
    }
}

/// Whether a punctual peer with this interval stays below the level, and its crash would be detected in time.
fn fits<M: Model>(interval: Duration, model: &M, level: &Threshold) -> bool {
    let sample = Sample { interval: nanos(interval), missed: 0 };
    let mut ring = vec![0; model.slots()];
    let mut stats = model.start(&mut ring);
    let expected_at_first = model.expected(&stats);

    for _ in 0..model.slots().saturating_add(TRIAL_HEARTBEATS) {
        if model.timeout(&stats, level) <= sample.interval {
            return false;
        }
        model.observe(&mut stats, &mut ring, sample);
    }

    // If a peer is ahead of the schedule that a model tracks, each heartbeat makes the model wait longer.
    model.expected(&stats) <= expected_at_first + to_float(sample.interval)
}
