//! Properties of every model, whatever it has learned.

use quickcheck::Gen;
use quorate_machine::{Rng, Time};
use quorate_phi_detector::{
    Detector, Model, Stamp, grain,
    model::{AnyModel, Timeout},
};
use quorate_sim::laws::{
    below,
    values::{Rising, Values},
};

use super::kinds::{self, Peer, Trace, all, thresholds};

/// Runs a check for peers of every kind of model, after traces of every kind. Their lengths range from zero
/// to more than the windows hold.
fn peers(mut check: impl FnMut(&Peer, &mut Rng)) {
    const LENGTHS: [usize; 6] = [0, 1, 2, 10, 100, 1_500];
    let mut rng = Rng::new(7);
    for (name, model) in all() {
        for trace in Trace::ALL {
            let mut peer = Peer::new(model);
            for nth in 0..=LENGTHS[5] {
                if LENGTHS.contains(&nth) {
                    println!("{name}, {trace:?}, {nth}");
                    check(&peer, &mut rng);
                }
                peer.observes(trace.sample(&mut rng, nth, LENGTHS[5]));
            }
        }
    }
}

/// Detectors with every kind of model, after a trace of any kind.
struct Detectors;

impl Values for Detectors {
    type Value = Detector<AnyModel>;

    fn value(&self, g: &mut Gen) -> Self::Value {
        let (_, model) = *g.choose(&all()).unwrap();
        let trace = *g.choose(&Trace::ALL).unwrap();
        let mut rng = Rng::new(below(g, u64::MAX));

        let mut peer = Detector::new(model, Time::ZERO);
        let mut now = 0_u64;
        let mut sequence = 0;
        for nth in 0..g.size() {
            let sample = trace.sample(&mut rng, nth, g.size());
            now = now.saturating_add(sample.interval);
            sequence += u64::from(sample.missed) + 1;
            peer.stamped(Time::from_nanos(now), Stamp { generation: 1, sequence });
        }
        peer
    }
}

/// φ never falls as time passes without a heartbeat.
impl Rising for Detectors {
    type Answer = f64;
    type Argument = Time;

    fn argument(&self, g: &mut Gen, peer: &Self::Value) -> Time {
        let silence = below(g, u64::MAX) >> below(g, 64);
        Time::from_nanos(peer.last_heartbeat().unwrap().as_nanos().saturating_add(silence))
    }

    fn at(&self, peer: &Self::Value, now: &Time) -> f64 {
        peer.phi(*now)
    }
}

quorate_sim::value_laws!(@scaled detectors, Detectors; monotone);

/// Unlike the shared property, this compares neighbouring silences at the timeouts and at powers of two.
#[test]
fn phi_is_finite_and_never_falls() {
    peers(|peer, rng| {
        let timeouts: Vec<u64> = thresholds().iter().map(|threshold| peer.timeout(threshold)).collect();
        let mut before = 0.0;
        for silence in kinds::silences(rng, &timeouts) {
            let phi = peer.phi(silence);
            assert!(phi.is_finite(), "φ of {silence} is {phi}, after {before}");
            assert!(phi >= before, "φ of {silence} is {phi}, after {before}");
            before = phi;
        }
    });
}

#[test]
fn a_timeout_is_the_shortest_silence_that_reaches_its_threshold() {
    peers(|peer, _| {
        for threshold in thresholds() {
            let timeout = peer.timeout(&threshold);
            let phi = threshold.phi();
            if timeout == u64::MAX {
                // φ of the longest silence is below the threshold, or only just reaches it.
                let before = peer.phi(u64::MAX - grain::grain(u64::MAX));
                assert!(before < phi, "no timeout for {phi}, but φ gets to {before}");
                continue;
            }
            let at = peer.phi(timeout);
            assert!(at >= phi, "φ is {at} at the timeout {timeout} of {phi}");
            if timeout > 0 {
                let before = peer.phi(grain::coarse(timeout - 1));
                assert!(before < phi, "φ is {before} before the timeout {timeout} of {phi}");
            }
        }
    });
}

#[test]
fn equal_samples_make_equal_stats() {
    for (name, model) in all() {
        for trace in Trace::ALL {
            let mut one = Peer::new(model);
            let mut other = Peer::new(model);
            // The former content of the ring buffer has no effect.
            other.ring.fill(u32::MAX);
            other.stats = model.start(&mut other.ring);
            let mut rng = Rng::new(3);
            let mut again = Rng::new(3);
            for nth in 0..1_200 {
                one.observes(trace.sample(&mut rng, nth, 1_200));
                other.observes(trace.sample(&mut again, nth, 1_200));
                assert_eq!(one.stats, other.stats, "{name}, {trace:?}");
            }
        }
    }
}

/// If the caller provides a ring buffer that is too short, the model must not panic.
#[test]
fn rings_that_are_too_short_do_no_harm() {
    let mut rng = Rng::new(5);
    for (name, model) in all() {
        for trace in Trace::ALL {
            let mut peer = Peer { stats: model.start(&mut []), ring: vec![0; model.slots() / 2], model };
            for nth in 0..1_200 {
                peer.observes(trace.sample(&mut rng, nth, 1_200));
                let phi = peer.phi(rng.below(u64::MAX) >> rng.below(64));
                assert!(phi.is_finite(), "{name}, {trace:?}: φ is {phi}");
                assert!(phi >= 0.0, "{name}, {trace:?}: φ is {phi}");
            }
        }
    }
}

/// The statistics of one model mean nothing to another.
#[test]
fn stats_of_another_model_are_ignored() {
    let all = all();
    let threshold = &thresholds()[0];
    for (name, model) in &all {
        for (other, stranger) in &all {
            let mut peer = Peer::new(*stranger);
            if std::mem::discriminant(model) == std::mem::discriminant(stranger) {
                continue;
            }
            peer.model = *model;
            let before = peer.stats;
            peer.receives(Trace::INTERVAL);
            assert_eq!(peer.phi(u64::MAX), 0.0, "{name} with stats of {other}");
            assert_eq!(peer.timeout(threshold), u64::MAX, "{name} with stats of {other}");
            assert_eq!(peer.stats, before, "{name} with stats of {other}");
        }
    }
}

fn assert_available_until_deadline(model: impl Model) {
    let mut peer = Detector::new(model, Time::ZERO);
    for sequence in 0..20 {
        peer.stamped(Time::from_nanos(sequence * Trace::INTERVAL), Stamp { generation: 1, sequence });
    }

    for threshold in thresholds() {
        let Some(deadline) = peer.deadline(&threshold) else { continue };
        let before = Time::from_nanos(deadline.as_nanos() - 1);
        assert!(peer.is_available(before, &threshold), "{peer:?}, {threshold:?}");
        assert!(!peer.is_available(deadline, &threshold), "{peer:?}, {threshold:?}");
    }
}

/// `is_available` has a shortcut for some models, which must not change its answer.
#[test]
fn every_model_is_available_exactly_until_its_deadline() {
    for (_, model) in all() {
        assert_available_until_deadline(model);
    }

    // Outside an `AnyModel`, a model without a shortcut uses the default of the trait.
    assert_available_until_deadline(Timeout::new(kinds::ms(1_500)).unwrap());
}
