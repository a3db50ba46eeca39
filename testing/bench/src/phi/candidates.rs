//! The detectors whose accuracy is measured.

use core::{f64::consts::LN_10, fmt::Debug, time::Duration};

use quorate_machine::Time;
use quorate_phi_detector::{
    Detector, Model, Stamp, Threshold,
    memory::{Decay, Memory as _, Window},
    model::{Chen, Exponential, Normal, Tail},
};

use super::{
    peers::{PekkoPort, PhiAccrual, PingDetector},
    quality::Setting,
};

/// A detector of one peer.
pub trait AnyDetector: Debug {
    /// Receives a heartbeat. Some detectors use its sequence number.
    fn receive(&mut self, now: u64, stamp: Stamp);

    /// φ, or the detector's own measure of suspicion.
    fn phi(&mut self, now: u64) -> f64;

    /// The silence after which it reaches a threshold, if the last heartbeat came at `last`. The default is a
    /// binary search.
    fn timeout(&mut self, last: u64, threshold: &Threshold) -> u64 {
        let mut below = 0;
        let mut reaches = SILENCE_MAX;
        while reaches - below > RESOLUTION {
            let middle = u64::midpoint(below, reaches);
            if self.phi(last + middle) >= threshold.phi() {
                reaches = middle;
            } else {
                below = middle;
            }
        }
        reaches
    }
}

/// The binary search covers one day, with a resolution of a microsecond.
const SILENCE_MAX: u64 = 24 * 3_600_000_000_000;
const RESOLUTION: u64 = 1_000;

/// A kind of detector in the comparison.
#[derive(Clone, Copy, Debug)]
pub struct Candidate {
    /// The name in tables.
    pub name: &'static str,
    /// Whether its measure claims to be φ.
    pub is_phi: bool,
    /// The interval, in heartbeats, at which its detection times are computed.
    pub sample_every: u64,
    /// Creates a detector for a trace.
    pub new: fn(&Setting) -> Box<dyn AnyDetector>,
}

/// A detector that computes its detection times directly.
const fn own(name: &'static str, new: fn(&Setting) -> Box<dyn AnyDetector>) -> Candidate {
    Candidate { name, is_phi: true, sample_every: 199, new }
}

/// A detector whose detection times need a search.
const fn with_search(name: &'static str, new: fn(&Setting) -> Box<dyn AnyDetector>) -> Candidate {
    Candidate { name, is_phi: true, sample_every: 19_997, new }
}

/// All detectors, ours first.
pub fn candidates() -> Vec<Candidate> {
    vec![
        Candidate { is_phi: false, ..own("fixed timeout", |setting| Box::new(FixedTimeout::new(setting))) },
        own("Normal", |setting| Box::new(Stamped(Detector::new(normal(setting), Time::ZERO)))),
        own("Normal, a pause of one interval", |setting| {
            let model = normal(setting).with_pause(setting.interval).expect("the pause is valid");
            Box::new(Stamped(Detector::new(model, Time::ZERO)))
        }),
        own("Normal, decaying", |setting| Box::new(Stamped(Detector::new(decaying(setting), Time::ZERO)))),
        own("Tail, with sequence numbers", |setting| {
            Box::new(Stamped(Detector::new(tail(setting), Time::ZERO)))
        }),
        own("Tail", |setting| Box::new(Unnumbered(Detector::new(tail(setting), Time::ZERO)))),
        Candidate {
            is_phi: false,
            ..own("Chen", |setting| Box::new(Stamped(Detector::new(chen(setting), Time::ZERO))))
        },
        Candidate {
            is_phi: false,
            ..own("Chen, two windows", |setting| {
                Box::new(Stamped(Detector::new(chen(setting).two_windows(), Time::ZERO)))
            })
        },
        own("Exponential", |setting| Box::new(Stamped(Detector::new(exponential(setting), Time::ZERO)))),
        with_search("Akka's formula", |setting| {
            Box::new(Logistic(Detector::new(normal(setting), Time::ZERO)))
        }),
        with_search("chitchat's formula", |setting| {
            Box::new(MeanRatio(Detector::new(exponential(setting).with_weight(5), Time::ZERO)))
        }),
        with_search("phi-accrual-failure-detector", |setting| {
            let deviation_min = Duration::from_millis(1);
            Box::new(PekkoPort::new(SAMPLES.into(), deviation_min, Duration::ZERO, setting.interval))
        }),
        with_search("phi-accrual-failure-detector, its defaults", |_| {
            let ms = Duration::from_millis;
            Box::new(PekkoPort::new(100, ms(100), ms(3_000), ms(1_000)))
        }),
        with_search("phi-detector", |setting| Box::new(PingDetector::new(setting.interval))),
        with_search("phi-accrual", |_| Box::new(PhiAccrual::new(10))),
    ]
}

const SAMPLES: u16 = 1_000;
const INTERVAL_MAX: Duration = Duration::from_secs(16);
const DEVIATION_MIN: Duration = Duration::from_micros(10);

fn window() -> Window {
    Window::new(SAMPLES, INTERVAL_MAX).expect("the number of samples is positive")
}

fn normal(setting: &Setting) -> Normal<Window> {
    Normal::new(window(), DEVIATION_MIN, setting.interval).expect("the durations are valid")
}

fn decaying(setting: &Setting) -> Normal<Decay> {
    let memory = Decay::new(SAMPLES, INTERVAL_MAX).expect("the number of samples is positive");
    Normal::new(memory, DEVIATION_MIN, setting.interval).expect("the durations are valid")
}

fn exponential(setting: &Setting) -> Exponential<Window> {
    Exponential::new(window(), setting.interval).expect("the durations are valid")
}

fn tail(setting: &Setting) -> Tail {
    Tail::new(window(), DEVIATION_MIN, setting.interval).expect("the durations are valid")
}

/// A φ of 1 is a hundredth of the interval.
fn chen(setting: &Setting) -> Chen {
    Chen::new(SAMPLES, setting.interval, setting.interval / 100).expect("the durations are valid")
}

/// One of our detectors, with the sequence numbers of the heartbeats.
#[derive(Debug)]
struct Stamped<M: Model>(Detector<M>);

impl<M: Model> AnyDetector for Stamped<M> {
    fn receive(&mut self, now: u64, stamp: Stamp) {
        self.0.stamped(Time::from_nanos(now), stamp);
    }

    fn phi(&mut self, now: u64) -> f64 {
        self.0.phi(Time::from_nanos(now))
    }

    fn timeout(&mut self, _: u64, threshold: &Threshold) -> u64 {
        self.0.model().timeout(self.0.stats(), threshold)
    }
}

/// One of our detectors, without the sequence numbers.
#[derive(Debug)]
struct Unnumbered<M: Model>(Detector<M>);

impl<M: Model> AnyDetector for Unnumbered<M> {
    fn receive(&mut self, now: u64, _: Stamp) {
        self.0.heartbeat(Time::from_nanos(now));
    }

    fn phi(&mut self, now: u64) -> f64 {
        self.0.phi(Time::from_nanos(now))
    }

    fn timeout(&mut self, _: u64, threshold: &Threshold) -> u64 {
        self.0.model().timeout(self.0.stats(), threshold)
    }
}

/// A timeout, counted in intervals.
#[derive(Debug)]
struct FixedTimeout {
    interval: f64,
    last: u64,
}

impl FixedTimeout {
    fn new(setting: &Setting) -> Self {
        Self { interval: setting.interval.as_secs_f64() * 1e9, last: 0 }
    }
}

#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a day has 47 bits"
)]
impl AnyDetector for FixedTimeout {
    fn receive(&mut self, now: u64, _: Stamp) {
        self.last = now;
    }

    fn phi(&mut self, now: u64) -> f64 {
        now.saturating_sub(self.last) as f64 / self.interval
    }

    fn timeout(&mut self, _: u64, threshold: &Threshold) -> u64 {
        (threshold.phi() * self.interval) as u64
    }
}

/// The logistic approximation of Akka and its successors, with the same mean and deviation as [`Normal`].
#[derive(Debug)]
struct Logistic(Detector<Normal<Window>>);

impl AnyDetector for Logistic {
    fn receive(&mut self, now: u64, stamp: Stamp) {
        self.0.stamped(Time::from_nanos(now), stamp);
    }

    fn phi(&mut self, now: u64) -> f64 {
        let memory = self.0.model().memory();
        let stats = self.0.stats();
        let silence =
            self.0.last_heartbeat().map_or(Duration::ZERO, |last| Time::from_nanos(now).since(last));
        let deviation = memory.deviation(stats).max(DEVIATION_MIN.as_secs_f64() * 1e9);

        let z_score = (silence.as_secs_f64() * 1e9 - memory.mean(stats)) / deviation;
        let odds = (-z_score * (1.5976 + 0.070_566 * z_score * z_score)).exp();
        if z_score > 0.0 { -(odds / (1.0 + odds)).log10() } else { -(1.0 - 1.0 / (1.0 + odds)).log10() }
    }
}

/// The silence divided by the mean interval, without the factor that makes it a decimal logarithm. This is
/// chitchat's φ.
#[derive(Debug)]
struct MeanRatio(Detector<Exponential<Window>>);

impl AnyDetector for MeanRatio {
    fn receive(&mut self, now: u64, stamp: Stamp) {
        self.0.stamped(Time::from_nanos(now), stamp);
    }

    fn phi(&mut self, now: u64) -> f64 {
        self.0.phi(Time::from_nanos(now)) * LN_10
    }
}

impl AnyDetector for PekkoPort {
    fn receive(&mut self, now: u64, _: Stamp) {
        self.heartbeat(now);
    }

    fn phi(&mut self, now: u64) -> f64 {
        Self::phi(self, now)
    }
}

impl AnyDetector for PingDetector {
    fn receive(&mut self, now: u64, _: Stamp) {
        self.heartbeat(now);
    }

    fn phi(&mut self, now: u64) -> f64 {
        Self::phi(self, now)
    }
}

impl AnyDetector for PhiAccrual {
    fn receive(&mut self, now: u64, _: Stamp) {
        self.heartbeat(now);
    }

    fn phi(&mut self, now: u64) -> f64 {
        Self::phi(self, now)
    }
}
