//! Whether heartbeats that arrive in batches keep to the sender's pace.
//!
//! If the receiver reads on a timer, no two heartbeats may ever be one interval apart. So this compares the
//! delays of the first heartbeats of successive batches. They rise while a queue fills, and fall while it
//! drains. The delays of a regular sender are bounded, so they can do neither forever.

/// A batch is a late heartbeat and the early ones that follow it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Batches {
    /// How much delay the early heartbeats of the current batch have made up, in nanoseconds.
    caught_up: u64,
    /// Whether the current batch began with less delay than the previous one.
    is_draining: bool,
}

impl Batches {
    /// Adds a heartbeat whose lateness, `error`, is beyond the tolerance in either direction. Returns whether
    /// it begins a batch, and shows that the delay has settled: it is unchanged, or has stopped falling.
    pub(super) fn observe(&mut self, error: i128, tolerance: i128) -> bool {
        if error < 0 {
            let early = u64::try_from(-error).unwrap_or(u64::MAX);
            self.caught_up = self.caught_up.saturating_add(early);
            return false;
        }

        let growth = error - i128::from(self.caught_up);
        let is_draining = growth < -tolerance;
        let has_stopped_draining = self.is_draining && !is_draining;
        *self = Self { caught_up: 0, is_draining };
        growth.abs() <= tolerance || has_stopped_draining
    }
}

/// How far the schedule was moved because batches had settled. A queue that only pauses while it drains looks
/// the same, so the schedule moves back if the delay falls further.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct AssumedShift {
    nanos: u64,
    /// The delay of the last heartbeat relative to the moved schedule, in nanoseconds.
    delay: u64,
}

impl AssumedShift {
    pub(super) fn add(&mut self, nanos: u64) {
        if nanos > 0 {
            self.nanos = self.nanos.saturating_add(nanos);
            self.delay = 0;
        }
    }

    /// Adds a heartbeat's lateness. Returns whether it moves the schedule back, and so must not be learned.
    pub(super) fn take_back(&mut self, error: i128) -> bool {
        if self.nanos == 0 {
            return false;
        }

        let delay = i128::from(self.delay) + error;
        if delay >= 0 {
            self.delay = u64::try_from(delay).unwrap_or(u64::MAX);
            return false;
        }

        let early = u64::try_from(-error).unwrap_or(u64::MAX);
        self.nanos = self.nanos.saturating_sub(early);
        true
    }
}
