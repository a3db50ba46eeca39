//! The randomized election timeout (Raft §5.2).

use core::{ops::Range, time::Duration};

use quorate_machine::{Rng, Time};

/// Runs on every node but the leader.
#[derive(Clone, Debug)]
pub(crate) struct ElectionTimer {
    rng: Rng,
    /// From the setting `election_timeout` to twice as long.
    range: Range<Duration>,
    /// Drawn again for each term and each election, but not for each message of a leader.
    timeout: Duration,
    deadline: Time,
}

impl ElectionTimer {
    pub(crate) fn start(now: Time, minimum: Duration, rng: Rng) -> Self {
        let range = minimum..minimum.saturating_mul(2);
        let mut timer = Self { rng, range, timeout: minimum, deadline: now };
        timer.restart_randomized(now);
        timer
    }

    pub(crate) const fn deadline(&self) -> Time {
        self.deadline
    }

    /// Restarts the timer with the same timeout.
    pub(crate) fn restart(&mut self, now: Time) {
        self.deadline = now + self.timeout;
    }

    /// Restarts the timer with a new random timeout, which makes split votes rare.
    pub(crate) fn restart_randomized(&mut self, now: Time) {
        self.randomize();
        self.restart(now);
    }

    /// Draws the timeout for later restarts. The deadline stays.
    pub(crate) fn randomize(&mut self) {
        self.timeout = self.rng.span(self.range.clone());
    }

    pub(crate) const fn expire(&mut self, now: Time) {
        self.deadline = now;
    }

    pub(crate) const fn stop(&mut self) {
        self.deadline = Time::MAX;
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.deadline == Time::MAX
    }

    /// From now on, each draw yields this timeout.
    #[cfg(feature = "_lessons")]
    pub(crate) fn fix(&mut self, timeout: Duration) {
        self.range = timeout..timeout;
    }
}
