//! The test cases of Akka, Cassandra and chitchat in their own units, with corrected numbers.
#![allow(clippy::approx_constant, reason = "they are written as those tests have them")]

use std::{f64::consts::LN_10, time::Duration};

use quorate_machine::Time;
use quorate_phi_detector::{
    Detector, Model, Threshold,
    memory::{Memory as _, Window, WindowStats},
    model::{
        Normal,
        compatible::{Akka, Cassandra, Chitchat},
    },
};

use super::kinds::ms;

fn at(millis: u64) -> Time {
    Time::ZERO + ms(millis)
}

#[track_caller]
fn near(what: &str, actual: f64, expected: f64, within: f64) {
    assert!((actual - expected).abs() <= within, "{what} is {actual}, not {expected}");
}

/// A detector that has received heartbeats at these times, in milliseconds.
fn receiving<M: Model>(model: M, beats: &[u64]) -> Detector<M> {
    let mut peer = Detector::new(model, Time::ZERO);
    for &beat in beats {
        peer.heartbeat(at(beat));
    }
    peer
}

const NO_PAUSE: Akka = Akka {
    threshold: 8.0,
    max_sample_size: 1000,
    min_std_deviation: Duration::from_millis(100),
    acceptable_heartbeat_pause: Duration::ZERO,
    first_heartbeat_estimate: Duration::from_secs(1),
};

fn akka(settings: Akka) -> Normal {
    settings.model().expect("a model")
}

/// The φ of a heartbeat that is `y` standard deviations late.
fn exact(y: f64) -> f64 {
    let peer = receiving(akka(NO_PAUSE), &(0..=1_100).map(|beat| beat * 1_000).collect::<Vec<_>>());
    peer.phi(at(1_100_000) + Duration::from_secs_f64(1.0 + y / 10.0))
}

/// φ by the logistic approximation.
fn logistic(y: f64) -> f64 {
    let odds = (-y * (1.5976 + 0.070_566 * y * y)).exp();
    if y > 0.0 { -(odds / (1.0 + odds)).log10() } else { -(1.0 - 1.0 / (1.0 + odds)).log10() }
}

#[test]
fn phi_matches_the_reference_values_of_akka() {
    let later = |y: f64| 1.0 - 10_f64.powf(-exact(y));
    for (y, cdf) in [
        (0.0, 0.5),
        (0.6, 0.7257),
        (1.5, 0.9332),
        (2.0, 0.97725),
        (2.5, 0.99379),
        (3.5, 0.99977),
        (4.0, 0.99997),
    ] {
        near("the share that is earlier", later(y), cdf, 1e-4);
    }

    // The approximation gives 38, 10.8 and 15.3 for the last ones.
    for (millis, phi) in [
        (0, 0.0),
        (500, 0.0),
        (1_000, 0.301),
        (1_200, 1.643),
        (1_400, 4.499),
        (1_600, 9.006),
        (1_700, 11.893),
        (2_000, 23.118),
    ] {
        let peer = receiving(akka(NO_PAUSE), &(0..=1_100).map(|beat| beat * 1_000).collect::<Vec<_>>());
        near("φ", peer.phi(at(1_100_000 + millis)), phi, 1e-3);
    }

    // Where the approximation is accurate, both agree.
    for y in [-1.0, 0.0, 1.0, 2.0] {
        near("the approximation", logistic(y), exact(y), 5e-3);
    }
}

#[test]
fn the_akka_model_suspects_when_akka_would() {
    for threshold in [0.1, 0.301_03, 0.5, 1.0, 3.0, 5.0, 8.0, 10.0, 12.0, 16.0] {
        let settings = Akka { threshold, ..Akka::default() };
        let y = settings.threshold().unwrap().deviations();
        near("φ by the approximation at its threshold", logistic(y), threshold, 1e-9);
    }

    // Beyond that, the approximated probability cannot be distinguished from 1. Here there is no such limit.
    for (threshold, phi) in [(8.0, 7.062_41), (100.0, 46.108_67), (300.0, 97.841_44), (1000.0, 220.371)] {
        let settings = Akka { threshold, ..Akka::default() };
        near("φ", settings.threshold().unwrap().phi(), phi, 1e-3);
    }
}

#[test]
fn the_akka_model_passes_the_cases_of_akka() {
    let threshold = |settings: Akka| settings.threshold().expect("a threshold");
    let is_available = |peer: &Detector<Normal>, settings: Akka, millis: u64| {
        peer.deadline(&threshold(settings)).is_some_and(|deadline| at(millis) < deadline)
    };

    // Akka has no φ before the first heartbeat. Here, that is a question of its own.
    assert!(!receiving(akka(NO_PAUSE), &[]).has_heartbeat());
    let once = receiving(akka(NO_PAUSE), &[0]);
    near("φ of one heartbeat after its estimate", once.phi(at(1_000)), 0.301, 1e-3);
    near("after twice that", once.phi(at(2_000)), 4.499, 1e-3);
    assert!(once.phi(at(3_000)) > 15.0, "after thrice φ is large");
    assert!(receiving(akka(NO_PAUSE), &[0, 100]).phi(at(200)) > 0.0, "φ is above 0 after two");

    let three = Akka { threshold: 3.0, ..NO_PAUSE };
    let missed = receiving(akka(three), &[0, 1_000, 1_100]);
    assert!(is_available(&missed, three, 1_200), "it is available");
    assert!(!is_available(&missed, three, 8_200), "it is dead when heartbeats are missed");

    let paused = Akka::default();
    let mut outage = receiving(akka(paused), &(0..1_000).map(|beat| beat * 1_000).collect::<Vec<_>>());
    assert!(!is_available(&outage, paused, 999_000 + 300_000), "a pause of five minutes is noticed");
    let mut now = 999_000 + 300_100;
    outage.heartbeat(at(now));
    assert_eq!(outage.counts().dropped, 1, "it is not learned");
    assert!(is_available(&outage, paused, now + 900), "it is back");
    now += 1_000;
    outage.heartbeat(at(now));
    assert!(!is_available(&outage, paused, now + 7_000), "a pause of seven seconds is noticed");
    now += 7_100;
    outage.heartbeat(at(now));
    assert!(is_available(&outage, paused, now + 900), "and it is back again");

    let accepted = receiving(akka(paused), &[0, 1_000, 2_000, 3_000]);
    assert!(is_available(&accepted, paused, 7_000), "a few may be missing");
    let failing = receiving(akka(paused), &[0, 1_000, 2_000, 3_000, 4_000, 5_000, 6_000]);
    assert!(!is_available(&failing, paused, 11_000), "but not many");

    let short = Akka { max_sample_size: 3, ..NO_PAUSE };
    let mut forgetting = receiving(akka(short), &[0, 100, 200, 300]);
    let before = forgetting.phi(at(400));
    for beat in [1_000, 1_500, 2_000, 2_500] {
        forgetting.heartbeat(at(beat));
    }
    near("φ when the old ones are forgotten", forgetting.phi(at(3_000)), before, 1e-9);
}

/// Akka does not learn an interval at whose end the peer was suspected. The model does, unless it is excused.
#[test]
fn excuse_gives_akkas_timeouts() {
    let settings = Akka::default();
    let threshold = settings.threshold().unwrap();
    let mut plain = receiving(akka(settings), &[0]);
    let mut excusing = receiving(akka(settings), &[0]);

    // Akka's rule, in milliseconds.
    let mut history = vec![750.0, 1_250.0];
    let akkas_phi = |history: &[f64], silence: f64| {
        let count = history.iter().map(|_| 1.0).sum::<f64>();
        let mean = history.iter().sum::<f64>() / count;
        let variance = history.iter().map(|interval| (interval - mean).powi(2)).sum::<f64>() / count;
        logistic((silence - mean - 3_000.0) / variance.sqrt().max(100.0))
    };
    let timeout = |peer: &Detector, now| {
        peer.deadline(&threshold).map_or(0.0, |deadline| deadline.since(now).as_secs_f64() * 1e3)
    };

    let mut now = at(0);
    // The first three pauses are too long, and the last one is tolerated.
    for interval in [[1_000_u32; 300].as_slice(), &[5_000, 1_000, 4_800, 5_200, 1_000, 4_000]].concat() {
        now += ms(interval.into());
        if akkas_phi(&history, interval.into()) < 8.0 {
            history.push(interval.into());
        }
        if !excusing.is_available(now, &threshold) {
            excusing.excuse(now);
        }
        excusing.heartbeat(now);
        plain.heartbeat(now);
        near("Akka's φ at the deadline", akkas_phi(&history, timeout(&excusing, now)), 8.0, 1e-3);
    }

    let plain = timeout(&plain, now);
    let excusing = timeout(&excusing, now);
    assert!(plain > excusing + 1_000.0, "without `excuse`, pauses are learned");
}

#[test]
fn the_akka_model_learns_intervals_up_to_the_timeout_of_a_new_peer() {
    for settings in [Akka::default(), Akka { min_std_deviation: ms(400), ..NO_PAUSE }] {
        let peer = receiving(akka(settings), &[0]);
        let timeout = peer.deadline(&settings.threshold().unwrap()).unwrap().since(at(0));
        let longest = peer.model().memory().longest();
        near("the longest interval", longest.as_secs_f64(), timeout.as_secs_f64(), 1e-6);
    }
}

/// Means and variances from the tests of Akka's heartbeat history.
#[test]
fn windows_keep_the_same_intervals_as_akka() {
    let remembered = |samples: u16, intervals: &[u64]| {
        let window = Window::new(samples, ms(1_000)).expect("a window");
        let mut stats = WindowStats::default();
        let mut ring = vec![0; window.slots()];
        for interval in intervals {
            window.push(&mut stats, &mut ring, interval * 1_000_000);
        }
        (window.mean(&stats) / 1e6, (window.deviation(&stats) / 1e6).powi(2))
    };
    for (samples, intervals, mean, variance) in [
        (20, &[100, 200, 125, 340, 130][..], 179.0, 7_584.0),
        (600, &[1_000], 1_000.0, 0.0),
        (3, &[100, 110, 90], 100.0, 66.666_666_7),
        (3, &[100, 110, 90, 140], 113.333_333, 422.222_222),
        (3, &[100, 110, 90, 140, 80], 103.333_333, 688.888_889),
    ] {
        let (is_mean, is_variance) = remembered(samples, intervals);
        near("the mean", is_mean, mean, 1e-4);
        near("the variance", is_variance, variance, 1e-2);
    }
}

#[test]
pub(crate) fn the_cassandra_model_passes_the_cases_of_cassandra() {
    let settings = Cassandra { sample_size: 4, ..Cassandra::default() };
    let peer = receiving(settings.model().expect("a model"), &[111, 222, 333, 444, 555]);
    near("φ after one mean", peer.phi(at(666)), 0.4342, 1e-4);
    near("φ after 22", peer.phi(at(3_000)), 9.566, 1e-3);
    let convict = settings.threshold().unwrap();
    let deadline = peer.deadline(&convict).map(Time::as_nanos);
    near("the conviction, in means", convict.nats(), 18.4207, 1e-4);
    assert_eq!(deadline, Some(555_000_000 + 2_044_695_563), "it is convicted after 18.42 means");

    // After a single heartbeat, the long initial interval applies.
    let once = receiving(Cassandra::default().model().expect("a model"), &[0]);
    assert_eq!(once.deadline(&convict).map(Time::as_nanos), Some(36_841_361_488), "36.8 s after the first");

    // An interval that is too long does not change the mean.
    let mut away = receiving(settings.model().expect("a model"), &[111, 222, 333, 444, 555]);
    away.heartbeat(at(2_556));
    near("the mean", away.model().expected(away.stats()), 111e6, 16.0);
}

#[test]
fn the_chitchat_model_passes_the_cases_of_chitchat() {
    // Versions without a prior: the initial interval is one of those in the window.
    let settings = Chitchat {
        sampling_window_size: 10,
        max_interval: ms(5_000),
        initial_interval: ms(2_000),
        prior_weight: 0,
        ..Chitchat::default()
    };
    let theirs = |peer: &Detector<_>, millis: u64| peer.phi(at(millis)) * LN_10;
    let mut peer = receiving(settings.model().expect("a model"), &[0, 3_000]);
    near("φ at once", theirs(&peer, 3_000), 0.0, 1e-12);
    near("φ after a second", theirs(&peer, 4_000), 1.0 / 2.5, 1e-12);
    peer.heartbeat(at(9_000));
    near("φ after an interval that is too long", theirs(&peer, 11_000), 2.0 / 2.5, 1e-12);

    // Versions with a prior: (Σ + 5 · 5 s) / (n + 5).
    let settings = Chitchat::default();
    let suspect = settings.threshold().unwrap();
    let mut peer = receiving(settings.model().expect("a model"), &[0]);
    assert!(peer.phi(at(1_000)) < suspect.phi(), "alive after a second");
    assert!(peer.phi(at(40_001)) >= suspect.phi(), "dead after forty");
    peer.heartbeat(at(1_000));
    near("φ by the mean of a second and the prior", theirs(&peer, 2_000), 6.0 / 26.0, 1e-9);
    for beat in 2..=2_000 {
        peer.heartbeat(at(beat * 1_000));
    }
    near("the mean of a full window", peer.model().expected(peer.stats()) / 1e9, 1_025.0 / 1_005.0, 1e-6);
    assert!(peer.phi(at(2_050_000)) >= suspect.phi(), "dead after fifty seconds");
    near("its 8 in decades", suspect.phi(), 3.474, 1e-3);
}

/// Both systems apply their maximum only to measured intervals.
#[test]
fn initial_intervals_may_exceed_the_maximum() {
    let cassandra = Cassandra { sample_size: 3, initial_value: ms(30_000), ..Cassandra::default() };
    let chitchat = Chitchat { initial_interval: ms(30_000), ..Chitchat::default() };
    // The second interval is above both maximums, and is not learned.
    let beats = [0, 1_000, 12_000, 13_000, 14_000, 15_000];
    for (model, means) in [
        (cassandra.model(), [30.0, 31.0 / 2.0, 31.0 / 2.0, 32.0 / 3.0, 1.0, 1.0]),
        (chitchat.model(), [30.0, 151.0 / 6.0, 151.0 / 6.0, 152.0 / 7.0, 153.0 / 8.0, 154.0 / 9.0]),
    ] {
        let mut peer = Detector::new(model.unwrap(), Time::ZERO);
        for (beat, mean) in beats.into_iter().zip(means) {
            peer.heartbeat(at(beat));
            near("the mean", peer.model().expected(peer.stats()) / 1e9, mean, 1e-6);
        }
    }
}

/// Invalid settings are rejected, not adjusted.
#[test]
fn settings_beyond_our_limits_are_rejected() {
    let day = Window::LONGEST_MAX;
    assert!(Akka { max_sample_size: 0, ..Akka::default() }.model().is_err(), "no samples");
    assert!(Cassandra { sample_size: 4_097, ..Cassandra::default() }.model().is_err(), "too many");
    assert!(Akka { min_std_deviation: Duration::ZERO, ..Akka::default() }.model().is_err(), "no deviation");
    assert!(
        Chitchat { initial_interval: 2 * day, ..Chitchat::default() }.model().is_err(),
        "a first interval that is too long"
    );

    for threshold in [0.0, -1.0, f64::NAN, f64::INFINITY, f64::NEG_INFINITY, 1e300, 1e-300] {
        assert!(Akka { threshold, ..Akka::default() }.threshold().is_err(), "Akka's threshold");
        let cassandra = Cassandra { phi_convict_threshold: threshold, ..Cassandra::default() };
        assert!(cassandra.threshold().is_err(), "Cassandra's threshold");
        assert!(
            Chitchat { phi_threshold: threshold, ..Chitchat::default() }.threshold().is_err(),
            "chitchat's threshold"
        );
        // The model does not depend on the threshold.
        let model = Akka { threshold, ..Akka::default() }.model();
        assert!(model.is_ok(), "the model");
    }

    let least = Threshold::new(Threshold::PHI_MIN).unwrap();
    assert!(least.deviations().is_finite(), "the least threshold has deviations");
}
