//! Slows the timers of all groups while thousands are awake, as after a start. Otherwise their heartbeats
//! would delay each other until followers time out, and the resulting elections would never end.

use quorate_machine::Time;

/// How many groups of a node can be awake at full speed.
const AWAKE_MAX: usize = 2_048;

/// The clock that a node's groups see.
#[derive(Clone)]
pub(super) struct Throttle {
    now: Time,
    /// The node's time that corresponds to `now`.
    node_now: Time,
    /// How many times slower than the node's clock this one runs.
    slowdown: u64,
}

impl Throttle {
    pub(super) const fn new(now: Time) -> Self {
        Self { now, node_now: now, slowdown: 1 }
    }

    /// Converts the node's time to the groups' time.
    pub(super) fn at(&self, node_now: Time) -> Time {
        let passed = node_now.as_nanos().saturating_sub(self.node_now.as_nanos());
        Time::from_nanos(self.now.as_nanos().saturating_add(passed / self.slowdown))
    }

    /// Converts a deadline of the groups to the node's time.
    pub(super) fn on_node_clock(&self, at: Time) -> Time {
        let left = at.as_nanos().saturating_sub(self.now.as_nanos());
        Time::from_nanos(self.node_now.as_nanos().saturating_add(left.saturating_mul(self.slowdown)))
    }

    /// Sets the speed for this number of groups that are awake.
    pub(super) fn adapt(&mut self, node_now: Time, awake: usize) {
        let slowdown = 1 + (awake / AWAKE_MAX) as u64;
        *self = Self { now: self.at(node_now), node_now, slowdown };
    }
}
