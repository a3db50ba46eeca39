//! What a detector and a monitor promise with any model.

use std::time::Duration;

use quorate_phi_detector::{
    Detector, Lab, Model, NodeId, Stamp, Threshold, Time,
    monitor::{Config, Event, Monitor},
};
use quorate_sim::depth;

use super::models;
use crate::monitor::cluster::started_lab;

const BEATS: u32 = 40;

fn threshold(phi: f64) -> Threshold {
    Threshold::new(phi).unwrap()
}

/// Every model detects a crash within this time.
fn detection_max(interval: Duration) -> Duration {
    interval * 400 + Duration::from_secs(4)
}

/// φ reaches each threshold exactly at its deadline, and never falls between them.
fn check_deadlines<M: Model>(peer: &Detector<M>, label: &str) {
    let last = peer.last_heartbeat().unwrap();
    let mut instants = vec![last];
    for threshold in [1e-6, 0.5, 1.0, 8.0, 16.0, 1e6].map(threshold) {
        let deadline = peer.deadline(&threshold).expect(label);
        assert!(peer.phi(deadline) >= threshold.phi() * (1.0 - 1e-9), "{label}: {threshold}");
        assert!(!peer.is_available(deadline, &threshold), "{label}: {threshold}");

        if deadline > last {
            let before = Time::from_nanos(deadline.as_nanos() - 1);
            assert!(peer.phi(before) <= threshold.phi() * (1.0 + 1e-9), "{label}: {threshold}");
            assert!(peer.is_available(before, &threshold), "{label}: {threshold}");
        }
        instants.push(deadline);
    }

    assert!(instants.is_sorted(), "{label}: {instants:?}");
    assert!(instants.iter().map(|&at| peer.phi(at)).is_sorted(), "{label}: φ falls");
}

/// An unsteady sender has jitter, loses some heartbeats, and pauses once.
fn check_detector<M: Model>(model: M, interval: Duration, is_steady: bool) {
    let label = format!("{model:?} at {interval:?}, steady: {is_steady}");
    // After a mean interval, `Exponential` has reached a φ of 0.43, and `Normal` one of 0.3.
    let trusting = threshold(0.5);

    let mut peer = Detector::new(model, Time::ZERO);
    for beat in 0..BEATS {
        let is_lost = beat % 11 == 5 || (20..26).contains(&beat);
        if is_lost && !is_steady {
            continue;
        }

        let jitter = if is_steady { Duration::ZERO } else { interval * (beat * 7 % 10) / 30 };
        let now = Time::ZERO + interval * beat + jitter;
        if is_steady && beat > 2 {
            assert!(peer.is_available(now, &trusting), "{label}: heartbeat {beat} is late");
        }

        peer.stamped(now, Stamp { generation: 1, sequence: u64::from(beat) + 1 });
        if beat % 13 == 0 {
            check_deadlines(&peer, &label);
        }
    }

    let silence = peer.deadline(&Threshold::default()).unwrap().since(peer.last_heartbeat().unwrap());
    assert!(silence <= detection_max(interval), "{label}: a crash is detected after {silence:?}");
}

#[test]
fn every_detector_trusts_a_steady_peer_and_detects_a_crash() {
    for interval in [1, 100, 60_000].map(Duration::from_millis) {
        for is_steady in [true, false] {
            for model in models::listed(interval) {
                check_detector(model, interval, is_steady);
            }
            for model in models::decaying_exponentials(interval) {
                check_detector(model, interval, is_steady);
            }
        }
    }
}

fn reached_levels<M: Model + 'static>(lab: &mut Lab<Monitor<M>>) -> Vec<usize> {
    let mut levels = Vec::new();
    for (_, event) in lab.take_events() {
        if let Event::Reached { level, .. } = event {
            levels.push(level.into());
        }
    }
    levels
}

fn check_monitor<M: Model + 'static>(model: &M, interval: Duration, stall: Option<Duration>) {
    let levels = vec![threshold(1.0), Threshold::default()];
    let config = Config { beat: Some(interval), stall, ..Config::new(NodeId(1), model.clone(), levels) };
    let mut lab = started_lab(&config);

    let label = format!("{model:?} at {interval:?}, stall: {stall:?}");
    lab.run(interval * 10 + interval / 2);
    assert!(reached_levels(&mut lab).is_empty(), "{label}: a healthy peer is suspected");

    lab.crash(NodeId(2));
    lab.run(detection_max(interval));
    assert_eq!(reached_levels(&mut lab), [0, 1], "{label}");
}

#[test]
fn every_monitor_trusts_a_healthy_peer_and_reports_each_level_of_a_crash_once() {
    let stride = if depth::is_full() { 1 } else { 7 };
    for interval in [100, 10_000].map(Duration::from_millis) {
        for (nth, stall) in [None, Some(interval * 2), Some(Duration::from_secs(1))].into_iter().enumerate() {
            for model in models::listed(interval).iter().skip(nth % stride).step_by(stride) {
                check_monitor(model, interval, stall);
            }
            for model in models::decaying_exponentials(interval).iter().step_by(stride) {
                check_monitor(model, interval, stall);
            }
        }
    }
}
