//! The detector of one peer, with any order of heartbeats.

use quorate_machine::{Rng, Time};
use quorate_phi_detector::{
    Beat, Counts, Detector, Model as _, Stamp, Threshold,
    memory::Beyond,
    model::{AnyModel, Exponential, Timeout},
};

use super::kinds::{all, ms, thresholds, window};

/// A reference model of the heartbeats received so far.
#[derive(Default)]
struct Received {
    last: Option<u64>,
    stamp: Option<Stamp>,
}

impl Received {
    /// The expected kind of a heartbeat with this stamp.
    fn classify(&self, stamp: Stamp) -> Beat {
        match self.stamp {
            None if self.last.is_none() => Beat::First,
            None => Beat::Next { missed: 0 },
            Some(last) if stamp <= last => Beat::Stale,
            Some(last) if stamp.generation > last.generation => Beat::Restarted,
            Some(last) => {
                let missed = stamp.sequence - last.sequence - 1;
                Beat::Next { missed: u32::try_from(missed).unwrap_or(u32::MAX) }
            }
        }
    }
}

/// Everything that a detector returns.
fn outputs(peer: &Detector<AnyModel>, now: Time, thresholds: &[Threshold]) -> (u64, Vec<Option<Time>>) {
    (peer.phi(now).to_bits(), thresholds.iter().map(|threshold| peer.deadline(threshold)).collect())
}

/// Heartbeats as a network delivers them: in order, repeated, late, or from old generations, with clocks that
/// jump.
fn deliveries(seed: u64, mut each: impl FnMut(&mut Detector<AnyModel>, Time, Stamp, &mut Rng)) {
    let mut rng = Rng::new(seed);
    for (name, model) in all() {
        println!("{name}");
        let mut peer = Detector::new(model, Time::ZERO);
        let mut now = 1_000_000_000_u64;
        let mut stamp = Stamp { generation: 1, sequence: 1 };
        for _ in 0..400 {
            let advance = rng.below(300_000_000);
            now = match rng.below(40) {
                0 => now.saturating_sub(rng.below(2_000_000_000)),
                1 => now.saturating_add(rng.below(1 << 45)),
                _ => now + advance,
            };

            let newest = stamp;
            stamp = match rng.below(30) {
                0 => Stamp { generation: stamp.generation + 1, sequence: rng.below(3) },
                1 => Stamp { sequence: stamp.sequence + 1 + rng.below(1 << 40), ..stamp },
                2..6 => stamp,
                _ => Stamp { sequence: stamp.sequence + 1, ..stamp },
            };

            // Some heartbeats are overtaken, and some are from an old generation.
            let delivered = match rng.below(10) {
                0 => Stamp { sequence: newest.sequence.saturating_sub(rng.below(5)), ..newest },
                1 => Stamp { generation: newest.generation - 1, sequence: rng.below(u64::MAX) },
                _ => stamp,
            };
            stamp = stamp.max(newest);
            each(&mut peer, Time::from_nanos(now), delivered, &mut rng);
        }
    }
}

#[test]
pub(crate) fn stale_heartbeats_change_nothing() {
    let levels = thresholds();
    deliveries(1, |peer, now, stamp, rng| {
        let is_news = peer.stamp().is_none_or(|last| stamp > last);
        let later = now + core::time::Duration::from_nanos(rng.below(1_000_000_000));
        let before = outputs(peer, later, &levels);
        let counted = peer.counts().stale;
        let beat = peer.stamped(now, stamp);
        assert_eq!(beat != Beat::Stale, is_news, "{stamp:?} is {beat:?}");
        if is_news {
            return;
        }
        assert_eq!(outputs(peer, later, &levels), before);
        assert_eq!(peer.counts().stale, counted + 1);
    });
}

#[test]
fn heartbeats_are_classified_by_their_stamps() {
    let mut received = Received::default();
    deliveries(2, |peer, now, stamp, _| {
        if peer.last_heartbeat().is_none() {
            received = Received::default();
        }
        let expected = received.classify(stamp);
        let beat = peer.stamped(now, stamp);
        assert_eq!(beat, expected, "{stamp:?} after {:?} is {beat:?}, not {expected:?}", received.stamp);
        if beat != Beat::Stale {
            received.last = Some(received.last.unwrap_or(0).max(now.as_nanos()));
            received.stamp = Some(stamp);
        }
        assert_eq!(peer.last_heartbeat().map(Time::as_nanos), received.last);
        assert_eq!(peer.stamp(), received.stamp);
    });
}

#[test]
pub(crate) fn a_restart_resets_the_statistics() {
    let levels = thresholds();
    deliveries(3, |peer, now, stamp, _| {
        if peer.stamped(now, stamp) != Beat::Restarted {
            return;
        }
        let mut fresh = Detector::new(*peer.model(), Time::ZERO);
        fresh.stamped(peer.last_heartbeat().unwrap_or(now), stamp);
        assert_eq!(fresh.stats(), peer.stats());
        assert_eq!(outputs(&fresh, now, &levels), outputs(peer, now, &levels));
    });

    // The time before a new generation is not an interval.
    for (name, model) in all() {
        let mut peer = Detector::new(model, Time::ZERO);
        let second = core::time::Duration::from_secs(1);
        peer.stamped(Time::ZERO, Stamp { generation: 1, sequence: 1 });
        peer.stamped(Time::ZERO + second, Stamp { generation: 1, sequence: 2 });
        let fresh = Detector::new(model, Time::ZERO);
        let counts = peer.counts();
        let beat = peer.stamped(Time::ZERO + second * 9, Stamp { generation: 2, sequence: 900 });
        assert_eq!(beat, Beat::Restarted, "{name}");
        assert_eq!(peer.stats(), fresh.stats(), "{name}");
        assert_eq!(peer.counts(), counts, "{name}");
    }
}

#[test]
pub(crate) fn a_backward_clock_step_changes_nothing() {
    let levels = thresholds();
    deliveries(4, |peer, now, stamp, _| {
        let last = peer.last_heartbeat();
        let stats = *peer.stats();
        let counted = peer.counts();
        let beat = peer.stamped(now, stamp);
        assert!(
            peer.last_heartbeat() >= last,
            "last received at {:?}, and before that at {last:?}",
            peer.last_heartbeat()
        );
        if last > Some(now) && matches!(beat, Beat::Next { .. }) {
            assert_eq!(*peer.stats(), stats);
            assert_eq!(peer.counts().backwards, counted.backwards + 1);
        }

        // There is no silence before the last heartbeat.
        let before = peer.phi(Time::ZERO);
        let at = peer.phi(peer.last_heartbeat().unwrap_or(now));
        assert_eq!(before.to_bits(), at.to_bits(), "φ is {before} before the last heartbeat, {at} at it");
        for level in &levels {
            if let Some(deadline) = peer.deadline(level) {
                assert!(Some(deadline) >= peer.last_heartbeat(), "{level:?}");
                assert!(peer.phi(deadline) >= level.phi(), "{level:?}");
            }
        }
    });
}

#[test]
pub(crate) fn a_peer_that_never_sends_a_heartbeat_is_suspected() {
    let start = Time::ZERO + ms(86_400_000);
    let threshold = Threshold::default();
    for (name, model) in all() {
        let mut peer = Detector::new(model, start);
        assert!(peer.is_available(start, &threshold), "{name}");
        assert_eq!(peer.last_heartbeat(), None, "{name}");

        // It gets as much time as a peer whose first heartbeat arrives at the start.
        let mut punctual = peer.clone();
        punctual.heartbeat(start);
        let deadline = punctual.deadline(&threshold).unwrap();
        assert_eq!(peer.deadline(&threshold), Some(deadline), "{name}");
        assert!(!peer.is_available(deadline, &threshold), "{name}");
        assert!(peer.phi(deadline) >= threshold.phi(), "{name}");

        // The wait for the first heartbeat is not an interval.
        assert_eq!(peer.heartbeat(deadline), Beat::First, "{name}");
        assert_eq!(peer.stats(), punctual.stats(), "{name}");
        assert!(peer.is_available(deadline, &threshold), "{name}");
    }
}

#[test]
fn there_is_no_deadline_beyond_the_end_of_time() {
    for (name, model) in all() {
        let mut peer = Detector::new(model, Time::ZERO);
        peer.heartbeat(Time::from_nanos(u64::MAX));
        let stats = *peer.stats();
        let timeout = peer.model().timeout(&stats, &thresholds()[9]);
        let deadline = peer.deadline(&thresholds()[9]);
        // At the end of representable time, there is no later instant.
        assert!(deadline.is_none() || timeout == 0, "{name}: {deadline:?}");
    }
}

#[test]
fn an_interval_above_the_maximum_is_counted() {
    let limited = |beyond| Exponential::new(window(10, ms(1_000)).with_beyond(beyond), ms(100)).unwrap();
    let none = Counts::default();
    let cases: [(AnyModel, Counts); 3] = [
        (limited(Beyond::Drop).into(), Counts { dropped: 1, ..none }),
        (limited(Beyond::Clamp).into(), Counts { clamped: 1, ..none }),
        // A timeout has no maximum.
        (Timeout::new(ms(1_000)).unwrap().into(), none),
    ];
    for (model, counts) in cases {
        let mut peer = Detector::new(model, Time::ZERO);
        for millis in [0, 1_000, 2_001] {
            peer.heartbeat(Time::ZERO + ms(millis));
        }
        assert_eq!(peer.counts(), counts, "{model:?}");
    }
}
