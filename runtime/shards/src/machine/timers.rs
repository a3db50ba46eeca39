//! When each pending call is sent next, or times out.

use quorate_machine::Time;

use crate::queue_map::QueueMap;

/// A timer queue of call numbers. A new call is due immediately, and its retry much later. With a queue for
/// each kind, nearly all timers are added in order.
#[derive(Clone, Default)]
pub(super) struct Timers {
    new: QueueMap<(Time, u64), ()>,
    retries: QueueMap<(Time, u64), ()>,
}

impl Timers {
    pub(super) fn add_new(&mut self, now: Time, number: u64) {
        self.new.insert((now, number), ());
    }

    pub(super) fn add(&mut self, at: Time, number: u64) {
        self.retries.insert((at, number), ());
    }

    pub(super) fn cancel(&mut self, at: Time, number: u64) {
        if self.new.remove((at, number)).is_none() {
            self.retries.remove((at, number));
        }
    }

    #[inline]
    pub(super) fn deadline(&self) -> Option<Time> {
        self.first().map(|(at, _)| at)
    }

    pub(super) fn pop_due(&mut self, now: Time) -> Option<u64> {
        let (at, number) = self.first()?;
        if now < at {
            return None;
        }
        self.cancel(at, number);
        Some(number)
    }

    #[inline]
    fn first(&self) -> Option<(Time, u64)> {
        match (self.new.first_key(), self.retries.first_key()) {
            (Some(new), Some(retry)) => Some(new.min(retry)),
            (new, retry) => new.or(retry),
        }
    }
}
