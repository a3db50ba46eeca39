//! Keeps detectors in memory, so that the caller can measure their size.

use core::{hint::black_box, time::Duration};

use quorate_machine::Time;
use quorate_phi_detector::{Detector, Model};

use super::{
    peers::{Accrual, Approximate, Pekko},
    single::{DEVIATION_MIN, FIRST, decaying, normal},
};

/// The names for [`keep_in_memory`].
pub const SIZED: [&str; 6] = [
    "Normal, 100",
    "Normal, 1000",
    "Normal, decaying",
    "phi-accrual-failure-detector, 100",
    "phi-detector",
    "phi-accrual, 100",
];

/// Creates detectors that have heard 1,100 heartbeats each, to measure their memory. Calls `filled` before
/// the last heartbeat of each, and `done` while all of them are in memory.
pub fn keep_in_memory(name: &str, count: usize, filled: &mut dyn FnMut(), done: &mut dyn FnMut()) {
    fn all<T>(
        count: usize,
        new: impl Fn() -> T,
        mut heartbeat: impl FnMut(&mut T, u64),
        calls: [&mut dyn FnMut(); 2],
    ) {
        let [filled, done] = calls;
        let mut peers: Vec<T> = (0..count).map(|_| new()).collect();
        for beat in 0..1_100 {
            for peer in &mut peers {
                heartbeat(peer, beat * 1_000_000_000);
            }
        }
        filled();
        for peer in &mut peers {
            heartbeat(peer, 1_100_000_000_000);
        }
        done();
        drop(black_box(peers));
    }
    fn own<M: Model>(count: usize, model: &M, calls: [&mut dyn FnMut(); 2]) {
        let beat = |detector: &mut Detector<M>, now| _ = detector.heartbeat(Time::from_nanos(now));
        all(count, || Detector::new(model.clone()), beat, calls);
    }
    let calls: [&mut dyn FnMut(); 2] = [filled, done];
    match name {
        "Normal, 100" => own(count, &normal(100), calls),
        "Normal, 1000" => own(count, &normal(1_000), calls),
        "Normal, decaying" => own(count, &decaying(100), calls),
        "phi-accrual-failure-detector, 100" => {
            let new = || Pekko::new(100, DEVIATION_MIN, Duration::ZERO, FIRST);
            all(count, new, |other, now| other.heartbeat(now), calls);
        }
        "phi-detector" => all(count, || Approximate::new(FIRST), Approximate::heartbeat, calls),
        _ => all(count, || Accrual::new(100), Accrual::heartbeat, calls),
    }
}
