//! Dissemination of updates: every node piggybacks and gossips each update a limited number of times.
//!
//! Random gossip misses a member now and then, which then waits for anti-entropy. So one copy of each update
//! goes to the node's successor on the hash ring. A member is only missed if that copy is lost too.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};
use core::hash::{Hash, Hasher};

use quorate_machine::{NodeId, OutboxOf, Time};

use crate::{
    claim::{Claim, Status},
    message::Body,
    node::Gossip,
    timer::Timer,
};

/// How often a node sends a suspicion to random members, unless suspects have recently refuted. That suffices
/// for a crash, because each confirmation is sent as often again.
const SUSPICION_RETRANSMITS: u32 = 3;

/// The queue of updates to disseminate. It holds only ids, because the latest claim is always the one to
/// send.
#[derive(Clone, Debug, Default)]
pub(crate) struct Updates {
    /// How often each update has been sent.
    sent: BTreeMap<NodeId, u32>,
    /// The same entries, least often sent first.
    order: BTreeSet<(u32, NodeId)>,
    /// The updates that the successor has not been sent yet.
    for_successor: BTreeSet<NodeId>,
}

impl Updates {
    pub(crate) fn is_empty(&self) -> bool {
        self.order.is_empty() && self.for_successor.is_empty()
    }

    fn set(&mut self, id: NodeId, sent: u32) {
        if let Some(before) = self.sent.insert(id, sent) {
            self.order.remove(&(before, id));
        }
        self.order.insert((sent, id));
        debug_assert_eq!(self.order.len(), self.sent.len(), "the two orders of the updates disagree");
    }

    pub(crate) fn remove(&mut self, id: NodeId) {
        self.for_successor.remove(&id);
        self.end_random_gossip(id);
    }

    fn end_random_gossip(&mut self, id: NodeId) {
        if let Some(sent) = self.sent.remove(&id) {
            self.order.remove(&(sent, id));
        }
    }

    pub(crate) fn digest(&self, mut hasher: &mut dyn Hasher) {
        (&self.sent, &self.for_successor).hash(&mut hasher);
    }
}

impl Gossip {
    /// Spreads the latest claim about a node.
    pub(crate) fn disseminate(&mut self, now: Time, id: NodeId) {
        self.updates.set(id, 0);
        self.updates.for_successor.insert(id);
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

        let successor = self.gossip_to_successor(out);
        let others = self.tuning.fanout - usize::from(successor.is_some());
        for peer in self.pick_peers(others.max(1), successor) {
            if !self.updates.order.is_empty() {
                self.send(peer, Body::News, out);
            }
        }

        if !self.updates.is_empty() {
            self.schedule_gossip(now);
        }
    }

    /// Sends the successor as many of its updates as fit into a message. Returns it if there were any.
    fn gossip_to_successor(&mut self, out: &mut OutboxOf<Self>) -> Option<NodeId> {
        let Some(successor) = self.table.successor() else {
            self.updates.for_successor.clear();
            return None;
        };

        let mut left = self.capacity_for_claims(&Body::News);
        let mut claims = Vec::new();
        while let Some(&id) = self.updates.for_successor.first() {
            if let Some(claim) = self.update_about(id) {
                if claim.bytes() > left {
                    break;
                }
                left -= claim.bytes();
                claims.push(claim);
            }
            self.updates.for_successor.remove(&id);
        }

        if claims.is_empty() {
            return None;
        }
        self.send_claims(successor, Body::News, claims, out);
        Some(successor)
    }

    /// The claim to disseminate about a node, unless it may be outdated.
    fn update_about(&self, id: NodeId) -> Option<Claim> {
        let row = self.table.get(id)?;
        if self.can_vouch_for(row) { self.claim_about(id) } else { None }
    }

    /// How often an update is sent to random members, chosen so that it reaches nearly all of them. It covers
    /// at least one round of gossip.
    fn retransmit_limit(&self, status: Status) -> u32 {
        let round = u32::try_from(self.tuning.fanout).unwrap_or(u32::MAX);
        let nodes = self.table.live() as u64 + 1;
        let for_size = 5 * nodes.ilog2() / 4;
        let limit = if self.outage.has_recent_refutation() {
            4 + for_size // links may be broken
        } else if status == Status::Suspect {
            SUSPICION_RETRANSMITS
        } else {
            2 + for_size
        };
        round.max(limit)
    }

    /// Adds as many updates as fit into `capacity` bytes to `claims`, least often sent first.
    pub(crate) fn take_updates(&mut self, capacity: usize, claims: &mut Vec<Claim>) {
        let mut left = capacity.saturating_sub(claims.iter().map(Claim::bytes).sum());
        let mut repeated = Vec::new();
        let mut finished = Vec::new();
        for &(sent, id) in &self.updates.order {
            let Some(claim) = self.update_about(id) else {
                finished.push(id);
                continue;
            };
            if claim.bytes() > left {
                break;
            }

            left -= claim.bytes();
            if sent + 1 < self.retransmit_limit(claim.status) {
                repeated.push((id, sent + 1));
            } else {
                finished.push(id);
            }
            if claims.iter().all(|other| other.node != id) {
                claims.push(claim);
            }
        }

        for (id, sent) in repeated {
            self.updates.set(id, sent);
        }
        for id in finished {
            self.updates.end_random_gossip(id);
        }
    }
}
