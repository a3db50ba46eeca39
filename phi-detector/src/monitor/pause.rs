//! The monitor's own clock, which stops while the whole node is paused, because silences during a pause say
//! nothing about peers.

use core::time::Duration;

use quorate_machine::{Clock, Time};

use crate::nanos::nanos;

/// A clock that each pause sets back. It starts at [`EPOCH`] nanoseconds, so that a pause longer than its
/// running time does not make it negative.
#[derive(Clone, Copy, Debug)]
pub(super) struct PausableClock {
    clock: Clock,
    started: Time,
    /// The current time.
    latest: u64,
    /// The total time by which the clock has been set back.
    paused: u64,
    /// The end of the latest pause, including the time to read its backlog. Intervals that began earlier are
    /// not learned.
    pause_end: u64,
}

impl PausableClock {
    pub(super) const fn starting(now: Time) -> Self {
        Self { clock: Clock::starting(now), started: now, latest: EPOCH, paused: 0, pause_end: 0 }
    }

    /// Advances to `now`, or to the latest instant so far if that is later.
    pub(super) fn advance(&mut self, now: Time) -> Time {
        let now = self.clock.advance(now);
        self.latest = self.at(now);
        now
    }

    /// The latest instant of the driver's clock.
    pub(super) const fn seen(&self) -> Time {
        self.clock.latest()
    }

    /// The current time.
    pub(super) const fn latest(&self) -> u64 {
        self.latest
    }

    /// The time at a future instant of the driver's clock, if there is no pause until then.
    pub(super) fn at(&self, now: Time) -> u64 {
        let run = now.as_nanos().saturating_sub(self.started.as_nanos());
        EPOCH.saturating_add(run).saturating_sub(self.paused)
    }

    /// Converts an instant to the driver's clock.
    pub(super) fn driver_time(&self, own: u64) -> Option<Time> {
        let run = match own.checked_sub(EPOCH) {
            Some(shown) => shown.checked_add(self.paused)?,
            None => self.paused.saturating_sub(EPOCH - own),
        };
        self.started.as_nanos().checked_add(run).map(Time::from_nanos)
    }

    /// The running time until `now`, without pauses.
    pub(super) fn awake(&self, now: Time) -> Duration {
        Duration::from_nanos(self.at(now).saturating_sub(EPOCH))
    }

    /// Records a pause of `span` that has just ended, followed by `grace` to read the backlog.
    pub(super) fn pause(&mut self, now: Time, span: Duration, grace: Duration) {
        self.paused = self.paused.saturating_add(nanos(span)).saturating_add(nanos(grace));
        // Heartbeats that were received before this call may have a later time than the clock has now.
        let end = self.at(now + grace).max(self.latest.saturating_add(1));
        self.pause_end = self.pause_end.max(end);
        self.latest = self.at(now);
    }

    /// Whether there was no pause since this instant.
    pub(super) fn no_pause_since(&self, own: u64) -> bool {
        own >= self.pause_end
    }
}

/// The initial time, 146 years.
const EPOCH: u64 = 1 << 62;
