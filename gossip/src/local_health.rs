//! Local health awareness (Lifeguard).
//!
//! A node whose own network or CPU is slow would suspect every member. It notices that its indirect probes
//! yield neither acks nor nacks, and extends its timeouts.

use core::time::Duration;

use crate::node::Gossip;

/// The maximum of the local health multiplier.
const TROUBLE_MAX: u32 = 7;

impl Gossip {
    pub(crate) fn worsen_health(&mut self, by: u32) {
        self.trouble = (self.trouble + by).min(TROUBLE_MAX);
    }

    /// Scales an interval by the local health multiplier, so that a slow node suspects others less.
    pub(crate) fn scaled_by_health(&self, span: Duration) -> Duration {
        span.saturating_mul(1 + self.trouble)
    }
}
