//! One interface for all detectors, and the check of their results. Their values of φ differ by design.

use quorate_machine::Time;
use quorate_phi_detector::{Detector, Model, Threshold};

use super::peers::{PekkoPort, PhiAccrual, PingDetector};

const HOUR: u64 = 3_600_000_000_000;

/// A detector of one peer. Times are in nanoseconds.
pub(super) trait TimedDetector: 'static {
    fn heartbeat(&mut self, now: u64);

    fn phi(&mut self, now: u64) -> f64;

    /// Whether φ is below 8.
    fn is_available(&mut self, now: u64) -> bool {
        self.phi(now) < 8.0
    }
}

/// Panics unless a detector trusts its peer at the last heartbeat, and suspects it an hour later.
pub(super) fn check(name: &str, detector: &mut impl TimedDetector, last: u64) {
    let trusts = detector.phi(last) < 1.0 && detector.is_available(last);
    assert!(trusts, "{name} suspects a peer at its heartbeat");

    let suspects = detector.phi(last + HOUR) >= 8.0 && !detector.is_available(last + HOUR);
    assert!(suspects, "{name} trusts a peer after an hour of silence");
}

impl<M: Model + 'static> TimedDetector for Detector<M> {
    fn heartbeat(&mut self, now: u64) {
        Self::heartbeat(self, Time::from_nanos(now));
    }

    fn phi(&mut self, now: u64) -> f64 {
        Self::phi(self, Time::from_nanos(now))
    }

    fn is_available(&mut self, now: u64) -> bool {
        Self::is_available(self, Time::from_nanos(now), &Threshold::default())
    }
}

impl TimedDetector for PekkoPort {
    fn heartbeat(&mut self, now: u64) {
        Self::heartbeat(self, now);
    }

    fn phi(&mut self, now: u64) -> f64 {
        Self::phi(self, now)
    }

    fn is_available(&mut self, now: u64) -> bool {
        Self::is_available(self, now)
    }
}

impl TimedDetector for PingDetector {
    fn heartbeat(&mut self, now: u64) {
        Self::heartbeat(self, now);
    }

    fn phi(&mut self, now: u64) -> f64 {
        Self::phi(self, now)
    }
}

impl TimedDetector for PhiAccrual {
    fn heartbeat(&mut self, now: u64) {
        Self::heartbeat(self, now);
    }

    fn phi(&mut self, now: u64) -> f64 {
        Self::phi(self, now)
    }
}
