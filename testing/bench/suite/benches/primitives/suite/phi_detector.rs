//! A detector with Akka's settings.

use std::{hint::black_box, time::Duration};

use quorate_phi_detector::{Beat, Detector, Threshold, Time, model::Normal};

use super::{Group, OPERATIONS, SECOND};

pub(super) fn measure(group: &mut Group<'_>) {
    let threshold = Threshold::default();
    group.bench("heartbeat", OPERATIONS, trained, |(detector, now)| {
        for number in 0..OPERATIONS {
            assert_eq!(detector.heartbeat(next(now, number)), Beat::Next { missed: 0 });
        }
    });
    group.bench("heartbeat and deadline", OPERATIONS, trained, |(detector, now)| {
        for number in 0..OPERATIONS {
            detector.heartbeat(next(now, number));
            assert!(detector.deadline(&threshold) > Some(*now + SECOND));
        }
    });
    group.bench("suspicion level", OPERATIONS, trained, |(detector, now)| {
        let times = (4_000..).take(OPERATIONS).map(|millis| *now + Duration::from_millis(millis));
        assert!(times.map(|at| black_box(&*detector).phi(at)).is_sorted_by(|earlier, later| earlier < later));
    });
}

/// A detector with a full window, and the time of its last heartbeat.
fn trained() -> (Detector<Normal>, Time) {
    let mut detector = Detector::for_interval(SECOND, Time::ZERO).expect("a valid interval");
    let mut now = Time::ZERO;
    for number in 0..OPERATIONS {
        detector.heartbeat(next(&mut now, number));
    }
    (detector, now)
}

/// Advances to the next heartbeat: a second, with jitter.
fn next(now: &mut Time, number: usize) -> Time {
    *now += Duration::from_millis(968 + (number as u64 * 37) % 64);
    black_box(*now)
}
