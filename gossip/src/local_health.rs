//! Local health awareness (Lifeguard).
//!
//! A node whose own network or CPU is slow would suspect every member. It notices that its indirect probes
//! yield neither acks nor nacks, and extends its timeouts.

use core::time::Duration;

use crate::node::Gossip;

/// The maximum of the local health multiplier.
const LOCAL_HEALTH_MAX: u32 = 7;

impl Gossip {
    pub(crate) fn worsen_health(&mut self, by: u32) {
        self.local_health = (self.local_health + by).min(LOCAL_HEALTH_MAX);
    }

    /// Scales an interval by the local health multiplier, so that a slow node suspects others less.
    pub(crate) fn scaled_by_health(&self, duration: Duration) -> Duration {
        duration.saturating_mul(1 + self.local_health)
    }
}
