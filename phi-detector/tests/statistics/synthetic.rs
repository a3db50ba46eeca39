//! Synthetic heartbeats, compared with the formulas that generate them.

use core::time::Duration;

use quorate_machine::{Chance, Rng, Time};
use quorate_phi_detector::trace::{Arrival, Loss, Pace, Spread, Stalls, Trace, TraceConfig, TraceError};

const BEATS: usize = 20_000;

fn arrivals(config: &TraceConfig, seed: u64) -> Vec<Arrival> {
    let trace = Trace::new(config.clone(), seed).unwrap();
    trace.take(BEATS).collect()
}

fn named() -> [(&'static str, TraceConfig); 4] {
    [
        ("LAN", TraceConfig::lan()),
        ("WAN", TraceConfig::wan()),
        ("cloud", TraceConfig::cloud()),
        ("shifting", TraceConfig::shifting()),
    ]
}

#[test]
fn traces_are_the_same_from_the_same_seed() {
    for (name, config) in named() {
        let heartbeats = arrivals(&config, 1);
        assert_eq!(heartbeats, arrivals(&config, 1), "{name}");
        assert_ne!(heartbeats, arrivals(&config, 2), "{name}");
        assert_eq!(heartbeats.len(), BEATS, "{name}");
        assert!(heartbeats.is_sorted_by_key(|heartbeat| heartbeat.at), "{name}");
        assert!(heartbeats.iter().all(|heartbeat| heartbeat.sent <= heartbeat.at), "{name}");

        let mut sent = heartbeats.clone();
        sent.sort_by_key(|heartbeat| heartbeat.stamp);
        assert!(
            sent.is_sorted_by(|one, other| one.stamp < other.stamp && one.sent < other.sent),
            "{name}: not in order"
        );

        // A change of one part does not affect the others.
        let lossless = arrivals(&TraceConfig { loss: Loss::default(), ..config }, 1);
        let kept = heartbeats.iter().filter(|heartbeat| lossless.contains(heartbeat)).take(500).count();
        assert_eq!(kept, 500, "{name}");
        assert_eq!(
            lossless.iter().map(|heartbeat| heartbeat.stamp.sequence).max(),
            Some(BEATS as u64),
            "{name}"
        );
    }
}

/// Means and deviations, each within five standard errors. One in a million seeds would fail.
#[test]
fn traces_have_the_configured_distribution() {
    let ms = Duration::from_millis;
    let half = 0.5_f64;
    // Each distribution with its mean and standard deviation in milliseconds.
    let spreads = [
        (Spread::None, 0.0, 0.0),
        (Spread::Uniform { width: ms(12) }, 6.0, 12.0 / 12.0_f64.sqrt()),
        (Spread::Normal { deviation: ms(2) }, 12.0, 2.0),
        (Spread::Exponential { mean: ms(3) }, 3.0, 3.0),
        (
            Spread::LogNormal { median: ms(4), sigma: half },
            4.0 * (half * half / 2.0).exp(),
            4.0 * (half * half / 2.0).exp() * ((half * half).exp() - 1.0).sqrt(),
        ),
        (Spread::Pareto { scale: ms(10), shape: 6.0 }, 2.0, 10.0 / 5.0 * (6.0_f64 / 4.0).sqrt()),
    ];
    let count = f64::from(u32::try_from(BEATS).unwrap_or(0));
    for (spread, mean, deviation) in spreads {
        let config = TraceConfig { interval: ms(1_000), jitter: vec![spread], ..TraceConfig::default() };
        let jitter: Vec<f64> = arrivals(&config, 5)
            .iter()
            .map(|heartbeat| heartbeat.at.since(heartbeat.sent).as_secs_f64() * 1e3)
            .collect();
        let found = jitter.iter().sum::<f64>() / count;
        let strays = (jitter.iter().map(|jitter| (jitter - mean).powi(2)).sum::<f64>() / count).sqrt();
        // The deviation of the Pareto sample varies a lot, because of its heavy tail.
        let near = (found - mean).abs() <= 5.0 * deviation / count.sqrt() + 1e-6;
        assert!(near, "{spread:?} has a mean of {found} and a deviation of {strays}");
        assert!(
            (strays - deviation).abs() <= 0.1 * deviation + 1e-6,
            "{spread:?} has a mean of {found} and a deviation of {strays}"
        );
    }
}

/// A regime ends between two heartbeats with probability 1 − e^−0.1, and every second time the other one follows.
/// So 4,000 heartbeats see 190 changes on average, and 68 more or fewer are five standard deviations.
#[test]
fn regimes_last_for_the_configured_time() {
    let jitter = vec![Spread::None, Spread::Normal { deviation: Duration::from_millis(1) }];
    let config = TraceConfig { jitter, regime: Duration::from_secs(10), ..TraceConfig::default() };
    let trace = Trace::new(config, 1).unwrap().take(4_000);
    let is_delayed: Vec<bool> = trace.map(|heartbeat| heartbeat.at > heartbeat.sent).collect();

    let changes = is_delayed.windows(2).filter(|pair| pair[0] != pair[1]).count();
    assert!(changes.abs_diff(190) <= 68, "{changes} changes");
}

/// A sender sends its heartbeats in order and never two at once, however late it is and however short its
/// sleep.
#[test]
fn heartbeats_leave_in_order() {
    for (pace, interval, width) in [
        (Pace::Ticks, 100_000_000, 500_000_000),
        (Pace::Sleeps, 100_000_000, 500_000_000),
        (Pace::Sleeps, 0, 3),
    ] {
        let [interval, width] = [interval, width].map(Duration::from_nanos);
        let slack = Spread::Uniform { width };
        let mut sent = arrivals(&TraceConfig { pace, slack, interval, ..TraceConfig::default() }, 3);
        sent.sort_by_key(|heartbeat| heartbeat.stamp.sequence);
        let apart = sent.windows(2).map(|pair| pair[1].sent.since(pair[0].sent)).min().unwrap_or_default();
        assert!(!apart.is_zero(), "two are sent at once with {pace:?}, {interval:?} and {width:?}");
    }
}

#[test]
pub(crate) fn losses_and_stalls_have_the_configured_frequency() {
    let gilbert = Loss { begins: Chance::ppm(50_000), goes_on: Chance::ppm(750_000) };
    let config = TraceConfig { loss: gilbert, ..TraceConfig::default() };
    let sequences: Vec<u64> = arrivals(&config, 3).iter().map(|heartbeat| heartbeat.stamp.sequence).collect();
    let gaps: Vec<u64> = sequences
        .windows(2)
        .filter_map(|pair| if let [one, other] = pair { Some(other - one - 1) } else { None })
        .filter(|&gap| gap > 0)
        .collect();
    // A burst of losses follows one in twenty received heartbeats, and has a mean length of 4: 1,000 ± 31 ·
    // 5, and 4 ± 0.11 · 5.
    let lost: u64 = gaps.iter().sum();
    let bursts = gaps.len() as u64;
    assert!((845..=1_155).contains(&bursts), "{bursts} bursts of {lost} in all");
    assert!(lost * 100 >= bursts * 345, "{bursts} bursts of {lost} in all");
    assert!(lost * 100 <= bursts * 455, "{bursts} bursts of {lost} in all");

    // Ticks that pass during a stall are skipped.
    let stalls =
        Stalls { chance: Chance::ppm(100_000), length: Spread::Uniform { width: Duration::from_secs(5) } };
    for pace in [Pace::Ticks, Pace::Sleeps] {
        let stalled = arrivals(&TraceConfig { stalls, pace, ..TraceConfig::default() }, 3);
        let is_numbered =
            stalled.iter().zip(1..).all(|(heartbeat, number)| heartbeat.stamp.sequence == number);
        let took =
            stalled.last().map_or(Duration::ZERO, |heartbeat| heartbeat.at.since(Time::ZERO)).as_secs();
        // With `Ticks`, a stall of x seconds costs ⌊x⌋ ticks, 2 on average; with `Sleeps`, 2.5 seconds. Each
        // ± 5 deviations, of 1.6 s and √1,800 of them.
        let costs = if pace == Pace::Ticks { 4_000 } else { 5_000 };
        assert!(is_numbered, "{pace:?}: numbered: {is_numbered}, {took} seconds");
        assert!(took.abs_diff(20_000 + costs) <= 340, "{pace:?}: numbered: {is_numbered}, {took} seconds");
    }
}

#[test]
fn traces_handle_crashes_drift_and_extreme_settings() {
    let seconds = |count| Time::ZERO + Duration::from_secs(count);
    let drifting = TraceConfig { drift_ppm: -50_000, crash: Some(seconds(950)), ..TraceConfig::default() };
    let heartbeats = arrivals(&drifting, 1);
    let last = heartbeats.last().map(|heartbeat| (heartbeat.at, heartbeat.stamp.sequence));
    assert_eq!(last, Some((Time::from_nanos(949_050_000_000), 999)));

    let certain = Loss { begins: Chance::ALWAYS, goes_on: Chance::ALWAYS };
    assert!(
        arrivals(&TraceConfig { loss: certain, ..TraceConfig::default() }, 1).is_empty(),
        "a heartbeat came where all are lost"
    );

    let day = Spread::LONGEST;
    let endless = TraceConfig {
        interval: day,
        stalls: Stalls { chance: Chance::ALWAYS, length: Spread::Exponential { mean: day } },
        drift_ppm: TraceConfig::DRIFT_PPM_MAX,
        ..TraceConfig::default()
    };
    let count = Trace::new(endless, 1).unwrap().take(1_000_000).count();
    assert!(count < 1_000_000, "a trace ends with representable time");

    let refused = |config| Trace::new(config, 1).err();
    let long = day + Duration::from_nanos(1);
    let sane = TraceConfig::default;
    for (pace, slack) in [(Pace::Ticks, Spread::Uniform { width: day }), (Pace::Sleeps, Spread::None)] {
        let config = TraceConfig { interval: Duration::ZERO, pace, slack, ..sane() };
        assert_eq!(refused(config), Some(TraceError::Interval), "{pace:?}");
    }
    assert_eq!(refused(TraceConfig { transit: long, ..sane() }), Some(TraceError::Span { span: long }));
    for regimes in [0, 17] {
        let jitter = vec![Spread::None; regimes];
        assert_eq!(refused(TraceConfig { jitter, ..sane() }), Some(TraceError::Regimes { regimes }));
    }
    assert_eq!(
        refused(TraceConfig { drift_ppm: i32::MIN, ..sane() }),
        Some(TraceError::Drift { ppm: i32::MIN })
    );
    let slack = Spread::Pareto { scale: day, shape: 0.0 };
    assert_eq!(refused(TraceConfig { slack, ..sane() }), Some(TraceError::Shape { shape: 0.0 }));
    let slack = Spread::LogNormal { median: day, sigma: f64::NAN };
    assert!(refused(TraceConfig { slack, ..sane() }).is_some());

    // Every configuration that is not rejected generates heartbeats in order.
    let mut rng = Rng::new(6);
    for seed in 0..200 {
        let mut any = |bits: u64| Duration::from_nanos(rng.draw() >> (18 + rng.below(bits)));
        let spread = Spread::Pareto { scale: any(40).min(day), shape: 0.1 };
        let config = TraceConfig {
            interval: any(40).min(day),
            slack: spread,
            jitter: vec![Spread::Exponential { mean: any(40).min(day) }, spread],
            regime: any(40).min(day),
            ..sane()
        };
        let trace = Trace::new(config, seed).unwrap();
        assert!(
            trace.take(300).collect::<Vec<_>>().is_sorted_by_key(|heartbeat| heartbeat.at),
            "seed {seed}: not in order"
        );
    }
}
