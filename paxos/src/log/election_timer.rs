//! The randomized election timeout.

use core::{ops::Range, time::Duration};

use quorate_machine::{Rng, Time};

/// Runs on every node but the leader. A node that is not a voter retries its catch-up when it expires.
#[derive(Clone, Debug)]
pub(crate) struct ElectionTimer {
    /// From the setting `election_timeout` to twice as long.
    range: Range<Duration>,
    /// Drawn again for each ballot and each election, but not for each message of a leader.
    timeout: Duration,
    deadline: Time,
}

impl ElectionTimer {
    pub(crate) fn start(now: Time, minimum: Duration, rng: &mut Rng) -> Self {
        let range = minimum..minimum.saturating_mul(2);
        let mut timer = Self { range, timeout: minimum, deadline: now };
        timer.restart_randomized(now, rng);
        timer
    }

    pub(crate) const fn deadline(&self) -> Time {
        self.deadline
    }

    /// Restarts the timer with the same timeout.
    #[inline]
    pub(crate) fn restart(&mut self, now: Time) {
        self.deadline = now + self.timeout;
    }

    /// Restarts the timer with a new random timeout, which makes competing candidates rare.
    pub(crate) fn restart_randomized(&mut self, now: Time, rng: &mut Rng) {
        self.timeout = rng.span(self.range.clone());
        self.restart(now);
    }

    pub(crate) const fn expire_at(&mut self, deadline: Time) {
        self.deadline = deadline;
    }

    /// From now on, each draw yields this timeout.
    #[cfg(feature = "_lessons")]
    pub(crate) fn fix(&mut self, timeout: Duration) {
        self.range = timeout..timeout;
    }
}
