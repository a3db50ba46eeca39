//! When a request is retransmitted, and which waiting command times out next.

use alloc::collections::VecDeque;
use core::time::Duration;

use quorate_machine::Time;

/// Exponential backoff for a request without a payload: two heartbeats at first, then twice as long each
/// time, so that a slow receiver is not flooded.
#[derive(Clone, Copy, Debug)]
pub struct Retry {
    at: Time,
    after: Duration,
}

impl Retry {
    /// For a request that was first sent at `sent_at`.
    pub fn new(sent_at: Time, heartbeat: Duration) -> Self {
        let after = heartbeat.saturating_mul(2);
        Self { at: sent_at + after, after }
    }

    /// When the next retransmission is due.
    pub const fn at(&self) -> Time {
        self.at
    }

    /// Whether to retransmit now. If so, schedules the next retransmission.
    #[inline]
    pub fn is_due(&mut self, now: Time) -> bool {
        if now < self.at {
            return false;
        }
        self.back_off(now);
        true
    }

    /// Schedules the retransmission after the one that is sent now.
    #[inline]
    pub fn back_off(&mut self, now: Time) {
        self.after = self.after.saturating_mul(2);
        self.at = now + self.after;
    }
}

/// When the oldest item of a queue began to wait; [`Time::MAX`] if the queue is empty.
#[inline]
pub fn oldest<T>(queue: &VecDeque<T>, since: impl Fn(&T) -> Time) -> Time {
    queue.front().map_or(Time::MAX, since)
}

/// Removes and returns the first item if it satisfies the condition.
pub fn pop_front_if<T>(queue: &mut VecDeque<T>, condition: impl Fn(&T) -> bool) -> Option<T> {
    if condition(queue.front()?) { queue.pop_front() } else { None }
}
