//! The `Tail` model: normal intervals, outliers and losses.

use std::f64::consts::LN_10;

use quorate_machine::{Rng, Time};
use quorate_phi_detector::{
    Detector, Model as _, Sample, Stamp, Threshold,
    model::{Normal, Tail, TailStats},
};
use quorate_sim::depth;

use super::kinds::{Peer, Trace, ms, threshold, thresholds, window};

fn tail(samples: u16) -> Tail {
    Tail::new(window(samples, ms(10_000)), ms(1), ms(100)).expect("a model")
}

/// The statistics of a window, recomputed from its ring buffer.
#[derive(Default)]
struct Recounted {
    usual: Vec<i128>,
    outliers: Vec<i128>,
    runs: u32,
    lost: u32,
}

impl Recounted {
    fn new(ring: &[u32]) -> Self {
        let mut all = Self::default();
        for slot in ring {
            let value = i128::from(slot & 0x03ff_ffff);
            let values = if slot >> 31 == 1 { &mut all.outliers } else { &mut all.usual };
            values.push(value);
            let code = (slot >> 26) & 31;
            all.runs += u32::from(code > 0);
            all.lost += if code < 16 { code } else { 1 << (code - 12) };
        }
        all
    }

    /// The timeout by definition.
    #[allow(clippy::cast_precision_loss, reason = "a few large numbers")]
    fn timeout(&self, unit: f64, phi: f64) -> f64 {
        let mean_of = |values: &[i128]| values.iter().sum::<i128>() as f64 / values.len().max(1) as f64;
        let mean = mean_of(&self.usual);
        let count = self.usual.len() as f64;
        let variance = self.usual.iter().map(|&v| (v as f64 - mean).powi(2)).sum::<f64>() / count;
        let mean = mean * unit;
        let deviation = (variance.sqrt() * unit).max(1e6);

        let limit = mean + 4.0 * deviation;
        let outliers = self.outliers.len() as f64;
        let all = count + self.outliers.len() as f64;
        let beyond = (mean_of(&self.outliers) * unit - limit) * outliers;
        let excess = ((beyond.max(0.0) + mean) / (outliers + 1.0)).max(deviation);
        let rarity = ((all + 2.0) / (outliers + 1.0)).ln();
        let body = mean + threshold(phi).deviations() * deviation;
        let outlying = if phi * LN_10 > rarity { limit + excess * (phi * LN_10 - rarity) } else { 0.0 };

        let runs = f64::from(self.runs);
        let lost = f64::from(self.lost);
        let begins = (runs + 1.0) / (all + 2.0);
        let goes_on = (lost - runs + 1.0) / (lost + 2.0);
        let mut waited = 0;
        // The shortest run of losses that is improbable enough.
        while runs > 0.0 && begins.log10() + f64::from(waited) * goes_on.log10() > -phi {
            waited += 1;
        }
        body.max(outlying) + f64::from(waited) * mean.floor()
    }
}

#[test]
pub(crate) fn timeouts_are_the_closed_form_of_the_ring() {
    let pushes: usize = depth::scaled(1_000_000);
    let mut chance = Rng::new(11);
    for trace in [Trace::Jitter, Trace::Losses, Trace::Wild] {
        let model = tail(100);
        let mut peer = Peer::new(model.into());
        for nth in 0..pushes {
            peer.observes(trace.sample(&mut chance, nth, pushes));
            if nth < 100 || nth % 50_021 != 0 && nth + 1 != pushes {
                continue;
            }
            let all = Recounted::new(&peer.ring);
            for phi in [0.5, 1.0, 2.0, 3.0, 6.0, 12.0] {
                #[allow(clippy::cast_precision_loss, reason = "less than a minute")]
                let is = peer.timeout(&threshold(phi)) as f64;
                let naive = all.timeout(256.0, phi);
                assert!(
                    (is - naive).abs() <= 2.0 + naive * 1e-9,
                    "{trace:?}, {nth}: {is} for {phi}, and not {naive}"
                );
            }
        }
    }
}

/// One heartbeat in fifty stalls for up to three seconds.
fn stalling(chance: &mut Rng) -> Sample {
    let stall = if chance.below(50) == 0 { 500_000_000 + chance.below(2_500_000_000) } else { 0 };
    Sample { interval: Trace::INTERVAL + chance.below(10_000_000) + stall, missed: 0 }
}

#[allow(clippy::cast_precision_loss, reason = "spans of seconds")]
#[test]
pub(crate) fn outliers_do_not_distort_the_normal_intervals() {
    let normal = Normal::new(window(1000, ms(10_000)), ms(1), ms(100)).expect("a model");
    let [mut clean, mut tailed, mut plain] =
        [tail(1000).into(), tail(1000).into(), normal.into()].map(Peer::new);
    let mut chance = Rng::new(4);
    let mut again = Rng::new(4);
    for _ in 0..3_000 {
        let sample = stalling(&mut chance);
        tailed.observes(sample);
        plain.observes(sample);
        let usual = stalling(&mut again);
        clean.receives(usual.interval.min(Trace::INTERVAL + 10_000_000));
    }

    let at = |peer: &Peer| peer.timeout(&threshold(1.0)) as f64 / 1e6;
    let [clean, tailed, plain] = [at(&clean), at(&tailed), at(&plain)];
    assert!(tailed <= clean * 1.02, "{tailed} ms with stalls, {clean} without");
    assert!(plain >= 3.0 * clean, "{plain} ms in the normal model, {clean} without stalls");
}

/// Without jitter the deviation is its minimum of 1 ms, so the limit is 104 ms.
#[test]
fn an_outlier_exceeds_the_mean_by_more_than_four_deviations() {
    let model = tail(100);
    for (interval, outliers) in [(104_000_000, 0), (104_001_000, 1)] {
        let mut ring = vec![0; model.slots()];
        let mut stats = TailStats::default();
        assert!(stats.is_empty());

        for interval in [Trace::INTERVAL; 20].into_iter().chain([interval]) {
            model.observe(&mut stats, &mut ring, Sample { interval, missed: 0 });
        }
        assert!(!stats.is_empty());
        assert_eq!(stats.outliers(), outliers, "after {interval} ns");
    }
}

/// Between two lost heartbeats φ is constant. At exactly that threshold, a rounding error would add a whole interval.
#[test]
fn the_phi_of_a_run_of_losses_is_reached_within_that_run() {
    let mut peer = Peer::new(tail(100).into());
    for missed in [0, 0, 0, 1, 0, 2].repeat(20) {
        peer.observes(Sample { interval: Trace::INTERVAL * u64::from(missed + 1), missed });

        for tenths in 100..150 {
            let silence = Trace::INTERVAL * tenths / 10;
            let threshold = threshold(peer.phi(silence));
            let timeout = peer.timeout(&threshold);
            assert!(timeout <= silence + 1, "φ is {threshold} after {silence} ns, its timeout {timeout}");
        }
    }
}

/// One heartbeat in six is lost. The heartbeat after a loss counts as a normal one.
#[test]
fn lost_heartbeats_do_not_lengthen_the_normal_interval() {
    let mut peer = Peer::new(tail(1000).into());
    for nth in 0..3_000_u32 {
        let missed = u32::from(nth % 5 == 0);
        peer.observes(Sample { interval: Trace::INTERVAL * u64::from(missed + 1), missed });
    }
    let [usual, lost] = [0.5, 1.0].map(|phi| peer.timeout(&threshold(phi)));
    let is_late = |silence: u64, intervals: u64| {
        (intervals * Trace::INTERVAL..intervals * Trace::INTERVAL * 21 / 20).contains(&silence)
    };
    assert!(is_late(usual, 1), "{usual}");
    assert!(is_late(lost, 2), "{lost}");
}

#[test]
fn slower_senders_are_followed() {
    for samples in [16_u16, 100, 1000, 4096] {
        let mut peer = Peer::new(tail(samples).into());
        for _ in 0..5_000 {
            peer.receives(Trace::INTERVAL);
        }

        let slow = 10 * Trace::INTERVAL;
        let mut heartbeats = 0;
        while peer.timeout(&threshold(1.0)) < slow {
            peer.receives(slow);
            heartbeats += 1;
            assert!(heartbeats <= u32::from(samples) / 4, "of {samples} samples {heartbeats} are not enough");
        }

        for _ in 0..samples {
            peer.receives(slow);
        }
        let settled = peer.timeout(&threshold(1.0));
        for _ in 0..samples {
            peer.receives(Trace::INTERVAL);
        }
        let back = peer.timeout(&threshold(1.0));
        assert!(settled <= slow * 102 / 100, "of {samples} samples: slow {settled}, fast again {back}");
        assert!(
            back <= Trace::INTERVAL * 102 / 100,
            "of {samples} samples: slow {settled}, fast again {back}"
        );
    }
}

/// However regular heartbeats are, n of them can only show that later ones are rarer than one in n.
#[allow(clippy::cast_precision_loss, reason = "a few thousand")]
#[test]
pub(crate) fn phi_is_limited_by_the_number_of_samples() {
    let mut peer = Peer::new(tail(4096).into());
    for heartbeats in 0..5_000_u64 {
        let remembered = (heartbeats + 2).min(4096) as f64;
        for intervals in [2, 3, 10, 100] {
            let phi = peer.phi(intervals * Trace::INTERVAL);
            // Beyond the limit, φ increases by 1 / ln 10 per interval.
            let most = (remembered + 2.0).log10() + intervals as f64 / LN_10;
            assert!(phi <= most, "φ is {phi} after {heartbeats} heartbeats and {intervals} intervals");
        }
        peer.receives(Trace::INTERVAL);
    }
}

#[test]
pub(crate) fn runs_of_losses_are_waited_for() {
    let heartbeats: u32 = if depth::is_full() { 200_000 } else { 20_000 };
    let model = tail(1000);
    let mut peer = Peer::new(model.into());
    let thresholds = [1.0, 2.0, 3.0].map(threshold);
    let mut mistakes = [0_u32; 3];
    let mut chance = Rng::new(21);
    for nth in 0..heartbeats {
        let mut missed = u32::from(chance.below(100) < 2);
        while missed > 0 && chance.below(100) < 60 {
            missed += 1;
        }
        let interval = Trace::INTERVAL * (u64::from(missed) + 1) + chance.below(4_000_000);
        if nth > 1_000 {
            for (mistakes, threshold) in mistakes.iter_mut().zip(&thresholds) {
                *mistakes += u32::from(peer.timeout(threshold) <= interval);
            }
        }
        peer.observes(Sample { interval, missed });
    }

    for (&mistakes, threshold) in mistakes.iter().zip(&thresholds) {
        let rate = f64::from(mistakes) / f64::from(heartbeats);
        let claimed = 10_f64.powf(-threshold.phi());
        assert!(rate <= 2.2 * claimed, "{rate} instead of {claimed}");
    }
}

/// The length of a run is stored in five bits.
#[test]
fn lengths_of_runs_are_nearly_kept() {
    let model = Tail::new(window(16, ms(86_400_000)), ms(1), ms(100)).expect("a model");
    let mut chance = Rng::new(9);
    let lengths = (0..40).chain((0..2_000).map(|_| chance.below(u64::from(u32::MAX)) >> chance.below(32)));
    for length in lengths.filter_map(|length| u32::try_from(length).ok()).chain([u32::MAX]) {
        let mut ring = vec![0; 16];
        let mut stats = TailStats::default();
        model.observe(&mut stats, &mut ring, Sample { interval: 1, missed: length });
        let kept = stats.lost();
        let run = u32::from(length > 0);
        let near = if length < 16 {
            kept == length
        } else {
            kept == 1 << 19 && length > 1 << 18 || kept <= length / 3 * 4 + 4 && kept >= length / 3 * 2
        };
        assert!(near, "{length} are {kept}");
        assert_eq!(stats.runs(), run);
    }
}

/// A detector after 200 heartbeats of a trace.
fn detector_after(trace: Trace, rng: &mut Rng) -> Detector<Tail> {
    const HEARTBEATS: usize = 200;
    let mut peer = Detector::new(tail(100), Time::ZERO);
    let mut now = 0;
    let mut sequence = 0;

    for nth in 0..HEARTBEATS {
        let sample = trace.sample(rng, nth, HEARTBEATS);
        now += sample.interval;
        sequence += u64::from(sample.missed) + 1;
        peer.stamped(Time::from_nanos(now), Stamp { generation: 1, sequence });
    }
    peer
}

/// `is_available` has a shortcut, which ignores outliers and losses.
#[test]
pub(crate) fn a_peer_is_available_exactly_until_its_deadline() {
    let mut rng = Rng::new(5);
    for trace in [Trace::Perfect, Trace::Jitter, Trace::Losses, Trace::Shift] {
        let peer = detector_after(trace, &mut rng);
        let last = peer.last_heartbeat().expect("a heartbeat");

        // A threshold that equals φ at some instant makes the rounding decide at that instant.
        let mut thresholds = thresholds();
        for _ in 0..1_000 {
            let silence = Trace::INTERVAL * 9 / 10 + rng.below(Trace::INTERVAL / 5);
            let phi = peer.phi(Time::from_nanos(last.as_nanos() + silence));
            thresholds.extend(Threshold::new(phi));
        }

        for threshold in thresholds {
            let deadline = peer.deadline(&threshold).expect("a deadline");
            let before = Time::from_nanos(deadline.as_nanos() - 1);
            for now in [last, before, deadline, Time::MAX] {
                let is_available = peer.is_available(now, &threshold);
                assert_eq!(is_available, now < deadline, "{trace:?}, {threshold:?}, at {now:?}");
            }
        }
    }
}

/// φ stays at the rarity of outliers until the normal intervals end, so rounding decides on which side of that the timeout is.
#[test]
fn a_threshold_at_the_rarity_of_outliers_has_the_shortest_timeout() {
    let mut peer = Peer::new(Tail::new(window(1_000, ms(10_000)), ms(5), ms(1_000)).unwrap().into());
    for heartbeats in 1..1_000 {
        peer.receives(Trace::INTERVAL);
        let on_the_plateau = Trace::INTERVAL * 5 / 2;
        let rarity = peer.phi(on_the_plateau);
        let just_above = f64::from_bits(rarity.to_bits() + 1);

        for phi in [3.0, rarity, just_above] {
            let timeout = peer.timeout(&threshold(phi));
            assert!(peer.phi(timeout) >= phi, "{heartbeats} heartbeats, φ {phi}: {timeout} ns");
            assert!(peer.phi(timeout - 2) < phi, "{heartbeats} heartbeats, φ {phi}: {timeout} ns");
        }
    }
}
