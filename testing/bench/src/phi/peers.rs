//! The other crates, each with a clock that the caller sets.

use core::{cell::Cell, fmt, time::Duration};
use std::rc::Rc;

use phi_accrual::PhiFailureDetector;
use phi_accrual_failure_detector::{
    Builder, Clock, DefaultClock, Detector as _, FailureDetector, UnsyncState,
};
use phi_detector::PingWindow;

/// A clock that the caller sets.
struct ManualClock(Rc<Cell<u64>>);

impl Clock for ManualClock {
    type Timestamp = u64;

    fn timestamp(&self) -> u64 {
        self.0.get()
    }

    fn elapsed(before: &u64, after: &u64) -> Duration {
        Duration::from_nanos(after.saturating_sub(*before))
    }
}

/// `phi-accrual-failure-detector` 0.1, a port of Pekko's.
pub struct PekkoPort {
    now: Rc<Cell<u64>>,
    detector: FailureDetector<UnsyncState<ManualClock>>,
}

impl PekkoPort {
    /// A detector with this window, minimum deviation, pause and first interval.
    ///
    /// # Panics
    /// If the crate rejects the arguments.
    pub fn new(samples: usize, deviation_min: Duration, pause: Duration, first: Duration) -> Self {
        let now = Rc::new(Cell::new(0));
        let builder = Builder::<UnsyncState<DefaultClock>>::new()
            .max_sample_size(samples)
            .min_std_deviation(deviation_min)
            .acceptable_heartbeat_pause(pause)
            .first_heartbeat_estimate(first);
        let detector =
            builder.clock(ManualClock(Rc::clone(&now))).build().expect("a configuration of positive numbers");
        Self { now, detector }
    }

    /// Receives a heartbeat.
    pub fn heartbeat(&self, now: u64) {
        self.now.set(now);
        self.detector.heartbeat();
    }

    /// φ at this time.
    pub fn phi(&self, now: u64) -> f64 {
        self.now.set(now);
        self.detector.phi()
    }

    /// Whether φ is below 8, the default threshold.
    pub fn is_available(&self, now: u64) -> bool {
        self.now.set(now);
        self.detector.is_available()
    }
}

impl fmt::Debug for PekkoPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PekkoPort").field("now", &self.now).finish_non_exhaustive()
    }
}

/// `phi-detector` 0.4. It receives intervals, so the caller has to remember the last heartbeat.
pub struct PingDetector {
    window: PingWindow,
    last: Option<u64>,
}

impl PingDetector {
    /// A detector that expects this interval.
    pub fn new(first: Duration) -> Self {
        Self { window: PingWindow::new(first), last: None }
    }

    /// Receives a heartbeat.
    pub fn heartbeat(&mut self, now: u64) {
        if let Some(last) = self.last {
            self.window.add_ping(Duration::from_nanos(now.saturating_sub(last)));
        }
        self.last = Some(now);
    }

    /// φ at this time.
    pub fn phi(&self, now: u64) -> f64 {
        let silence = self.last.map_or(0, |last| now.saturating_sub(last));
        self.window.normal_dist().phi(Duration::from_nanos(silence))
    }

    /// The statistics of the intervals.
    pub const fn window(&self) -> &PingWindow {
        &self.window
    }
}

impl fmt::Debug for PingDetector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PingDetector").field("last", &self.last).finish_non_exhaustive()
    }
}

/// `phi-accrual` 0.1. It takes times in any unit. We use milliseconds, which fit its minimum deviation.
#[derive(Clone, Debug)]
pub struct PhiAccrual(PhiFailureDetector);

impl PhiAccrual {
    /// A detector with a window of this number of heartbeats.
    pub fn new(samples: usize) -> Self {
        Self(PhiFailureDetector::new().history_size(samples))
    }

    /// Receives a heartbeat.
    pub fn heartbeat(&mut self, now: u64) {
        self.0.heartbeat(now / 1_000_000);
    }

    /// φ at this time.
    pub fn phi(&mut self, now: u64) -> f64 {
        self.0.phi(now / 1_000_000)
    }
}
