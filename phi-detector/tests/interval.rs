//! Detectors and monitors from one interval, and `is_available`.

use core::time::Duration;

use quorate_phi_detector::{
    Beat, Detector, NodeId, Stamp, Threshold, Time,
    model::{Normal, compatible::Akka},
    monitor::Config,
};

use crate::monitor::cluster::started_lab;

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
        let mut peer = Detector::for_interval(interval, Time::ZERO).unwrap();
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
        let error = Detector::for_interval(interval, Time::ZERO).unwrap_err();
        assert_eq!(error.interval, interval);
        assert_eq!(Config::for_interval(NodeId(1), interval).unwrap_err().interval, interval);
        assert!(error.to_string().ends_with(&format!("not {interval:?}")), "{error}");
    }
}

#[test]
pub(crate) fn availability_ends_when_phi_reaches_the_threshold() {
    // Below 0.3, the deadline is before the expected heartbeat.
    for phi in [0.01, 0.3, 0.31, 0.5, 3.0, 8.0, 100.0] {
        let mut peer = Detector::for_interval(SECOND, Time::ZERO).unwrap();
        let threshold = Threshold::new(phi).unwrap();
        let deadline = peer.deadline(&threshold).unwrap();
        let before = Time::from_nanos(deadline.as_nanos() - 1);
        assert!(peer.is_available(before, &threshold) && peer.phi(before) < phi);
        assert!(!peer.is_available(deadline, &threshold) && peer.phi(deadline) >= phi);
        peer.heartbeat(deadline);
        assert!(peer.is_available(deadline, &threshold));
    }
}

#[test]
fn monitors_for_an_interval_suspect_only_a_crashed_peer() {
    for interval in [SECOND / 10, SECOND * 4 * 3600] {
        let mut lab = started_lab(&Config::for_interval(NodeId(1), interval).unwrap());

        lab.run(600 * interval);
        assert_eq!(lab.node(NodeId(1)).unwrap().counts().reached, 0, "{interval:?}");

        lab.crash(NodeId(2));
        lab.run(5 * interval);
        assert_eq!(lab.node(NodeId(1)).unwrap().counts().reached, 1, "{interval:?}");
    }
}

#[test]
pub(crate) fn default_monitors_with_the_same_model_trust_each_other() {
    let model = Normal::for_interval(SECOND / 10).unwrap();
    let mut lab = started_lab(&Config::new(NodeId(1), model, vec![Threshold::default()]));

    lab.run(60 * SECOND);
    assert_eq!(lab.node(NodeId(1)).unwrap().counts().reached, 0);
}

#[test]
fn an_excuse_neither_counts_as_a_heartbeat_nor_erases_one() {
    let mut peer = Detector::for_interval(SECOND, Time::ZERO).unwrap();
    peer.excuse(Time::ZERO);
    assert!(!peer.has_heartbeat());

    let beat = peer.stamped(Time::ZERO + SECOND, Stamp { generation: 1, sequence: 1 });
    assert_eq!(beat, Beat::First);
    peer.excuse(Time::ZERO + 2 * SECOND);
    assert!(peer.has_heartbeat());
}
