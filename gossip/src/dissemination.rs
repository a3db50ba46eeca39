//! Dissemination of updates: every node piggybacks and gossips each update a limited number of times.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};
use core::hash::{Hash, Hasher};

use quorate_machine::{NodeId, OutboxOf, Time};

use crate::{claim::Claim, message::Body, node::Gossip, timer::Timer};

/// The queue of updates to disseminate. It holds only ids, because the latest claim is always the one to
/// send.
#[derive(Clone, Debug, Default)]
pub(crate) struct Updates {
    /// How often each update has been sent.
    sent: BTreeMap<NodeId, u32>,
    /// The same entries, least often sent first.
    order: BTreeSet<(u32, NodeId)>,
}

impl Updates {
    pub(crate) fn is_empty(&self) -> bool {
        self.order.is_empty()
    }

    fn set(&mut self, id: NodeId, sent: u32) {
        if let Some(before) = self.sent.insert(id, sent) {
            self.order.remove(&(before, id));
        }
        self.order.insert((sent, id));
    }

    pub(crate) fn remove(&mut self, id: NodeId) {
        if let Some(sent) = self.sent.remove(&id) {
            self.order.remove(&(sent, id));
        }
    }

    pub(crate) fn digest(&self, mut hasher: &mut dyn Hasher) {
        self.sent.hash(&mut hasher);
    }
}

impl Gossip {
    /// Spreads the latest claim about a node.
    pub(crate) fn disseminate(&mut self, now: Time, id: NodeId) {
        self.updates.set(id, 0);
        self.schedule_gossip(now);
    }

    fn schedule_gossip(&mut self, now: Time) {
        if !self.is_gossip_scheduled {
            self.is_gossip_scheduled = true;
            self.timers.add(now + self.config.gossip_every, Timer::Gossip);
        }
    }

    pub(crate) fn on_gossip_due(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        self.is_gossip_scheduled = false;
        if self.updates.is_empty() {
            return;
        }

        for peer in self.table.sample(&mut self.rng, self.tuning.fanout, None) {
            self.send(peer, Body::News, out);
        }
        if !self.updates.is_empty() {
            self.schedule_gossip(now);
        }
    }

    /// The retransmission limit of an update, chosen so that it reaches all members with high probability. It
    /// covers at least one round of gossip.
    fn retransmit_limit(&self) -> u32 {
        let round = u32::try_from(self.tuning.fanout).unwrap_or(u32::MAX);
        let nodes = self.table.live() as u64 + 1;
        round.max(4 + 5 * nodes.ilog2() / 4)
    }

    /// Adds as many updates as fit into `capacity` bytes to `claims`, least often sent first.
    pub(crate) fn take_updates(&mut self, capacity: usize, claims: &mut Vec<Claim>) {
        let mut left = capacity.saturating_sub(claims.iter().map(Claim::bytes).sum());
        let mut taken = Vec::new();
        for (sent, id) in &self.updates.order {
            let Some(claim) = self.claim_about(*id) else { continue };
            if claim.bytes() > left {
                break;
            }
            left -= claim.bytes();
            taken.push((*sent, *id));
            if claims.iter().all(|other| other.node != *id) {
                claims.push(claim);
            }
        }

        let max = self.retransmit_limit();
        for (sent, id) in taken {
            if sent + 1 < max {
                self.updates.set(id, sent + 1);
            } else {
                self.updates.remove(id);
            }
        }
    }
}
