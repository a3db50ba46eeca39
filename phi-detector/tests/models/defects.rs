//! Defects that were found in other detectors, and that this crate must not have.

use std::time::Duration;

use quorate_machine::{Rng, Time};
use quorate_phi_detector::{
    Beat, Detector, Model as _, Stamp,
    memory::{Decay, DecayStats, Memory as _, Window, WindowStats},
    model::{AnyModel, Exponential, Normal},
};
use quorate_sim::depth;

use super::kinds::{Peer, all, ms, threshold, window};

/// A window of a thousand intervals, and a deviation of at least ten milliseconds.
fn normal() -> Normal {
    Normal::new(window(1000, ms(10_000)), ms(10), ms(1_000)).expect("a model")
}

/// With a pause of zero, phi-accrual-failure-detector 0.1 suspects a peer after a few thousand perfect heartbeats.
#[test]
pub(crate) fn perfect_heartbeats_are_never_suspected() {
    let heartbeats: u64 = depth::scaled(100_000).max(1_200);
    let second = Duration::from_secs(1);
    let level = threshold(3.0);
    for samples in [100, 1000] {
        let window = window(samples, ms(10_000));
        let decay = Decay::new(samples, ms(10_000)).expect("a memory");
        let kinds: [AnyModel; 4] = [
            Normal::new(window, ms(10), second).expect("a model").into(),
            Normal::new(decay, ms(10), second).expect("a model").into(),
            Exponential::new(window, second).expect("a model").into(),
            quorate_phi_detector::model::Tail::new(window, ms(10), second).expect("a model").into(),
        ];
        for model in kinds {
            let mut peer = Detector::new(model, Time::ZERO);
            let mut now = Time::ZERO;
            let mut settled = None;
            for nth in 1..=heartbeats {
                peer.heartbeat(now);
                now += second;
                let deadline = peer.deadline(&level);
                assert!(deadline > Some(now), "{model:?}: suspected after {nth} heartbeats");
                assert!(peer.phi(now) <= 0.45, "{model:?}: suspected after {nth} heartbeats");
                let timeout = deadline.map(|deadline| deadline.since(now));
                // Once the assumed intervals have left the window, nothing changes any more.
                let is_settled = nth >= 1_100 && !matches!(model, AnyModel::NormalDecay(_));
                if is_settled {
                    let first = *settled.get_or_insert(timeout);
                    assert_eq!(timeout, first, "{model:?}, heartbeat {nth}");
                }
            }
        }
    }
}

/// phi-accrual 0.1 computes the inverse of the mean, returns NaN after a single heartbeat, and overflows if
/// the clock goes backwards.
#[test]
pub(crate) fn the_mean_is_time_per_heartbeat() {
    for (name, model) in all() {
        let mut peer = Detector::new(model, Time::ZERO);
        peer.heartbeat(Time::from_nanos(5_000_000_000));
        for now in [0, 1, 4_999_999_999, 5_000_000_000, 5_000_000_001, u64::MAX] {
            let phi = peer.phi(Time::from_nanos(now));
            assert!(phi.is_finite(), "{name}: φ after one heartbeat is {phi}");
            assert!(phi >= 0.0, "{name}: φ after one heartbeat is {phi}");
        }
    }

    let mut peer = Peer::new(normal().into());
    for _ in 0..2_000 {
        peer.receives(1_000_000_000);
    }
    let mean = peer.model.expected(&peer.stats);
    let half = peer.phi(1_000_000_000);
    assert!((mean - 1e9).abs() <= 1e-3, "the mean is {mean}, and φ at the mean {half}");
    assert!((half - 2_f64.log10()).abs() <= 1e-9, "the mean is {mean}, and φ at the mean {half}");
}

/// phi-detector 0.4 reports a mean of 878 ms after twenty thousand intervals of a second, and never forgets
/// the first value.
#[test]
fn the_window_forgets_old_intervals() {
    let window = window(1000, ms(10_000));
    let mut ring = vec![0; 1000];
    let mut stats = WindowStats::default();
    for interval in [100, 1_000] {
        for _ in 0..20_000 {
            window.push(&mut stats, &mut ring, interval * 1_000_000);
        }
    }
    assert_eq!(window.mean(&stats), 1e9);
    assert_eq!(window.deviation(&stats), 0.0);

    window.push(&mut stats, &mut ring, 5_000_000_000);
    for _ in 0..1_000 {
        window.push(&mut stats, &mut ring, 100_000_000);
    }
    assert!((window.mean(&stats) - 1e8).abs() <= 128.0, "{stats:?}");
    assert_eq!(window.deviation(&stats), 0.0);

    // A decaying memory needs as many intervals again to come close.
    let decay = Decay::new(1000, ms(10_000)).unwrap();
    let mut stats = DecayStats::default();
    for interval in [100, 1_000] {
        for _ in 0..20_000 {
            decay.push(&mut stats, &mut [], interval * 1_000_000);
        }
    }
    let mean = decay.mean(&stats);
    assert!((mean - 1e9).abs() <= 10.0, "{mean}");
}

/// Akka's formula is infinite from 21.6 deviations on, and returns a sixtieth of the right value below the
/// mean.
#[test]
pub(crate) fn phi_stays_finite_and_accurate_far_from_the_mean() {
    let mut peer = Peer::new(normal().into());
    for _ in 0..1_000 {
        peer.receives(1_000_000_000);
    }

    let mut before = 0.0;
    for late in [21, 22, 25, 38, 39, 100, 10_000, 1_000_000_000] {
        let phi = peer.phi(1_000_000_000 + late * 10_000_000);
        assert!(phi.is_finite(), "φ is {phi} after {late} deviations, {before} before");
        assert!(phi > before, "φ is {phi} after {late} deviations, {before} before");
        before = phi;
    }

    let early = peer.phi(1_000_000_000 - 60_000_000);
    assert!(
        (early / 4.284_695_703_651_578e-10 - 1.0).abs() <= 1e-13,
        "φ is {early} six deviations before the mean"
    );
}

/// With a pause, Akka's φ changes little below the threshold, so lower thresholds are useless. Here
/// thresholds are as far apart as without a pause.
#[test]
fn a_pause_keeps_the_levels_apart() {
    let paused = normal().with_pause(ms(3_000)).unwrap();
    let [mut plain, mut paused] = [normal().into(), paused.into()].map(Peer::new);
    let mut chance = Rng::new(1);
    for _ in 0..1_500 {
        let interval = 950_000_000 + chance.below(100_000_000);
        plain.receives(interval);
        paused.receives(interval);
    }

    for phi in [0.5, 1.0, 3.0, 8.0, 16.0] {
        let apart = paused.timeout(&threshold(phi)) - plain.timeout(&threshold(phi));
        // Rounding may add or subtract a nanosecond.
        assert!(apart.abs_diff(3_000_000_000) <= 1, "at {phi} they are {apart} ns apart");
    }
    assert_eq!(
        paused.model.expected(&paused.stats),
        plain.model.expected(&plain.stats),
        "the pause is in the mean"
    );
}

/// In Cassandra a pause suspends the convictions of all peers. Here an excuse applies to a single peer.
#[test]
pub(crate) fn an_excuse_is_for_one_peer() {
    let mut one = Detector::new(normal(), Time::ZERO);
    let mut other = Detector::new(normal(), Time::ZERO);
    let mut now = Time::ZERO;
    for sequence in 1..=1_100 {
        now += ms(1_000);
        for peer in [&mut one, &mut other] {
            peer.stamped(now, Stamp { generation: 1, sequence });
        }
    }

    let learned = *one.stats();
    now += ms(7_000);
    one.excuse(now);
    assert!(one.phi(now) <= 1e-9);
    assert!(other.phi(now) >= 100.0);

    now += ms(20);
    let beat = one.stamped(now, Stamp { generation: 1, sequence: 1_101 });
    assert!(matches!(beat, Beat::Next { .. }), "{beat:?} after an excuse");
    assert_eq!(*one.stats(), learned);

    one.stamped(now + ms(900), Stamp { generation: 1, sequence: 1_102 });
    assert_ne!(*one.stats(), learned, "nothing was learned after that");
}

/// The exponential model takes 18.4 intervals to suspect a peer, even if heartbeats are regular. The other
/// models are faster.
#[test]
fn regular_heartbeats_are_missed_soon() {
    let window = window(1000, ms(10_000));
    let exponential = Exponential::new(window, ms(1_000)).unwrap();
    let [mut slow, mut fast] = [exponential.into(), normal().into()].map(Peer::new);
    for _ in 0..1_000 {
        slow.receives(1_000_000_000);
        fast.receives(1_000_000_000);
    }
    let [slow, fast] = [slow, fast].map(|peer| peer.timeout(&threshold(8.0)));
    assert_eq!(slow, 18_420_680_744);
    assert_eq!(fast, 1_056_120_013);
}

/// For intervals of up to a day, the resolution of a window is exactly its unit.
#[test]
fn the_resolution_of_a_window_is_its_unit() {
    for (longest, unit) in
        [(67, 1), (68, 2), (1_000, 16), (10_000, 256), (60_000, 1_024), (86_400_000, 2_097_152)]
    {
        let window = Window::new(1, ms(longest)).unwrap();
        assert_eq!(window.unit(), unit, "{longest} ms are in units of {}", window.unit());
        let mut stats = WindowStats::default();
        let mut ring = [0];
        window.push(&mut stats, &mut ring, longest * 1_000_000);
        let off = (window.mean(&stats) - Duration::from_millis(longest).as_secs_f64() * 1e9).abs();
        #[allow(clippy::cast_precision_loss, reason = "a small power of two")]
        let unit = unit as f64;
        assert!(off <= unit / 2.0, "{longest} ms are {off} ns off");
    }
}
