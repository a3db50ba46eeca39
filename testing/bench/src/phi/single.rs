//! Measures one peer, whose detector stays in the CPU cache.

use core::{hint::black_box, ops::Range, time::Duration};

use quorate_machine::{Rng, Time};
use quorate_phi_detector::{
    Detector, Model, Threshold,
    memory::{Decay, Window},
    model::{Chen, Exponential, Normal, Tail, Timeout},
};

use super::{
    LazyContest,
    check::{TimedDetector, check},
    peers::{PekkoPort, PhiAccrual, PingDetector},
};
use crate::{
    contest::{Contest, Entrant, Measurement},
    cpu::timed,
};

pub(super) const FIRST_INTERVAL: Duration = Duration::from_secs(1);
pub(super) const DEVIATION_MIN: Duration = Duration::from_millis(10);
const INTERVAL_MAX: Duration = Duration::from_secs(16);
/// The number of intervals, which are repeated.
const INTERVALS: usize = 4_096;

pub(super) fn normal(samples: u16) -> Normal<Window> {
    let window = Window::new(samples, INTERVAL_MAX).expect("the number of samples is positive");
    Normal::new(window, DEVIATION_MIN, FIRST_INTERVAL).expect("the durations are valid")
}

pub(super) fn decaying(samples: u16) -> Normal<Decay> {
    let memory = Decay::new(samples, INTERVAL_MAX).expect("the number of samples is positive");
    Normal::new(memory, DEVIATION_MIN, FIRST_INTERVAL).expect("the durations are valid")
}

fn exponential(samples: u16) -> Exponential<Window> {
    Exponential::new(
        Window::new(samples, INTERVAL_MAX).expect("the number of samples is positive"),
        FIRST_INTERVAL,
    )
    .expect("the durations are valid")
}

fn tail() -> Tail {
    Tail::new(
        Window::new(100, INTERVAL_MAX).expect("the number of samples is positive"),
        DEVIATION_MIN,
        FIRST_INTERVAL,
    )
    .expect("the durations are valid")
}

fn chen() -> Chen {
    Chen::new(100, FIRST_INTERVAL, DEVIATION_MIN).expect("the durations are valid").unnumbered()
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
    /// Queries the detector before the next heartbeat is due, as for a healthy peer.
    IsAvailable,
    /// Queries the detector when the next heartbeat is late.
    IsAvailableLate,
}

pub(super) fn contests() -> Vec<LazyContest> {
    vec![
        Box::new(|| contest_of_all("heartbeat", Operation::Heartbeat)),
        Box::new(deadlines),
        Box::new(|| contest_of_all("φ", Operation::Phi)),
        Box::new(|| contest_of_all("is_available", Operation::IsAvailable)),
        Box::new(|| contest_of_all("is_available, late", Operation::IsAvailableLate)),
    ]
}

fn contest(label: &str, entrants: Vec<Entrant>) -> Contest {
    Contest { label: label.into(), operations: INTERVALS as u64, entrants }
}

fn contest_of_all(label: &str, operation: Operation) -> Contest {
    let pekko = PekkoPort::new(100, DEVIATION_MIN, Duration::ZERO, FIRST_INTERVAL);
    let entrants = vec![
        entrant("Normal", Detector::new(normal(100), Time::ZERO), operation),
        entrant("Normal, 1000", Detector::new(normal(1_000), Time::ZERO), operation),
        entrant("Normal, decaying", Detector::new(decaying(100), Time::ZERO), operation),
        entrant("Exponential", Detector::new(exponential(100), Time::ZERO), operation),
        entrant("Chen", Detector::new(chen(), Time::ZERO), operation),
        entrant("Tail", Detector::new(tail(), Time::ZERO), operation),
        entrant(
            "Timeout",
            Detector::new(Timeout::new(FIRST_INTERVAL).expect("the durations are valid"), Time::ZERO),
            operation,
        ),
        entrant("phi-accrual-failure-detector", pekko, operation),
        entrant("phi-detector", PingDetector::new(FIRST_INTERVAL), operation),
        entrant("phi-accrual, 100", PhiAccrual::new(100), operation),
        entrant("phi-accrual, 10", PhiAccrual::new(10), operation),
    ];
    contest(label, entrants)
}

fn entrant<T: TimedDetector>(name: &'static str, detector: T, operation: Operation) -> Entrant {
    match operation {
        Operation::Heartbeat => heartbeat_entrant(name, detector, T::heartbeat),
        // These silences are up to 7 deviations above the mean.
        Operation::Phi => query_entrant(name, detector, 950_000_000..1_200_000_000, T::phi),
        Operation::IsAvailable => query_entrant(name, detector, 0..950_000_000, T::is_available),
        Operation::IsAvailableLate => {
            query_entrant(name, detector, 1_050_000_000..1_200_000_000, T::is_available)
        }
    }
}

/// An entrant that calls `receive` at the end of each interval. It checks the detector after each turn.
fn heartbeat_entrant<T: TimedDetector>(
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
        Measurement { time, sum: times }
    })
}

/// An entrant that calls `query` after silences in this range, on a detector that has passed the check.
fn query_entrant<T: TimedDetector, R>(
    name: &'static str,
    mut detector: T,
    silences: Range<u64>,
    query: impl Fn(&mut T, u64) -> R + 'static,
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
                black_box(query(black_box(&mut detector), *now));
            }
        }
        times
    })
}

fn deadline_entrant<M: Model + 'static>(name: &'static str, model: M) -> Entrant {
    let threshold = Threshold::new(8.0).expect("above zero");
    heartbeat_entrant(name, Detector::new(model, Time::ZERO), move |detector, now| {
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
            deadline_entrant("Timeout", Timeout::new(FIRST_INTERVAL).expect("the durations are valid")),
        ],
    )
}

#[cfg(test)]
mod tests {
    use super::{Operation, TimedDetector, contests, entrant};

    /// Ignores heartbeats, and always returns this φ.
    struct Constant(f64);

    impl TimedDetector for Constant {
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
