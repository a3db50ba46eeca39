//! Suspicion timeouts. A suspect has time to refute the suspicion before it is declared dead; the more nodes
//! confirm it, the less time (Lifeguard).
//!
//! Another member's verdict may come from the other side of a partition. So a node accepts it only if the
//! suspect has not responded to its own ping either. Otherwise the verdict only shortens the timeout.

use alloc::vec::Vec;
use core::time::Duration;

use quorate_machine::{NodeId, OutboxOf, Time};

use crate::{
    claim::{Claim, Status},
    membership::Channel,
    message::Body,
    node::Gossip,
    timer::Timer,
};

/// The number of confirmations at which the timeout reaches its minimum.
const CONFIRMATIONS: usize = 3;
/// The reduction of the timeout after n confirmations, in thousandths of the difference between maximum and
/// minimum: ln(n + 1) / ln(4).
const REDUCTION: [u32; CONFIRMATIONS + 1] = [0, 500, 792, 1_000];
/// The maximum timeout as a multiple of the minimum.
const MAX_TIMEOUT_MULTIPLIER: u32 = 6;
/// Poor local health extends the timeout to at most this multiple of the maximum.
const EXTENSION_MAX: u32 = 3;

/// How often a suspect is pinged directly before it is declared dead.
const FINAL_PINGS: u32 = 2;
/// The suspicion timeout once another member has declared the suspect dead, in rounds of gossip.
const ROUNDS_AFTER_VERDICT: u32 = 10;

/// The state of one suspicion.
#[derive(Clone, Debug)]
pub(crate) struct Suspicion {
    since: Time,
    /// When the suspect is declared dead.
    due: Time,
    /// How many final pings it was sent.
    final_pings: u32,
    /// When it was pinged because the minimum timeout had passed, although the suspicion lasts longer.
    pinged_at: Option<Time>,
    suspected_by: Vec<NodeId>,
    /// The first other member that is known to have declared the suspect dead.
    declared_by: Option<NodeId>,
}

impl Suspicion {
    pub(crate) fn last_suspected_by(&self) -> NodeId {
        self.suspected_by.last().copied().unwrap_or(NodeId(0))
    }

    pub(crate) fn suspected_by(&self) -> &[NodeId] {
        &self.suspected_by
    }

    pub(crate) const fn declared_by(&self) -> Option<NodeId> {
        self.declared_by
    }
}

impl Gossip {
    /// Begins to suspect the node that `claim` is about.
    pub(crate) fn suspect(&mut self, now: Time, claim: &Claim) {
        let suspicion = Suspicion {
            since: now,
            due: Time::MAX,
            final_pings: 0,
            pinged_at: None,
            suspected_by: alloc::vec![claim.by],
            declared_by: None,
        };
        self.suspicions.insert(claim.node, suspicion);
        self.schedule_verdict(now, claim.node);
    }

    pub(crate) fn end_suspicion(&mut self, node: NodeId) {
        if let Some(suspicion) = self.suspicions.remove(&node) {
            self.timers.cancel(suspicion.due, Timer::DeclareDead(node));
        }
    }

    /// Another node confirms a suspicion. Only new confirmations are passed on.
    pub(crate) fn confirm(&mut self, now: Time, claim: &Claim) {
        let Some(suspicion) = self.suspicions.get_mut(&claim.node) else { return };
        if suspicion.suspected_by.len() <= CONFIRMATIONS && !suspicion.suspected_by.contains(&claim.by) {
            suspicion.suspected_by.push(claim.by);
            self.schedule_verdict(now, claim.node);
            self.disseminate(now, claim.node);
        }
    }

    /// Handles the claim of another node that a member is dead.
    pub(crate) fn on_verdict(
        &mut self,
        now: Time,
        source: NodeId,
        verdict: Claim,
        channel: Channel,
        out: &mut OutboxOf<Self>,
    ) {
        let Claim { node, by, .. } = verdict;
        let pinged_at = self.suspicions.get(&node).and_then(|suspicion| suspicion.pinged_at);
        let has_ignored_ping = pinged_at.is_some_and(|at| now.since(at) >= self.config.probe_timeout);
        if has_ignored_ping && self.table.get(node).is_some_and(|row| row.version == verdict.version) {
            self.replace_row(now, source, &verdict, channel, out);
            return;
        }

        let suspicion = Claim { status: Status::Suspect, ..verdict };
        let is_new = self.table.get(node).is_some_and(|row| suspicion.replaces(row.version, row.status));
        if is_new {
            self.replace_row(now, source, &suspicion, channel, out);
        }

        // After a partition, the table of the other side lists all of this side as dead. So many refutations
        // need the full timeout.
        if is_new && channel == Channel::AntiEntropy {
            return;
        }
        if let Some(suspicion) = self.suspicions.get_mut(&node) {
            suspicion.declared_by.get_or_insert(by);
            self.schedule_verdict(now, node);
        }
    }

    fn schedule_verdict(&mut self, now: Time, node: NodeId) {
        let Some(suspicion) = self.suspicions.get(&node) else { return };
        if suspicion.final_pings > 0 {
            return; // the suspect needs time to respond
        }

        let Some(mut due) = self.verdict_at(node) else { return };
        if suspicion.pinged_at.is_none() {
            due = due.min(suspicion.since + self.suspicion_timeout_min());
        }
        self.set_verdict_timer(node, due.max(now.next()));
    }

    fn set_verdict_timer(&mut self, node: NodeId, due: Time) {
        if let Some(suspicion) = self.suspicions.get_mut(&node) {
            self.timers.cancel(suspicion.due, Timer::DeclareDead(node));
            suspicion.due = due;
            self.timers.add(due, Timer::DeclareDead(node));
        }
    }

    /// When the suspicion timeout expires.
    fn verdict_at(&self, node: NodeId) -> Option<Time> {
        let suspicion = self.suspicions.get(&node)?;
        let mut timeout = suspicion.timeout(self.suspicion_timeout_min(), self.table.live());
        if suspicion.declared_by.is_some() {
            timeout = timeout.min(self.config.gossip_every.saturating_mul(ROUNDS_AFTER_VERDICT));
        }
        Some(suspicion.since + timeout)
    }

    /// The minimum suspicion timeout. It grows with the size of the group, as the time to disseminate a
    /// refutation does.
    pub(crate) fn suspicion_timeout_min(&self) -> Duration {
        let nodes = self.table.live() as u64 + 1;
        let quarters = 4.max(5 * nodes.ilog2() / 4) * self.tuning.suspicion_multiplier;
        self.config.probe_every.saturating_mul(quarters) / 4
    }

    /// The maximum suspicion timeout: the longest time that a live node needs to refute.
    pub(crate) fn suspicion_timeout_max(&self) -> Duration {
        self.suspicion_timeout_min().saturating_mul(MAX_TIMEOUT_MULTIPLIER)
    }

    /// Declares a suspect dead, or waits longer if this node's own health is poor. The suspect is first
    /// pinged directly: its refutation may have been lost, or have arrived while this node was paused.
    pub(crate) fn on_suspicion_due(&mut self, now: Time, node: NodeId, out: &mut OutboxOf<Self>) {
        let due = self.verdict_at(node);
        let local_health = self.local_health;
        let limit = self.suspicion_timeout_max().saturating_mul(EXTENSION_MAX);
        let Some(suspicion) = self.suspicions.get_mut(&node) else { return };

        let timeout = due.map_or(Duration::ZERO, |due| due.since(suspicion.since));
        let extended = timeout.saturating_mul(1 + local_health).min(limit);
        if now.since(suspicion.since) < extended {
            if suspicion.pinged_at.is_none() {
                suspicion.pinged_at = Some(now);
                self.ping_suspect(node, out);
                // If links are broken, the suspicion may have missed the few members that reach the suspect.
                if self.outage.has_recent_refutation() {
                    self.disseminate(now, node);
                }
            }
            let next = due.filter(|due| *due > now).unwrap_or(now + self.config.probe_every);
            self.set_verdict_timer(node, next);
            return;
        }

        if suspicion.final_pings < FINAL_PINGS {
            suspicion.final_pings += 1;
            self.set_verdict_timer(node, now + self.config.probe_timeout);
            self.ping_suspect(node, out);
            return;
        }

        let by = suspicion.declared_by.unwrap_or(self.config.id);
        if let Some(row) = self.table.get(node) {
            let verdict = Claim { status: Status::Down, ..row.claim(by) };
            self.replace_row(now, self.config.id, &verdict, Channel::Gossip, out);
        }
        // The fault may well be this node's, so the others must reach their own verdicts.
        if local_health >= EXTENSION_MAX || self.is_isolated {
            self.updates.remove(node);
        }
    }

    /// The ping carries the suspicion, so that the response carries the refutation.
    fn ping_suspect(&mut self, node: NodeId, out: &mut OutboxOf<Self>) {
        let number = self.next_number();
        self.send_without_updates(node, Body::Ping(number), out);
    }
}

impl Suspicion {
    /// The suspicion timeout in a group with `live` other members.
    fn timeout(&self, min: Duration, live: usize) -> Duration {
        let max = min.saturating_mul(MAX_TIMEOUT_MULTIPLIER);
        // If there are too few members to confirm the suspicion, use the minimum timeout.
        let confirmations =
            if live < CONFIRMATIONS + 2 { CONFIRMATIONS } else { self.suspected_by.len() - 1 };
        let reduction = REDUCTION[confirmations.min(CONFIRMATIONS)];
        max.saturating_sub(max.saturating_sub(min) / 1_000 * reduction)
    }
}
