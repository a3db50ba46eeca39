//! The hidden method for the lessons of `quorate-play`. It is not part of the public API.

use core::time::Duration;

use quorate_machine::Time;

use crate::state::Raft;

impl Raft {
    /// Replaces the random election timeout with this one, and restarts the timer.
    #[doc(hidden)]
    pub fn fix_election_timeout(&mut self, now: Time, timeout: Duration) {
        self.election_timer.fix(timeout);
        self.election_timer.restart_randomized(now);
    }
}
