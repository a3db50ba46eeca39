//! The randomized election timeout (Raft §5.2).

use core::time::Duration;

use quorate_machine::{Rng, Time};

/// Runs on every node but the leader.
#[derive(Clone, Debug)]
pub(crate) struct ElectionTimer {
    rng: Rng,
    /// The setting `election_timeout`.
    minimum: Duration,
    /// Between `minimum` and twice as long. Drawn again for each term and each election, but not for each
    /// message of a leader.
    timeout: Duration,
    deadline: Time,
}

impl ElectionTimer {
    pub(crate) fn start(now: Time, minimum: Duration, rng: Rng) -> Self {
        let mut timer = Self { rng, minimum, timeout: minimum, deadline: now };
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
        self.timeout = self.rng.span(self.minimum..self.minimum.saturating_mul(2));
    }

    pub(crate) const fn expire(&mut self, now: Time) {
        self.deadline = now;
    }
}
