//! Measures one peer, whose detector stays in the CPU cache.

use core::{hint::black_box, ops::Range, time::Duration};

use quorate_machine::{Rng, Time};
use quorate_phi_detector::{
    Detector, Model, Threshold,
    memory::{Decay, Window},
    model::{Chen, Exponential, Normal, Tail, Timeout},
};

use super::{
    Made,
    check::{Detects, check},
    peers::{Accrual, Approximate, Pekko},
};
use crate::{
    contest::{Contest, Entrant, Work},
    cpu::timed,
};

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

/// What an entrant does with a detector.
#[derive(Clone, Copy)]
enum Operation {
    Heartbeat,
    Phi,
    /// Asks before the next heartbeat is due, as for a healthy peer.
    IsAvailable,
    /// Asks when the next heartbeat is late.
    IsAvailableLate,
}

pub(super) fn contests() -> Vec<Made> {
    vec![
        Box::new(|| all("heartbeat", Operation::Heartbeat)),
        Box::new(deadlines),
        Box::new(|| all("φ", Operation::Phi)),
        Box::new(|| all("is_available", Operation::IsAvailable)),
        Box::new(|| all("is_available, late", Operation::IsAvailableLate)),
    ]
}

fn contest(what: &str, entrants: Vec<Entrant>) -> Contest {
    Contest { what: what.into(), things: INTERVALS as u64, entrants }
}

fn all(what: &str, operation: Operation) -> Contest {
    let pekko = Pekko::new(100, DEVIATION_MIN, Duration::ZERO, FIRST);
    let entrants = vec![
        entrant("Normal", Detector::new(normal(100)), operation),
        entrant("Normal, 1000", Detector::new(normal(1_000)), operation),
        entrant("Normal, decaying", Detector::new(decaying(100)), operation),
        entrant("Exponential", Detector::new(exponential(100)), operation),
        entrant("Chen", Detector::new(chen()), operation),
        entrant("Tail", Detector::new(tail()), operation),
        entrant("Timeout", Detector::new(Timeout::new(FIRST).expect("a second")), operation),
        entrant("phi-accrual-failure-detector", pekko, operation),
        entrant("phi-detector", Approximate::new(FIRST), operation),
        entrant("phi-accrual, 100", Accrual::new(100), operation),
        entrant("phi-accrual, 10", Accrual::new(10), operation),
    ];
    contest(what, entrants)
}

fn entrant<T: Detects>(name: &'static str, detector: T, operation: Operation) -> Entrant {
    match operation {
        Operation::Heartbeat => receiver(name, detector, T::heartbeat),
        // These silences are up to 7 deviations above the mean.
        Operation::Phi => asker(name, detector, 950_000_000..1_200_000_000, T::phi),
        Operation::IsAvailable => asker(name, detector, 0..950_000_000, T::is_available),
        Operation::IsAvailableLate => asker(name, detector, 1_050_000_000..1_200_000_000, T::is_available),
    }
}

/// An entrant that calls `receive` at the end of each interval. It checks the detector after each turn.
fn receiver<T: Detects>(
    name: &'static str,
    mut detector: T,
    receive: impl Fn(&mut T, u64) + 'static,
) -> Entrant {
    let intervals = intervals();
    let mut last = 0;
    Entrant::prepared(name, move |times| {
        let (time, ()) = timed(|| {
            let mut now = last;
            for _ in 0..times {
                for interval in &intervals {
                    now += interval;
                    receive(black_box(&mut detector), now);
                }
            }
            last = now;
        });

        check(name, &mut detector, last);
        Work { time, sum: times }
    })
}

/// An entrant that calls `ask` after silences in this range, on a detector that has passed the check.
fn asker<T: Detects, R>(
    name: &'static str,
    mut detector: T,
    silences: Range<u64>,
    ask: impl Fn(&mut T, u64) -> R + 'static,
) -> Entrant {
    let mut last = 0;
    for interval in intervals() {
        last += interval;
        detector.heartbeat(last);
    }
    check(name, &mut detector, last);

    let mut rng = Rng::new(2);
    let instant = |_| last + silences.start + rng.below(silences.end - silences.start);
    let instants: Vec<u64> = (0..INTERVALS).map(instant).collect();
    Entrant::new(name, move |times| {
        for _ in 0..times {
            for now in &instants {
                black_box(ask(black_box(&mut detector), *now));
            }
        }
        times
    })
}

fn deadline_entrant<M: Model + 'static>(name: &'static str, model: M) -> Entrant {
    let threshold = Threshold::new(8.0).expect("above zero");
    receiver(name, Detector::new(model), move |detector, now| {
        detector.heartbeat(Time::from_nanos(now));
        black_box(detector.deadline(&threshold));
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

#[cfg(test)]
mod tests {
    use super::{Detects, Operation, contests, entrant};

    /// Ignores heartbeats, and always returns this φ.
    struct Constant(f64);

    impl Detects for Constant {
        fn heartbeat(&mut self, _: u64) {}

        fn phi(&mut self, _: u64) -> f64 {
            self.0
        }
    }

    #[test]
    fn every_entrant_passes_the_check() {
        for contest in contests() {
            contest().check(1);
        }
    }

    #[test]
    #[should_panic(expected = "wrong trusts a peer after an hour")]
    fn an_entrant_that_never_suspects_is_rejected() {
        entrant("wrong", Constant(0.0), Operation::Heartbeat).take_turn(1);
    }

    #[test]
    #[should_panic(expected = "wrong suspects a peer at its heartbeat")]
    fn an_entrant_that_always_suspects_is_rejected() {
        entrant("wrong", Constant(9.0), Operation::IsAvailable).take_turn(1);
    }
}
