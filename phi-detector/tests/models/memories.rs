//! Memories, compared with all intervals that they have learned.

use std::{collections::VecDeque, time::Duration};

use quorate_machine::Rng;
use quorate_phi_detector::{
    Learned, Model as _, Threshold,
    memory::{Beyond, Decay, DecayError, DecayStats, Memory as _, Window, WindowError, WindowStats},
    model::{AnyModel, Chen, ChenError, Exponential, Normal, NormalError, Tail, TailError, Timeout},
};
use quorate_sim::depth;

use super::kinds::{Peer, Trace, ms, window};

/// The sums and deviations of a window equal those of its intervals, recomputed.
#[allow(clippy::cast_precision_loss, reason = "the oracle is compared with a bound on that")]
#[test]
fn window_statistics_match_the_recorded_intervals() {
    let pushes: usize = depth::scaled(1_000_000);
    let mut chance = Rng::new(1);
    for (samples, longest, beyond) in [
        (1, ms(10_000), Beyond::Drop),
        (100, ms(60), Beyond::Clamp),
        // The longest interval would be rounded up to a power of two.
        (10, Duration::from_nanos((1 << 27) - 1), Beyond::Clamp),
        (1000, ms(10_000), Beyond::Drop),
        (4096, Window::LONGEST_MAX, Beyond::Clamp),
    ] {
        let window = window(samples, longest).with_beyond(beyond);
        let longest = u64::try_from(longest.as_nanos()).unwrap_or(u64::MAX);
        let mut stats = WindowStats::default();
        let mut ring = vec![0; window.slots()];
        let mut inside = VecDeque::new();
        for nth in 0..pushes {
            let trace = if nth % 1_000 < 500 { Trace::Losses } else { Trace::Wild };
            let interval = trace.sample(&mut chance, nth, pushes).interval;
            let learned = window.push(&mut stats, &mut ring, interval);
            let expected = match (interval > longest, beyond) {
                (false, _) => Learned::AsItIs,
                (true, Beyond::Drop) => Learned::Dropped,
                (true, Beyond::Clamp) => Learned::Clamped,
            };
            assert_eq!(learned, expected, "{learned:?} of {interval}");

            if learned != Learned::Dropped {
                let unit = i128::from(window.unit());
                let value = (i128::from(interval.min(longest)) + unit / 2) / unit;
                inside.push_back(value.min((1 << 26) - 1));
            }
            if inside.len() > usize::from(samples) {
                inside.pop_front();
            }

            if nth < 50 || nth % 99_991 == 0 || nth + 1 == pushes {
                let len = inside.len() as i128;
                let sum = inside.iter().sum::<i128>();
                let squares: i128 = inside.iter().map(|value| value * value).sum();
                assert_eq!(i128::from(stats.sum()), sum, "after {nth}");
                assert_eq!(i128::from(stats.squares()), squares, "after {nth}");
                assert_eq!(i128::from(window.len(&stats)), len, "after {nth}");

                let unit = window.unit() as f64;
                let mean = sum as f64 / (len.max(1)) as f64 * unit;
                let variance = (len * squares - sum * sum) as f64 / (len * len).max(1) as f64;
                let deviation = variance.sqrt() * unit;
                let is_near =
                    |actual: f64, expected: f64| (actual - expected).abs() <= expected.abs() * 1e-14;
                assert!(is_near(window.mean(&stats), mean), "{stats:?}, expected {mean}");
                assert!(is_near(window.deviation(&stats), deviation), "{stats:?}, expected {deviation}");
            }
        }
    }
}

/// Mean and deviation equal those with explicit weights.
#[test]
fn decaying_memories_are_weighted_means() {
    let decay = Decay::new(50, ms(10_000)).expect("a memory");
    assert_eq!(decay.slots(), 0, "it needs no ring buffer");

    let mut stats = DecayStats::default();
    let mut weighted: Vec<(f64, f64)> = Vec::new();
    let mut chance = Rng::new(8);
    for nth in 1..=400_u32 {
        #[allow(clippy::cast_precision_loss, reason = "less than a second")]
        let interval = chance.below(1_000_000_000) as f64;
        #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it was whole")]
        decay.push(&mut stats, &mut [], interval as u64);
        assert_eq!(decay.len(&stats), nth.min(50));
        let share = 1.0 / f64::from(nth.min(50));
        for (weight, _) in &mut weighted {
            *weight *= 1.0 - share;
        }
        weighted.push((share, interval));
        let mean: f64 = weighted.iter().map(|(weight, interval)| weight * interval).sum();
        let variance: f64 =
            weighted.iter().map(|(weight, interval)| weight * (interval - mean).powi(2)).sum();
        let off = (decay.mean(&stats) / mean - 1.0).abs().max(if nth < 2 {
            decay.deviation(&stats)
        } else {
            (decay.deviation(&stats) / variance.sqrt() - 1.0).abs()
        });
        assert!(off <= 1e-9, "{} and {mean} after {nth}", decay.mean(&stats));
    }

    let before = stats;
    let learned = decay.push(&mut stats, &mut [], 10_000_000_001);
    assert_eq!(learned, Learned::Dropped);
    assert_eq!(stats, before);
}

#[test]
fn a_decaying_model_expects_the_mean_interval() {
    let model = Normal::new(Decay::new(50, ms(1_000)).unwrap(), ms(10), ms(100)).unwrap();
    let mut peer = Peer::new(model.into());
    peer.receives(Trace::INTERVAL);

    let expected = peer.model.expected(&peer.stats);
    assert!((expected - 1e8).abs() < 1.0, "{expected} ns");
}

#[test]
fn empty_windows_have_no_statistics() {
    let window = window(10, ms(1_000));
    let mut stats = WindowStats::default();
    let mut ring = vec![0; 10];
    let known = |stats: &WindowStats| (window.len(stats), window.mean(stats), window.deviation(stats));
    assert_eq!(known(&stats), (0, 0.0, 0.0));

    // Two heartbeats at the same time have an interval of zero.
    window.push(&mut stats, &mut ring, 0);
    assert_eq!(known(&stats), (1, 0.0, 0.0));
    window.push(&mut stats, &mut ring, 1_000_000_000);
    assert_eq!(known(&stats), (2, 5e8, 5e8));
}

/// If all durations are multiplied by a power of two, so are the results.
#[test]
fn spans_may_be_of_any_scale() {
    for bits in 1..8_u32 {
        let scaled = |span: u64| Duration::from_millis(span << bits);
        let small = window(100, ms(1_000));
        let large = window(100, scaled(1_000));
        assert_eq!(large.unit(), small.unit() << bits);
        let pairs: [[AnyModel; 2]; 5] = [
            [
                Normal::new(small, ms(4), ms(100)).expect("a model").into(),
                Normal::new(large, scaled(4), scaled(100)).expect("a model").into(),
            ],
            [
                Exponential::new(small, ms(100)).expect("a model").with_weight(3).into(),
                Exponential::new(large, scaled(100)).expect("a model").with_weight(3).into(),
            ],
            [
                Tail::new(small, ms(4), ms(100)).expect("a model").into(),
                Tail::new(large, scaled(4), scaled(100)).expect("a model").into(),
            ],
            [
                Chen::new(100, ms(100), ms(4)).expect("a model").into(),
                Chen::new(100, scaled(100), scaled(4)).expect("a model").into(),
            ],
            [
                Timeout::new(ms(300)).expect("a model").into(),
                Timeout::new(scaled(300)).expect("a model").into(),
            ],
        ];
        for [small, large] in pairs {
            let [mut one, mut other] = [small, large].map(Peer::new);
            let mut chance = Rng::new(u64::from(bits));
            for nth in 0..300 {
                let trace = if nth % 150 < 75 { Trace::Losses } else { Trace::Jitter };
                let mut sample = trace.sample(&mut chance, nth, 300);
                // Use whole units, so that nothing is rounded.
                sample.interval &= !0xffff;
                one.observes(sample);
                sample.interval <<= bits;
                other.observes(sample);
                let silence = chance.below(1 << 32) & !0xffff;
                let phi = (one.phi(silence), other.phi(silence << bits));
                // The duration of a lost heartbeat is rounded to whole nanoseconds.
                let off = if matches!(small, AnyModel::Tail(_)) { 1e-6 * phi.0 } else { 0.0 };
                assert!((phi.0 - phi.1).abs() <= off, "{small:?}, {bits}: {phi:?} after {silence}");
            }
        }
    }
}

/// Invalid models are rejected with the reason, not adjusted.
#[test]
fn invalid_models_are_rejected() {
    let day = Window::LONGEST_MAX;
    let zero = Duration::ZERO;
    let longer = day + Duration::from_nanos(1);
    let second = ms(1_000);
    let usual = window(100, second);

    assert_eq!(Timeout::new(second).map(|model| model.slots()), Ok(0), "it needs no ring buffer");
    assert_eq!(Window::new(0, second), Err(WindowError::Samples { samples: 0 }));
    assert_eq!(Window::new(4_097, second), Err(WindowError::Samples { samples: 4_097 }));
    for longest in [zero, longer, Duration::MAX] {
        assert_eq!(Window::new(1, longest), Err(WindowError::Longest { longest }));
        assert_eq!(Decay::new(1, longest), Err(DecayError::Longest { longest }));
        assert!(Timeout::new(longest).is_err_and(|error| error.timeout == longest));
        let interval = longest;
        assert_eq!(Chen::new(1, interval, second), Err(ChenError::Interval { interval }));
        let margin = longest;
        assert_eq!(Chen::new(1, second, margin), Err(ChenError::Margin { margin }));
        let shift = longest;
        let shifted = Chen::new(1, second, second).and_then(|model| model.with_shift(shift));
        assert_eq!(shifted, Err(ChenError::Shift { shift }));
        let deviation_min = longest;
        let error = NormalError::DeviationMin { deviation_min };
        assert_eq!(Normal::new(usual, deviation_min, ms(100)), Err(error));
        let error = TailError::DeviationMin { deviation_min };
        assert_eq!(Tail::new(usual, deviation_min, ms(100)), Err(error));
    }

    assert_eq!(Decay::new(0, second), Err(DecayError::Samples));
    assert_eq!(Chen::new(0, second, second), Err(ChenError::Samples { samples: 0 }));
    assert_eq!(Tail::new(window(15, second), second, ms(1)), Err(TailError::Samples { samples: 15 }));
    for first in [zero, second, day, longer, Duration::MAX] {
        assert_eq!(Normal::new(usual, second, first), Err(NormalError::First { first }));
        assert_eq!(Tail::new(usual, second, first), Err(TailError::First { first }));
    }
    for first in [zero, longer, Duration::MAX] {
        assert!(Exponential::new(usual, first).is_err_and(|error| error.first == first));
    }
    let paused = Normal::new(usual, second, ms(100)).and_then(|model| model.with_pause(longer));
    assert_eq!(paused, Err(NormalError::Pause { pause: longer }));
    for phi in [0.0, -0.0, -1.0, f64::NAN, f64::INFINITY, 9e-7, 1.1e6] {
        assert!(Threshold::new(phi).is_err_and(|error| error.phi.to_bits() == phi.to_bits()));
    }

    // Values at the limits are valid.
    let fits = Normal::new(window(1, day), day, day * 4 / 5).and_then(|model| model.with_pause(day));
    assert!(fits.is_ok_and(|model| model.slots() == 1));
    assert!(Chen::new(1, Duration::from_nanos(1), day).is_ok());
}
