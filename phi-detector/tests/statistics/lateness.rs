//! Late heartbeats, compared with the timeouts of the detector.

use core::time::Duration;

use quorate_machine::{Rng, Time};
use quorate_phi_detector::{
    Beat, Detector, Model, Stamp, Threshold,
    calibration::{Calibration, CalibrationError, Lateness},
    memory::Window,
    model::Normal,
};

pub(crate) fn normal(samples: u16) -> Normal<Window> {
    let ms = Duration::from_millis;
    let window = Window::new(samples, ms(60_000)).expect("a window of seconds");
    Normal::new(window, Duration::from_micros(10), ms(100)).expect("a tenth of a second")
}

pub(crate) fn thresholds(all: &[f64]) -> Vec<Threshold> {
    all.iter().map(|&phi| Threshold::new(phi).expect("above zero")).collect()
}

fn late(calibration: &Calibration) -> Vec<u64> {
    calibration.levels().iter().map(Lateness::late).collect()
}

/// A heartbeat counts as late exactly if it comes after the timeout.
#[test]
pub(crate) fn heartbeats_are_late_where_the_timeout_was() {
    let mut rng = Rng::new(4);
    let thresholds = thresholds(&[1e-6, 0.3, 1.0, 2.0, 3.0, 8.0, 100.0]);
    let mut calibration = Calibration::new(&thresholds).unwrap();
    let mut detector = Detector::new(normal(20), Time::ZERO);
    let mut now = Time::ZERO;
    let mut counted = vec![0; thresholds.len()];
    let mut trials = 0;
    for beat in 0..60_000 {
        let timeout = |threshold| detector.model().timeout(detector.stats(), threshold);
        let timeouts: Vec<u64> = thresholds.iter().map(timeout).collect();
        // Some heartbeats arrive exactly at a timeout, or next to it.
        let edge = usize::try_from(rng.below(16)).unwrap_or(0);
        let interval = match (timeouts.get(edge), rng.below(64)) {
            (Some(&timeout), 0) => (2_000_000_000.min(timeout) + rng.below(3)).saturating_sub(1),
            (_, 1) => 0,
            (_, 2) => 100_000_000 + rng.below(3_000_000_000),
            _ => 90_000_000 + rng.below(20_000_000),
        };

        now += Duration::from_nanos(interval);
        if calibration.heartbeat(&mut detector, now) != Beat::First {
            trials += 1;
            for (counted, timeout) in counted.iter_mut().zip(&timeouts) {
                *counted += u64::from(interval > *timeout);
            }
        }
        let all_counted = calibration.levels().iter().all(|level| level.heartbeats() == trials);
        assert_eq!(late(&calibration), counted);
        assert!(all_counted, "heartbeat {beat}: {calibration:?}, and not {counted:?} late");
    }
}

/// Stale heartbeats do not count, nor does the first of a generation, nor one whose interval is unknown
/// because the clock went back.
#[test]
pub(crate) fn stale_heartbeats_are_no_trials() {
    let mut calibration = Calibration::new(&thresholds(&[1.0])).unwrap();
    let mut detector = Detector::new(normal(20), Time::ZERO);
    let ms = |count| Time::ZERO + Duration::from_millis(count);
    let at = |generation, sequence| Stamp { generation, sequence };
    let mut trials = vec![];
    for (now, stamp) in [
        (ms(100), at(1, 1)),
        (ms(200), at(1, 2)),
        (ms(5_000), at(1, 2)),
        (ms(5_050), at(1, 1)),
        (ms(5_100), at(2, 1)),
        (ms(5_000), at(2, 2)),
        (ms(5_100), at(2, 3)),
        (ms(6_000), at(2, 9)),
    ] {
        calibration.stamped(&mut detector, now, stamp);
        trials.extend(calibration.levels().iter().map(|level| (level.heartbeats(), level.late())));
    }
    assert_eq!(trials, [(0, 0), (1, 0), (1, 0), (1, 0), (1, 0), (1, 0), (2, 0), (3, 1)]);
}

#[test]
fn two_late_heartbeats_in_two_hundred_measure_a_phi_of_two() {
    let mut calibration = Calibration::new(&thresholds(&[1.0])).unwrap();
    for nth in 0..200 {
        calibration.count(if nth < 2 { 1.5 } else { 0.5 });
    }
    assert_eq!(calibration.levels()[0].measured(), Some(2.0));
}

#[test]
fn counts_merge_by_threshold() {
    let new = |all: &[f64]| Calibration::new(&thresholds(all)).unwrap();
    let mut one = new(&[1.0, 2.0]);
    let mut other = new(&[1.0, 2.0]);
    let mut both = new(&[1.0, 2.0]);
    for (index, phi) in [0.5, 1.0, 1.5, f64::NAN, 2.0, f64::INFINITY, 3.0].into_iter().enumerate() {
        if index % 2 == 0 {
            one.count(phi);
        } else {
            other.count(phi);
        }
        both.count(phi);
    }

    one.merge(&other).unwrap();
    let refused = one.merge(&new(&[1.0, 2.5]));
    assert_eq!(one, both);
    assert_eq!(late(&one), [5, 3]);
    assert_eq!(refused, Err(CalibrationError::Others));

    assert_eq!(Calibration::new(&[]), Err(CalibrationError::Levels { levels: 0 }));
    assert_eq!(Calibration::new(&thresholds(&[1.0; 65])), Err(CalibrationError::Levels { levels: 65 }));
}
