//! The check of an overdue peer, which keeps a local pause from causing its suspicion.
//!
//! A monitor that slept until a peer's first level could not tell whether it had been running meanwhile, or
//! whether that peer's heartbeats wait in a backlog. So it also wakes as soon as a heartbeat is overdue. If
//! that wake is on time, nothing changes. If it is too late, the level is postponed to read the backlog.
//! A level that became due during a pause is postponed in the same way.

use alloc::vec;

use super::{config::Config, pause::OwnTime, peers::Peer, state::Monitor};
use crate::{Model, grain::grain};

/// The timing of a check, in nanoseconds.
pub(super) struct Check {
    /// The silence at which the heartbeat is overdue.
    pub(super) overdue: u64,
    /// The least time between the check and the first level.
    reading: u64,
}

impl Check {
    /// Divides the margin between the expected heartbeat and the first level, which is at `timeout`. At most
    /// half of it passes before the check, and at least a quarter remains for a driver that wakes late.
    #[inline]
    pub(super) fn new<M: Model>(model: &M, stats: &M::Stats, timeout: u64, stall: u64) -> Self {
        let expected = expected_interval(model, stats, timeout);
        let margin = timeout - expected;
        Self { overdue: expected + (margin / 2).min(stall / 4), reading: (margin / 4).min(stall) }
    }
}

/// The silence at which the next heartbeat is expected. It is at most `timeout`, that of the first level.
#[inline]
fn expected_interval<M: Model>(model: &M, stats: &M::Stats, timeout: u64) -> u64 {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "saturation is intended")]
    let expected = model.expected(stats) as u64;
    // A fixed timeout knows no interval and has no margin. Assume that it tolerates a lost heartbeat.
    if timeout.saturating_sub(expected) < grain(timeout) { timeout / 2 } else { expected }
}

/// The interval that the model expects before it has learned any.
pub(super) fn initial_interval<M: Model>(config: &Config<M>) -> u64 {
    let stats = config.model.start(&mut vec![0; config.model.slots()]);
    let timeout = config.levels.first().map_or(0, |level| config.model.timeout(&stats, level));
    expected_interval(&config.model, &stats, timeout)
}

impl<M: Model> Monitor<M> {
    /// Checks a peer whose timer has expired. The timer then waits for its next level.
    pub(super) fn check(&mut self, number: u32) {
        let Some(peer) = self.peers.get(number) else { return };
        let due = self.due_after_check(peer);

        let Some((peer, _)) = self.peers.get_mut(number) else { return };
        peer.due = due;
        peer.check_lead = 0;
        self.timers.set(number, due.0);
    }

    /// The instant of a peer's next level, if no further step is late.
    pub(super) fn due_after_check(&self, peer: &Peer<M::Stats>) -> OwnTime {
        if !peer.awaits_check() {
            return self.clock.after_grace(peer.due);
        }

        let timeout = peer.due.since(peer.last);
        let check = Check::new(&self.config.model, &peer.stats, timeout, self.stall);

        // Heartbeats may have been lost during a pause, so the next one has a whole interval to arrive.
        let overdue_after_pause = self.clock.resumed().plus(check.overdue);
        let reading_from = self.clock.after_grace(self.clock.own_now()).max(overdue_after_pause);
        peer.due.max(reading_from.plus(check.reading))
    }
}
