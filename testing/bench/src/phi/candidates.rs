//! The detectors whose accuracy is measured.

use core::{f64::consts::LN_10, fmt::Debug, time::Duration};

use quorate_machine::Time;
use quorate_phi_detector::{
    Detector, Model, Stamp, Threshold,
    memory::{Decay, Memory as _, Window},
    model::{Chen, Exponential, Normal, Tail},
};

use super::{
    peers::{Accrual, Approximate, Pekko},
    quality::Setting,
};

/// A detector of one peer.
pub trait AnyDetector: Debug {
    /// Receives a heartbeat. Some detectors use its number.
    fn receive(&mut self, now: u64, stamp: Stamp);

    /// φ, or the detector's own measure of suspicion.
    fn phi(&mut self, now: u64) -> f64;

    /// The silence after which it reaches a threshold, if the last heartbeat came at `last`. The default is a
    /// binary search.
    fn horizon(&mut self, last: u64, threshold: &Threshold) -> u64 {
        let (mut below, mut reaches) = (0, SILENCE_MAX);
        while reaches - below > RESOLUTION {
            let middle = u64::midpoint(below, reaches);
            if self.phi(last + middle) >= threshold.phi() { reaches = middle } else { below = middle }
        }
        reaches
    }
}

/// One day plus a microsecond.
const SILENCE_MAX: u64 = 24 * 3_600_000_000_000;
const RESOLUTION: u64 = 1_000;

/// Creates a detector.
#[derive(Clone, Copy, Debug)]
pub struct Candidate {
    /// The name in tables.
    pub name: &'static str,
    /// Whether its measure claims to be φ.
    pub is_phi: bool,
    /// The interval, in heartbeats, at which its detection times are computed.
    pub sample_every: u64,
    /// Creates it.
    pub new: fn(&Setting) -> Box<dyn AnyDetector>,
}

const fn own(name: &'static str, new: fn(&Setting) -> Box<dyn AnyDetector>) -> Candidate {
    Candidate { name, is_phi: true, sample_every: 199, new }
}

/// A detector whose detection times need a search.
const fn searched(name: &'static str, new: fn(&Setting) -> Box<dyn AnyDetector>) -> Candidate {
    Candidate { name, is_phi: true, sample_every: 19_997, new }
}

/// All detectors, ours first.
pub fn candidates() -> Vec<Candidate> {
    vec![
        Candidate { is_phi: false, ..own("fixed timeout", |setting| Box::new(Fixed::new(setting))) },
        own("Normal", |setting| Box::new(Stamped(Detector::new(normal(setting))))),
        own("Normal, a pause of one interval", |setting| {
            Box::new(Stamped(Detector::new(normal(setting).with_pause(setting.interval).expect("a second"))))
        }),
        own("Normal, decaying", |setting| {
            let memory = Decay::new(SAMPLES, LONGEST).expect("some");
            Box::new(Stamped(Detector::new(
                Normal::new(memory, DEVIATION_MIN, setting.interval).expect("a second"),
            )))
        }),
        own("Tail", |setting| Box::new(Stamped(Detector::new(tail(setting))))),
        own("Tail, not numbered", |setting| Box::new(Unnumbered(Detector::new(tail(setting))))),
        Candidate { is_phi: false, ..own("Chen", |setting| Box::new(Stamped(Detector::new(chen(setting))))) },
        Candidate {
            is_phi: false,
            ..own("Chen, two windows", |setting| {
                Box::new(Stamped(Detector::new(chen(setting).two_windows())))
            })
        },
        own("Exponential", |setting| Box::new(Stamped(Detector::new(exponential(setting))))),
        searched("Akka's formula", |setting| Box::new(Logistic(Detector::new(normal(setting))))),
        searched("chitchat's formula", |setting| {
            Box::new(Means(Detector::new(exponential(setting).with_weight(5))))
        }),
        searched("phi-accrual-failure-detector", |setting| {
            let least = Duration::from_millis(1);
            Box::new(Pekko::new(SAMPLES.into(), least, Duration::ZERO, setting.interval))
        }),
        searched("phi-detector", |setting| Box::new(Approximate::new(setting.interval))),
        searched("phi-accrual", |_| Box::new(Accrual::new(10))),
    ]
}

const SAMPLES: u16 = 1_000;
const LONGEST: Duration = Duration::from_secs(16);
const DEVIATION_MIN: Duration = Duration::from_micros(10);

fn window() -> Window {
    Window::new(SAMPLES, LONGEST).expect("some")
}

fn normal(setting: &Setting) -> Normal<Window> {
    Normal::new(window(), DEVIATION_MIN, setting.interval).expect("a second")
}

fn exponential(setting: &Setting) -> Exponential<Window> {
    Exponential::new(window(), setting.interval).expect("a second")
}

fn tail(setting: &Setting) -> Tail {
    Tail::new(window(), DEVIATION_MIN, setting.interval).expect("a second")
}

/// A φ of 1 is a hundredth of the interval.
fn chen(setting: &Setting) -> Chen {
    Chen::new(SAMPLES, setting.interval, setting.interval / 100).expect("a second")
}

/// One of our detectors.
#[derive(Debug)]
struct Stamped<M: Model>(Detector<M>);

impl<M: Model> AnyDetector for Stamped<M> {
    fn receive(&mut self, now: u64, stamp: Stamp) {
        self.0.stamped(Time::from_nanos(now), stamp);
    }

    fn phi(&mut self, now: u64) -> f64 {
        self.0.phi(Time::from_nanos(now))
    }

    fn horizon(&mut self, _: u64, threshold: &Threshold) -> u64 {
        self.0.model().horizon(self.0.stats(), threshold)
    }
}

/// One of our detectors, without heartbeat numbers.
#[derive(Debug)]
struct Unnumbered<M: Model>(Detector<M>);

impl<M: Model> AnyDetector for Unnumbered<M> {
    fn receive(&mut self, now: u64, _: Stamp) {
        self.0.heartbeat(Time::from_nanos(now));
    }

    fn phi(&mut self, now: u64) -> f64 {
        self.0.phi(Time::from_nanos(now))
    }

    fn horizon(&mut self, _: u64, threshold: &Threshold) -> u64 {
        self.0.model().horizon(self.0.stats(), threshold)
    }
}

/// A timeout, counted in intervals.
#[derive(Debug)]
struct Fixed {
    interval: f64,
    last: u64,
}

impl Fixed {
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
impl AnyDetector for Fixed {
    fn receive(&mut self, now: u64, _: Stamp) {
        self.last = now;
    }

    fn phi(&mut self, now: u64) -> f64 {
        now.saturating_sub(self.last) as f64 / self.interval
    }

    fn horizon(&mut self, _: u64, threshold: &Threshold) -> u64 {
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
        let (memory, stats) = (self.0.model().memory(), self.0.stats());
        let silence = self.0.last().map_or(Duration::ZERO, |last| Time::from_nanos(now).since(last));
        let deviation = memory.deviation(stats).max(DEVIATION_MIN.as_secs_f64() * 1e9);
        let late = (silence.as_secs_f64() * 1e9 - memory.mean(stats)) / deviation;
        let odds = (-late * (1.5976 + 0.070_566 * late * late)).exp();
        if late > 0.0 { -(odds / (1.0 + odds)).log10() } else { -(1.0 - 1.0 / (1.0 + odds)).log10() }
    }
}

/// The silence divided by the mean interval, without the factor that makes it a decimal logarithm. This is
/// chitchat's φ.
#[derive(Debug)]
struct Means(Detector<Exponential<Window>>);

impl AnyDetector for Means {
    fn receive(&mut self, now: u64, stamp: Stamp) {
        self.0.stamped(Time::from_nanos(now), stamp);
    }

    fn phi(&mut self, now: u64) -> f64 {
        self.0.phi(Time::from_nanos(now)) * LN_10
    }
}

impl AnyDetector for Pekko {
    fn receive(&mut self, now: u64, _: Stamp) {
        self.heartbeat(now);
    }

    fn phi(&mut self, now: u64) -> f64 {
        Self::phi(self, now)
    }
}

impl AnyDetector for Approximate {
    fn receive(&mut self, now: u64, _: Stamp) {
        self.heartbeat(now);
    }

    fn phi(&mut self, now: u64) -> f64 {
        Self::phi(self, now)
    }
}

impl AnyDetector for Accrual {
    fn receive(&mut self, now: u64, _: Stamp) {
        self.heartbeat(now);
    }

    fn phi(&mut self, now: u64) -> f64 {
        Self::phi(self, now)
    }
}
