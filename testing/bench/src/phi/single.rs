//! Measures one peer, whose detector stays in the CPU cache.

use core::{hint::black_box, time::Duration};

use quorate_machine::{Rng, Time};
use quorate_phi_detector::{
    Detector, Model, Threshold,
    memory::{Decay, Window},
    model::{Chen, Exponential, Normal, Tail, Timeout},
};

use super::{
    Made,
    peers::{Accrual, Approximate, Pekko},
};
use crate::contest::{Contest, Entrant};

pub(super) const FIRST: Duration = Duration::from_secs(1);
pub(super) const DEVIATION_MIN: Duration = Duration::from_millis(10);
const LONGEST: Duration = Duration::from_secs(16);
/// The number of intervals, which are repeated.
const INTERVALS: usize = 4_096;

pub(super) fn normal(samples: u16) -> Normal<Window> {
    let window = Window::new(samples, LONGEST).expect("some");
    Normal::new(window, DEVIATION_MIN, FIRST).expect("a second")
}

pub(super) fn decaying(samples: u16) -> Normal<Decay> {
    let memory = Decay::new(samples, LONGEST).expect("some");
    Normal::new(memory, DEVIATION_MIN, FIRST).expect("a second")
}

fn exponential(samples: u16) -> Exponential<Window> {
    Exponential::new(Window::new(samples, LONGEST).expect("some"), FIRST).expect("a second")
}

fn tail() -> Tail {
    Tail::new(Window::new(100, LONGEST).expect("some"), DEVIATION_MIN, FIRST).expect("a second")
}

fn chen() -> Chen {
    Chen::new(100, FIRST, DEVIATION_MIN).expect("a second").unnumbered()
}

/// One second, plus or minus up to 5 %.
fn intervals() -> Vec<u64> {
    let mut rng = Rng::new(1);
    (0..INTERVALS).map(|_| 950_000_000 + rng.below(100_000_000)).collect()
}

/// An entrant that does this for each interval and returns any result.
fn entrant<T>(
    name: &'static str,
    mut detector: T,
    mut each: impl FnMut(&mut T, u64) -> u64 + 'static,
) -> Entrant
where
    T: 'static,
{
    let intervals = intervals();
    let mut now = 0_u64;
    Entrant::new(name, move |times| {
        for _ in 0..times {
            for interval in &intervals {
                now += interval;
                black_box(each(black_box(&mut detector), now));
            }
        }
        times
    })
}

fn contest(what: &str, entrants: Vec<Entrant>) -> Contest {
    Contest { what: what.into(), things: INTERVALS as u64, entrants }
}

pub(super) fn contests() -> Vec<Made> {
    vec![Box::new(heartbeats), Box::new(deadlines), Box::new(phis)]
}

fn heartbeat_entrant<M: Model + 'static>(name: &'static str, model: M) -> Entrant {
    entrant(name, Detector::new(model), |detector, now| {
        detector.heartbeat(Time::from_nanos(now));
        0
    })
}

fn heartbeats() -> Contest {
    let pekko = Pekko::new(100, DEVIATION_MIN, Duration::ZERO, FIRST);
    contest(
        "heartbeat",
        vec![
            heartbeat_entrant("Normal", normal(100)),
            heartbeat_entrant("Normal, 1000", normal(1_000)),
            heartbeat_entrant("Normal, decaying", decaying(100)),
            heartbeat_entrant("Exponential", exponential(100)),
            heartbeat_entrant("Chen", chen()),
            heartbeat_entrant("Tail", tail()),
            heartbeat_entrant("Timeout", Timeout::new(FIRST).expect("a second")),
            entrant("phi-accrual-failure-detector", pekko, |other, now| {
                other.heartbeat(now);
                0
            }),
            entrant("phi-detector", Approximate::new(FIRST), |other, now| {
                other.heartbeat(now);
                0
            }),
            entrant("phi-accrual, 100", Accrual::new(100), |other, now| {
                other.heartbeat(now);
                0
            }),
            entrant("phi-accrual, 10", Accrual::new(10), |other, now| {
                other.heartbeat(now);
                0
            }),
        ],
    )
}

fn deadline_entrant<M: Model + 'static>(name: &'static str, model: M) -> Entrant {
    let threshold = Threshold::new(8.0).expect("above zero");
    entrant(name, Detector::new(model), move |detector, now| {
        detector.heartbeat(Time::from_nanos(now));
        detector.deadline(&threshold).map_or(0, Time::as_nanos)
    })
}

/// The other crates have no deadlines.
fn deadlines() -> Contest {
    contest(
        "heartbeat and deadline",
        vec![
            deadline_entrant("Normal", normal(100)),
            deadline_entrant("Normal, 1000", normal(1_000)),
            deadline_entrant("Normal, decaying", decaying(100)),
            deadline_entrant("Exponential", exponential(100)),
            deadline_entrant("Chen", chen()),
            deadline_entrant("Tail", tail()),
            deadline_entrant("Timeout", Timeout::new(FIRST).expect("a second")),
        ],
    )
}

fn phi_entrant<M: Model + 'static>(name: &'static str, model: M) -> Entrant {
    let mut detector = Detector::new(model);
    let last = learned(|now| _ = detector.heartbeat(Time::from_nanos(now)));
    entrant(name, detector, move |detector, now| {
        detector.phi(Time::from_nanos(last + silence(now))).to_bits()
    })
}

/// Silences from 0.95 to 1.2 seconds, which is up to 7 deviations.
const fn silence(now: u64) -> u64 {
    950_000_000 + now % 250_000_000
}

/// Feeds all intervals once, and returns the time of the last heartbeat.
fn learned(mut heartbeat: impl FnMut(u64)) -> u64 {
    let mut now = 0;
    for interval in intervals() {
        now += interval;
        heartbeat(now);
    }
    now
}

fn phis() -> Contest {
    let pekko = Pekko::new(100, DEVIATION_MIN, Duration::ZERO, FIRST);
    let last = learned(|now| pekko.heartbeat(now));
    let mut approximate = Approximate::new(FIRST);
    learned(|now| approximate.heartbeat(now));
    let accrual = |name, samples| {
        let mut other = Accrual::new(samples);
        learned(|now| other.heartbeat(now));
        entrant(name, other, move |other, now| other.phi(last + silence(now)).to_bits())
    };
    contest(
        "φ",
        vec![
            phi_entrant("Normal", normal(100)),
            phi_entrant("Normal, 1000", normal(1_000)),
            phi_entrant("Normal, decaying", decaying(100)),
            phi_entrant("Exponential", exponential(100)),
            phi_entrant("Chen", chen()),
            phi_entrant("Tail", tail()),
            phi_entrant("Timeout", Timeout::new(FIRST).expect("a second")),
            entrant("phi-accrual-failure-detector", pekko, move |other, now| {
                other.phi(last + silence(now)).to_bits()
            }),
            entrant("phi-detector", approximate, move |other, now| other.phi(last + silence(now)).to_bits()),
            accrual("phi-accrual, 100", 100),
            accrual("phi-accrual, 10", 10),
        ],
    )
}
