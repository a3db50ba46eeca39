//! The times at which a node wants to be woken.

use core::hash::{Hash, Hasher};

use quorate_machine::Time;

/// When the next flush and the next tick are due. Scheduling one again never postpones it.
#[derive(Clone, Debug)]
pub(super) struct Timers {
    flush_at: Option<Time>,
    tick_at: Option<Time>,
}

impl Timers {
    /// The first tick is due immediately.
    pub(super) fn starting(now: Time) -> Self {
        Self { flush_at: None, tick_at: Some(now) }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        match (self.flush_at, self.tick_at) {
            (Some(flush), Some(tick)) => Some(flush.min(tick)),
            (flush, tick) => flush.or(tick),
        }
    }

    pub(super) fn schedule_flush(&mut self, at: Time) {
        self.flush_at = Some(self.flush_at.map_or(at, |before| before.min(at)));
    }

    pub(super) fn schedule_tick(&mut self, at: Time) {
        self.tick_at = Some(self.tick_at.map_or(at, |before| before.min(at)));
    }

    pub(super) fn is_flush_scheduled(&self) -> bool {
        self.flush_at.is_some()
    }

    /// Whether a flush is due. If so, it is no longer scheduled.
    pub(super) fn take_due_flush(&mut self, now: Time) -> bool {
        take_due(&mut self.flush_at, now)
    }

    /// Whether a tick is due. If so, it is no longer scheduled.
    pub(super) fn take_due_tick(&mut self, now: Time) -> bool {
        take_due(&mut self.tick_at, now)
    }

    pub(super) fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.flush_at.is_some(), self.tick_at.is_some()).hash(&mut hasher);
    }
}

fn take_due(timer: &mut Option<Time>, now: Time) -> bool {
    let is_due = timer.is_some_and(|at| at <= now);
    if is_due {
        *timer = None;
    }
    is_due
}
