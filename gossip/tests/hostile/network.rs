//! A network that loses, delays and replays messages, but forges none.

use core::time::Duration;
use std::collections::BTreeSet;

use quorate_gossip::{Message, NodeId, message::Body};
use quorate_machine::Rng;

/// The default has no fault.
#[derive(Default)]
pub(super) struct Network {
    pub(super) loss_percent: u64,
    pub(super) loses_only_broadcasts: bool,
    pub(super) late_percent: u64,
    pub(super) replay_percent: u64,
    /// The sender and the receiver of each broken link.
    pub(super) cuts: BTreeSet<(NodeId, NodeId)>,
}

impl Network {
    /// Breaks a link in both directions.
    pub(super) fn cut(&mut self, one: NodeId, other: NodeId) {
        self.cuts.extend([(one, other), (other, one)]);
    }

    /// The delay of each copy of a message that arrives.
    pub(super) fn delays(&self, to: NodeId, message: &Message, rng: &mut Rng) -> Vec<Duration> {
        let is_broadcast = matches!(message.body, Body::Tell { .. } | Body::Told(_));
        let is_lost = (is_broadcast || !self.loses_only_broadcasts) && rng.below(100) < self.loss_percent;
        if is_lost || self.cuts.contains(&(message.sender.node, to)) {
            return Vec::new();
        }

        let millis_max = if rng.below(100) < self.late_percent { 10_000 } else { 20 };
        let mut delays = vec![Duration::from_millis(1 + rng.below(millis_max))];
        if rng.below(100) < self.replay_percent {
            delays.push(Duration::from_millis(rng.below(60_000)));
        }
        delays
    }
}
