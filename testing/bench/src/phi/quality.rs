//! Measures the false positive rate of detectors, and their detection time at equal false positive rates.
//!
//! All detectors receive the same heartbeats, and φ is read just before each. This shows how often each
//! threshold would have given a false positive. The detection time is a mean over all times at which the
//! sender could have crashed between two heartbeats.

use core::time::Duration;

use quorate_phi_detector::{
    Threshold,
    calibration::Limits,
    trace::{Arrival, Trace, TraceConfig},
};

use super::candidates::{AnyDetector, Candidate};

/// A trace and its expected interval.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// Its name.
    pub name: &'static str,
    /// The interval of the sender.
    pub interval: Duration,
    config: fn() -> TraceConfig,
}

/// All traces.
pub const TRACES: [Setting; 4] = [
    Setting { name: "LAN", interval: Duration::from_millis(100), config: TraceConfig::lan },
    Setting { name: "WAN", interval: Duration::from_millis(100), config: TraceConfig::wan },
    Setting { name: "cloud", interval: Duration::from_secs(1), config: TraceConfig::cloud },
    Setting { name: "regime shifts", interval: Duration::from_millis(100), config: TraceConfig::shifting },
];

/// The values of φ whose accuracy is measured.
pub const LEVELS: [f64; 6] = [1.0, 2.0, 3.0, 4.0, 5.0, 8.0];
/// The false positives per second at which detection times are compared.
pub const RATES: [f64; 4] = [1e-2, 1e-3, 1e-4, 1e-5];
/// The number of heartbeats before the measurement.
const WARM_UP: usize = 1_000;
/// The number of thresholds to try, from 0.1 to 10,000.
const THRESHOLDS: u32 = 280;

fn thresholds() -> Vec<Threshold> {
    let phi = |step| 0.1 * 1e5_f64.powf(f64::from(step) / f64::from(THRESHOLDS - 1));
    (0..THRESHOLDS).filter_map(|step| Threshold::new(phi(step)).ok()).collect()
}

/// The results of one detector for all seeds of a trace.
#[derive(Clone, Debug, Default)]
pub struct Evaluation {
    seeds: Vec<SeedCounts>,
}

/// The results for one seed.
#[derive(Clone, Debug, Default)]
struct SeedCounts {
    /// The number of heartbeats before which φ was read.
    trials: u64,
    /// For each of the [`LEVELS`], the number of heartbeats that arrived after φ had reached it.
    late: [u64; LEVELS.len()],
    /// The number of heartbeats that came after each of the thresholds, but not after the next one.
    reached: Vec<u64>,
    /// The total time between the heartbeats of all trials.
    seconds: f64,
    /// For each threshold, the detection time integrated over the time in which the crash can happen, in
    /// seconds squared.
    detection_integrals: Vec<f64>,
    /// The total time between the heartbeats for which detection times were computed.
    sampled_seconds: f64,
}

/// Feeds a detector with this number of heartbeats for each seed of a trace.
pub fn evaluate(candidate: &Candidate, setting: &Setting, seeds: u64, heartbeats: usize) -> Evaluation {
    let thresholds = thresholds();
    let run_seed = |seed| {
        let trace = Trace::new((setting.config)(), seed).expect("the presets are valid");
        count(candidate, (candidate.new)(setting).as_mut(), trace.take(WARM_UP + heartbeats), &thresholds)
    };
    Evaluation { seeds: (0..seeds).map(run_seed).collect() }
}

/// Feeds a detector with one trace.
fn count(
    candidate: &Candidate,
    detector: &mut dyn AnyDetector,
    trace: impl Iterator<Item = Arrival>,
    thresholds: &[Threshold],
) -> SeedCounts {
    let mut counts = SeedCounts {
        reached: vec![0; thresholds.len() + 1],
        detection_integrals: vec![0.0; thresholds.len()],
        ..SeedCounts::default()
    };
    let mut last: Option<Arrival> = None;
    // For each threshold, the silence that reaches it. This is computed only after a sample of the heartbeats.
    let mut timeouts: Vec<u64> = Vec::new();

    for (index, arrival) in trace.enumerate() {
        let now = arrival.at.as_nanos();

        // No detector receives an overtaken heartbeat, because only ours could recognize it.
        if last.is_some_and(|last| last.stamp >= arrival.stamp) {
            continue;
        }

        if index >= WARM_UP
            && let Some(previous) = last
        {
            let phi = detector.phi(now.saturating_sub(1).max(previous.at.as_nanos()));
            counts.add_trial(phi, arrival.sent.since(previous.sent), thresholds);
            if !timeouts.is_empty() {
                counts.add_detection_times(&previous, &arrival, &timeouts);
            }
        }

        detector.receive(now, arrival.stamp);

        timeouts.clear();
        let is_sampled = (index as u64).is_multiple_of(candidate.sample_every);
        if is_sampled && last.is_some() {
            timeouts.extend(thresholds.iter().map(|threshold| detector.timeout(now, threshold)));
        }
        last = Some(arrival);
    }
    counts
}

impl SeedCounts {
    /// Counts a heartbeat that arrives at this φ, and was sent `interval` after the previous one.
    fn add_trial(&mut self, phi: f64, interval: Duration, thresholds: &[Threshold]) {
        self.trials += 1;
        self.seconds += interval.as_secs_f64();
        self.reached[thresholds.partition_point(|threshold| threshold.phi() <= phi)] += 1;

        for (late, level) in self.late.iter_mut().zip(LEVELS) {
            if phi >= level {
                *late += 1;
            }
        }
    }

    /// Adds the detection times for a crash between sending these two heartbeats.
    fn add_detection_times(&mut self, previous: &Arrival, next: &Arrival, timeouts: &[u64]) {
        self.sampled_seconds += next.sent.since(previous.sent).as_secs_f64();

        for (integral, timeout) in self.detection_integrals.iter_mut().zip(timeouts) {
            let suspected = previous.at.as_nanos().saturating_add(*timeout);
            *integral += detection_integral(suspected, previous.sent.as_nanos(), next.sent.as_nanos());
        }
    }
}

/// The time from a crash to the suspicion, integrated over all times at which the crash can happen.
fn detection_integral(suspected: u64, from: u64, to: u64) -> f64 {
    let seconds = |nanos: u64| Duration::from_nanos(nanos).as_secs_f64();
    let longest = seconds(suspected.saturating_sub(from));
    let shortest = seconds(suspected.saturating_sub(to));
    (longest * longest - shortest * shortest) / 2.0
}

impl Evaluation {
    fn trials(&self) -> u64 {
        self.seeds.iter().map(|seed| seed.trials).sum()
    }

    /// The shortest mean detection time of all thresholds with at most this false positive rate, in seconds.
    pub fn detection_time(&self, rate: f64) -> Option<f64> {
        let seconds: f64 = self.seeds.iter().map(|seed| seed.seconds).sum();
        let sampled_seconds: f64 = self.seeds.iter().map(|seed| seed.sampled_seconds).sum();

        let mut false_positives: u64 = self.trials();
        let mut best: Option<f64> = None;
        for index in 0..THRESHOLDS as usize {
            // Heartbeats that only reached the previous threshold are not false positives of this one.
            let below: u64 = self.seeds.iter().map(|seed| seed.reached[index]).sum();
            false_positives = false_positives.saturating_sub(below);

            let integral: f64 =
                self.seeds.iter().filter_map(|seed| seed.detection_integrals.get(index)).sum();
            if float(false_positives) <= rate * seconds {
                let time = integral / sampled_seconds;
                best = Some(best.map_or(time, |best| best.min(time)));
            }
        }
        best
    }
}

/// The accuracy of a value of φ, with limits for 95 % confidence.
#[derive(Clone, Copy, Debug)]
pub struct Calibrated {
    /// `None` if no heartbeat was late.
    pub measured: Option<f64>,
    /// The wider of two intervals, because heartbeats of one trace depend on each other: Clopper and
    /// Pearson's over all heartbeats, and Student's over the shares of the seeds.
    pub limits: Limits,
}

/// The accuracy of each value of [`LEVELS`].
pub fn calibrated(evaluation: &Evaluation) -> Vec<Calibrated> {
    (0..LEVELS.len()).map(|level| of_level(evaluation, level)).collect()
}

fn of_level(evaluation: &Evaluation, level: usize) -> Calibrated {
    let late: Vec<u64> = evaluation.seeds.iter().filter_map(|seed| seed.late.get(level)).copied().collect();
    let total_late: u64 = late.iter().sum();
    let trials = evaluation.trials();
    let mut limits = Limits::of(total_late, trials, 0.95);
    if total_late == 0 {
        return Calibrated { measured: None, limits };
    }

    let shares: Vec<f64> = evaluation
        .seeds
        .iter()
        .zip(&late)
        .map(|(seed, late)| float(*late) / float(seed.trials.max(1)))
        .collect();
    let seeds = float(shares.len() as u64);
    let mean = shares.iter().sum::<f64>() / seeds;
    let variance = shares.iter().map(|share| (share - mean).powi(2)).sum::<f64>() / (seeds - 1.0).max(1.0);
    let margin = T_QUANTILE * (variance / seeds).sqrt();

    limits.low = limits.low.min(-(mean + margin).min(1.0).log10());
    if mean > margin {
        limits.high = limits.high.map(|high| high.max(-(mean - margin).log10()));
    }
    Calibrated { measured: Some((float(trials) / float(total_late)).log10()), limits }
}

/// The quantile of Student's t-distribution for 19 degrees of freedom, which fits 20 seeds. With more seeds it
/// is too wide.
const T_QUANTILE: f64 = 2.093;

#[expect(clippy::cast_precision_loss, reason = "a figure for a table")]
const fn float(count: u64) -> f64 {
    count as f64
}
