//! Contact during a large message. On a byte stream, heartbeats and their responses wait behind it, so its
//! arriving bytes stand in for them, and its receiver sends keepalives to its sender.
//!
//! These bytes have no ballot. They only postpone elections, CheckQuorum and retransmissions. They count for
//! `outcome_timeout` after the peer's last proper contact. So a former leader, or a link too slow for any
//! command to succeed, delays a failover by at most that long.

use core::time::Duration;

use quorate_machine::{NodeId, OutboxOf, Time};

use super::{
    config::Config,
    message::Body,
    state::{Log, State},
};

/// Whether the bytes of an incomplete message count as contact now. They do at most once per heartbeat.
fn counts(now: Time, contact_at: Time, partial_contact_at: Time, config: &Config) -> bool {
    let is_plausible = now.since(contact_at) < config.outcome_timeout;
    let is_due = now.since(contact_at.max(partial_contact_at)) >= config.heartbeat;
    is_plausible && is_due
}

/// A follower's latest signs of life from its leader.
#[derive(Clone, Debug)]
pub(crate) struct LeaderContact {
    /// When the current leader's last message arrived.
    message_at: Option<Time>,
    /// When bytes of an incomplete message last counted as contact with a leader.
    bytes_at: Time,
    /// Until when the leader's last keepalive holds back the retransmission of a forwarded batch.
    uplink_busy_until: Time,
}

impl LeaderContact {
    pub(crate) const fn new() -> Self {
        Self { message_at: None, bytes_at: Time::ZERO, uplink_busy_until: Time::ZERO }
    }

    pub(crate) const fn on_message(&mut self, now: Time) {
        self.message_at = Some(now);
    }

    pub(crate) const fn on_leader_lost(&mut self) {
        self.message_at = None;
    }

    /// Whether a message or some bytes of the leader have arrived within `timeout`.
    pub(crate) fn is_within(&self, now: Time, timeout: Duration) -> bool {
        self.message_at.is_some_and(|at| now.since(at.max(self.bytes_at)) < timeout)
    }

    /// Whether the leader is still receiving a large message of this node.
    #[inline]
    pub(crate) fn is_uplink_busy(&self, now: Time) -> bool {
        now < self.uplink_busy_until
    }
}

impl Log {
    pub(crate) fn on_partial_message(&mut self, now: Time, from: NodeId, out: &mut OutboxOf<Self>) {
        if from == self.config.id {
            return;
        }

        if self.leader == Some(from) {
            self.on_leader_bytes(now, from, out);
        } else {
            self.on_follower_bytes(now, from, out);
        }
    }

    /// On a follower: restarts the election timer, and repeats the last acknowledgement as a keepalive.
    fn on_leader_bytes(&mut self, now: Time, leader: NodeId, out: &mut OutboxOf<Self>) {
        let Some(contact_at) = self.contact.message_at else { return };
        if counts(now, contact_at, self.contact.bytes_at, &self.config) {
            self.contact.bytes_at = now;
            self.election_timer.restart(now);
            self.acknowledge(leader, out);
        }
    }

    /// On the leader: counts the follower for CheckQuorum, and sends it a keepalive.
    fn on_follower_bytes(&mut self, now: Time, follower: NodeId, out: &mut OutboxOf<Self>) {
        let Some(slot) = self.voters().slot_of(follower) else { return };
        let State::Leader(leading) = &mut self.state else { return };
        let Some(peer) = leading.peers.get_mut(slot) else { return };

        let contact_at = peer.contact_at.unwrap_or(leading.since);
        if counts(now, contact_at, peer.partial_contact_at, &self.config) {
            peer.partial_contact_at = now;
            self.send(follower, Body::Nudge, out);
        }
    }

    /// A large message of this node is arriving at `from`. A copy of the forwarded batch would only queue
    /// behind it.
    pub(crate) fn on_keepalive(&mut self, now: Time, from: NodeId) {
        if self.leader == Some(from) {
            self.contact.uplink_busy_until = now + self.config.heartbeat.saturating_mul(2);
        }
    }
}
