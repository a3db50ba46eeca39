//! The clock of `quorate phi ping`.

use std::time::Duration;

use quorate_machine::Time;
use tokio::time::Instant;

/// A clock that omits the pauses of this process. No probes are sent during a pause, so its silence says
/// nothing about the target.
pub(super) struct RunningClock {
    started_at: Instant,
    paused: Duration,
}

impl RunningClock {
    pub(super) fn start() -> Self {
        Self { started_at: Instant::now(), paused: Duration::ZERO }
    }

    pub(super) fn now(&self) -> Time {
        Time::ZERO + self.started_at.elapsed().saturating_sub(self.paused)
    }

    /// The total length of all pauses.
    pub(super) const fn paused(&self) -> Duration {
        self.paused
    }

    /// When the clock will show `at`, if there is no pause until then.
    pub(super) fn instant(&self, at: Time) -> Instant {
        self.started_at + self.paused + at.since(Time::ZERO)
    }

    /// Omits the time since `at`.
    pub(super) fn set_back(&mut self, at: Time) {
        self.paused += self.now().since(at);
    }
}
