//! Local health awareness (Lifeguard).
//!
//! A node whose own network or CPU is slow would suspect every member. It notices that its indirect probes
//! yield neither acks nor nacks, and extends its timeouts.

use core::time::Duration;

const MULTIPLIER_MAX: u32 = 7;

/// Lifeguard's local health multiplier, from 0 (healthy) to [`MULTIPLIER_MAX`].
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct LocalHealth {
    multiplier: u32,
}

impl LocalHealth {
    pub(super) const fn multiplier(self) -> u32 {
        self.multiplier
    }

    pub(super) fn worsen(&mut self, by: u32) {
        self.multiplier = (self.multiplier + by).min(MULTIPLIER_MAX);
    }

    pub(super) const fn improve(&mut self) {
        self.multiplier = self.multiplier.saturating_sub(1);
    }

    pub(super) const fn reset(&mut self) {
        self.multiplier = 0;
    }

    /// Extends an interval, so that a slow node suspects others less.
    pub(super) const fn scale(self, duration: Duration) -> Duration {
        duration.saturating_mul(1 + self.multiplier)
    }
}
