//! The log's time without outages, which limits the time that this node puts into the log.
//!
//! While the log's time is ahead of the wall clock, a restarted node can only continue it from the last entry. If a
//! node that has kept running counted the outage, its next write would expire the locks of the others. A
//! [`LogClock`](super::log_clock::LogClock) recognizes an outage only afterwards, because lag looks the same at first.

use core::time::Duration;

use quorate_machine::Time;

use super::log_clock::Reading;

/// How long the clock keeps running without a leader, so that an ordinary election costs no time.
const GRACE: Duration = Duration::from_secs(1);

/// Follows the log's time, and pauses while this node has no leader, or does not run.
#[derive(Clone, Debug, Default)]
pub(super) struct PausedClock {
    reading: Option<Reading>,
    pauses_at: Time,
}

impl PausedClock {
    /// A reading that extrapolates to the time that the clock shows now.
    pub(super) fn reading(&self, now: Time) -> Option<Reading> {
        let reading = self.reading?;
        Some(Reading { at: reading.at + now.since(self.pauses_at), ms: reading.ms })
    }

    /// Sets the clock forward if it is behind the log's time `log_ms`.
    pub(super) fn observe(&mut self, now: Time, log_ms: u64) {
        self.skip_pause(now);
        if self.reading.is_none_or(|reading| reading.extrapolate(now) < log_ms) {
            self.reading = Some(Reading { at: now, ms: log_ms });
        }
    }

    /// Lets the clock run, because this node has a leader, and will notice its loss by `deadline`.
    pub(super) fn run_until(&mut self, now: Time, deadline: Time) {
        self.skip_pause(now);
        self.pauses_at = deadline.max(now) + GRACE;
    }

    fn skip_pause(&mut self, now: Time) {
        self.reading = self.reading(now);
        self.pauses_at = self.pauses_at.max(now);
    }
}
