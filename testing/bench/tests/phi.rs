//! Demonstrates the defects and trade-offs of other failure detectors. If one changes, its test fails, and the
//! documentation must change.

use core::{
    f64::consts::{LOG10_2, LOG10_E},
    time::Duration,
};
use std::panic;

use phi_accrual::PhiFailureDetector;
use phi_detector::PingWindow;
use quorate_bench::phi::{PekkoPort, PhiAccrual, PingDetector, TRACES, calibrated, candidates, evaluate};
use quorate_machine::Time;
use quorate_phi_detector::{Detector, Threshold, memory::Window, model::Normal};

const SECOND: u64 = 1_000_000_000;
const MS: u64 = 1_000_000;

fn near(found: [f64; 3], wanted: [f64; 3]) -> bool {
    found.iter().zip(wanted).all(|(found, wanted)| (found - wanted).abs() < 1e-5)
}

fn pekko(pause: Duration) -> PekkoPort {
    PekkoPort::new(100, Duration::from_millis(100), pause, Duration::from_secs(1))
}

/// Our detector with the same configuration.
fn normal() -> Detector<Normal> {
    let window = Window::new(100, Duration::from_secs(16)).expect("the number of samples is positive");
    let model = Normal::new(window, Duration::from_millis(100), Duration::from_secs(1));
    Detector::new(model.expect("the durations are valid"), Time::ZERO)
}

/// The milliseconds of silence after which it suspects a node, after this number of heartbeats one second
/// apart.
fn timeout(heartbeats: u64, pause: Duration) -> u64 {
    let detector = pekko(pause);
    (1..=heartbeats).for_each(|beat| detector.heartbeat(beat * SECOND));
    (0..60_000).find(|silence| !detector.is_available(heartbeats * SECOND + silence * MS)).unwrap_or(u64::MAX)
}

/// Those of 4,000 heartbeats, one second apart, before which it suspects the node.
fn false_positives(pause: Duration) -> Vec<u64> {
    let detector = pekko(pause);
    let mut suspected_at = vec![];
    for beat in 1..=4_000 {
        if !detector.is_available(beat * SECOND) {
            suspected_at.push(beat);
        }
        detector.heartbeat(beat * SECOND);
    }
    suspected_at
}

/// It divides by all heartbeats that it ever received, including those that have left its window.
#[test]
fn phi_accrual_failure_detector_forgets_that_its_window_is_full() {
    let none = Duration::ZERO;
    let found = [99, 150, 1_000, 2_000, 2_700, 2_829].map(|heartbeats| timeout(heartbeats, none));
    assert_eq!(found, [1_523, 3_134, 1_667, 1_189, 1_024, 1_001], "milliseconds, which should be the same");
    let paused = [99, 150, 1_000].map(|heartbeats| timeout(heartbeats, Duration::from_secs(3)));
    assert_eq!(paused, [4_523, 6_134, 4_667]);

    // Ours waits for the same 1,561 ms, as soon as the two assumed intervals have left the window.
    let mut ours = normal();
    for beat in 1..=5_000 {
        ours.heartbeat(Time::from_nanos(beat * SECOND));
        if [150, 1_000, 2_829, 5_000].contains(&beat) {
            let due = ours.deadline(&Threshold::new(8.0).unwrap()).unwrap();
            assert_eq!(
                due.since(Time::from_nanos(beat * SECOND)).as_micros(),
                1_561_200,
                "{beat} heartbeats"
            );
        }
    }

    // Without a pause, it suspects a perfect node at every heartbeat, forever. Its default pause prevents that.
    assert_eq!(false_positives(none), (2_832..=4_000).collect::<Vec<u64>>());
    assert!(false_positives(Duration::from_secs(3)).is_empty());
}

/// The mean is the number of heartbeats per millisecond.
#[test]
fn phi_accrual_inverts_its_mean() {
    let mut detector = PhiAccrual::new(10);
    (1..=100).for_each(|beat| detector.heartbeat(beat * SECOND));
    let phis = [100, 1_000, 5_000].map(|silence| detector.phi(100 * SECOND + silence * MS));
    // The expected interval is almost zero, so a perfect node is always suspicious.
    assert!(near(phis, [0.337_122, 0.799_508, 7.299_959]), "{phis:?}");

    let mut once = PhiAccrual::new(10);
    once.heartbeat(SECOND);
    assert!(once.phi(2 * SECOND).is_nan(), "it has no φ after a single heartbeat");

    let mut ours = normal();
    ours.heartbeat(Time::from_nanos(SECOND));
    assert!(ours.phi(Time::from_nanos(2 * SECOND)) > 0.0);
}

#[test]
fn phi_accrual_overflows_if_the_clock_goes_back() {
    let mut detector = PhiFailureDetector::new();
    (1..=10).for_each(|beat| detector.heartbeat(beat * 1_000));
    let outcome = panic::catch_unwind(move || detector.phi(9_999));
    assert_eq!(outcome.is_err(), cfg!(debug_assertions), "it panics where overflows are checked");
}

/// This is by design: to save memory, it stores no intervals.
#[test]
fn phi_detector_forgets_old_intervals_slowly() {
    let ms = Duration::from_millis;
    let mut window = PingWindow::new(ms(100));
    (0..20_000).for_each(|_| window.add_ping(ms(100)));
    (0..20_000).for_each(|_| window.add_ping(ms(1_000)));
    // Each of the last 20,000 intervals was a second.
    assert_eq!((window.normal_dist().mu(), window.normal_dist().sigma()), (ms(878), ms(307)));

    let mut window = PingWindow::new(ms(5_000));
    (0..1_000).for_each(|_| window.add_ping(ms(100)));
    // One interval in a thousand was different. The deviation stays as it was while the mean was still far
    // off.
    assert_eq!((window.normal_dist().mu(), window.normal_dist().sigma()), (ms(104), ms(124)));
}

#[test]
fn the_logistic_approximation_overstates_phi_in_the_tail() {
    let mut peer_detector = PingDetector::new(Duration::from_secs(1));
    (1..=100).for_each(|beat| peer_detector.heartbeat(beat * SECOND));
    let last = 100 * SECOND;

    // Its deviation is a millisecond, the smallest possible one.
    let phis = [1_005, 1_010, 1_021].map(|silence| peer_detector.phi(last + silence * MS));
    assert!(near(phis, [7.299_947, 37.584_713, 298.386_943]), "{phis:?}");
    let deviations = |phi| Threshold::new(phi).unwrap().deviations();
    let exact = [6.542_646, 23.118_053, 97.484_222].map(deviations);
    assert!(near(exact, [5.0, 10.0, 21.0]), "{exact:?}");
    assert!(peer_detector.phi(last + 1_022 * MS).is_infinite());

    // So at the threshold of 8, which is Akka's default, exact φ is 7.06.
    let approximate = |late: f64| late * (1.5976 + 0.070_566 * late * late) * LOG10_E;
    assert!((approximate(5.225_99) - 8.0).abs() < 1e-3);
    assert!((deviations(7.062_4) - 5.225_99).abs() < 1e-3);
}

#[test]
fn an_acceptable_pause_keeps_phi_at_zero_until_it_ends() {
    let pekko = pekko(Duration::from_secs(3));
    (1..=50).for_each(|beat| pekko.heartbeat(beat * SECOND));
    let phis = [2_000, 3_000, 4_000].map(|silence| pekko.phi(50 * SECOND + silence * MS));
    assert!(near(phis, [0.0, 0.0, LOG10_2]), "{phis:?}");
    // A second later φ is beyond every threshold.
    assert!(pekko.phi(55 * SECOND) > 37.0);
}

#[test]
fn the_accuracy_figures_are_deterministic() {
    let [lan, ..] = TRACES;
    let candidate = candidates().into_iter().nth(1).unwrap();
    let figures = || format!("{:?}", calibrated(&evaluate(&candidate, &lan, 2, 2_000)));
    assert_eq!(figures(), figures());
}
