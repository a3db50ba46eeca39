//! Detectors from one interval, and `is_available`.

use core::time::Duration;

use quorate_phi_detector::{
    Detector, Threshold, Time,
    model::{Normal, compatible::Akka},
};

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn the_default_threshold_is_eight() {
    assert_eq!(Ok(Threshold::default()), Threshold::new(8.0));
}

#[test]
fn an_interval_of_a_second_gives_the_model_of_akka() {
    assert_eq!(Normal::for_interval(SECOND).unwrap(), Akka::default().model().unwrap());
}

#[test]
fn three_lost_heartbeats_are_tolerated_at_every_scale() {
    for interval in [Duration::from_micros(1), Duration::from_millis(37), SECOND, SECOND * 4 * 3600] {
        let mut peer = Detector::for_interval(interval).unwrap();
        let mut now = Time::ZERO;
        for beats in 1..=200 {
            now += interval;
            peer.heartbeat(now);
            let is_available =
                |intervals| peer.is_available(now + interval.mul_f64(intervals), &Threshold::default());
            assert!(
                is_available(4.5) && !is_available(if beats < 20 { 5.5 } else { 4.6 }),
                "{interval:?}, {beats}"
            );
        }
    }
}

#[test]
fn intervals_out_of_range_are_named_in_the_error() {
    for interval in [Duration::ZERO, Duration::from_nanos(999), SECOND * 4 * 3600 + SECOND, Duration::MAX] {
        let error = Detector::for_interval(interval).unwrap_err();
        assert_eq!(error.interval, interval);
        assert!(error.to_string().ends_with(&format!("not {interval:?}")), "{error}");
    }
}

#[test]
pub(crate) fn availability_ends_when_phi_reaches_the_threshold() {
    for phi in [0.5, 3.0, 8.0, 100.0] {
        let mut peer = Detector::for_interval(SECOND).unwrap();
        let threshold = Threshold::new(phi).unwrap();
        assert!(peer.is_available(Time::MAX, &threshold), "φ is 0 before the first heartbeat");
        peer.excuse(Time::ZERO);
        let deadline = peer.deadline(&threshold).unwrap();
        let before = Time::from_nanos(deadline.as_nanos() - 1);
        assert!(peer.is_available(before, &threshold) && peer.phi(before) < phi);
        assert!(!peer.is_available(deadline, &threshold) && peer.phi(deadline) >= phi);
        peer.heartbeat(deadline);
        assert!(peer.is_available(deadline, &threshold));
    }
}
