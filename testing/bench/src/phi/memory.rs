//! Keeps detectors in memory, so that the caller can measure their size.

use core::{hint::black_box, time::Duration};

use quorate_phi_detector::{Detector, Time};

use super::{
    check::TimedDetector,
    peers::{PekkoPort, PhiAccrual, PingDetector},
    single::{DEVIATION_MIN, FIRST_INTERVAL, decaying, normal},
};

/// The number of detectors of each kind.
pub const DETECTORS: usize = 1_000;

/// Enough heartbeats to fill the largest window.
const HEARTBEATS: u64 = 1_100;
const SECOND: u64 = 1_000_000_000;

/// The name of a kind of detector, and a function that keeps [`DETECTORS`] of them in memory. The function
/// calls its argument twice: when their windows are full, and after one more heartbeat for each.
pub type SizedDetector = (&'static str, fn(&mut dyn FnMut()));

/// The detectors whose memory is measured.
pub const SIZED_DETECTORS: [SizedDetector; 6] = [
    ("Normal, 100", |measure| keep(|| Detector::new(normal(100), Time::ZERO), measure)),
    ("Normal, 1000", |measure| keep(|| Detector::new(normal(1_000), Time::ZERO), measure)),
    ("Normal, decaying", |measure| keep(|| Detector::new(decaying(100), Time::ZERO), measure)),
    ("phi-accrual-failure-detector, 100", |measure| {
        keep(|| PekkoPort::new(100, DEVIATION_MIN, Duration::ZERO, FIRST_INTERVAL), measure);
    }),
    ("phi-detector", |measure| keep(|| PingDetector::new(FIRST_INTERVAL), measure)),
    ("phi-accrual, 100", |measure| keep(|| PhiAccrual::new(100), measure)),
];

fn keep<T: TimedDetector>(new: impl Fn() -> T, measure: &mut dyn FnMut()) {
    let mut detectors: Vec<T> = (0..DETECTORS).map(|_| new()).collect();
    for second in 0..HEARTBEATS {
        for detector in &mut detectors {
            detector.heartbeat(second * SECOND);
        }
    }
    measure();

    for detector in &mut detectors {
        detector.heartbeat(HEARTBEATS * SECOND);
    }
    measure();

    drop(black_box(detectors));
}
