//! Contact during a large message. On a byte stream, heartbeats and their responses wait behind it, so its
//! arriving bytes stand in for them, and its receiver sends keepalives to its sender.
//!
//! These bytes have no ballot. They only postpone elections, CheckQuorum and retransmissions. They count for
//! `outcome_timeout` after the peer's last proper contact. So a former leader, or a link too slow for any
//! command to succeed, delays a failover by at most that long.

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
        let Some(contact_at) = self.contact_at else { return };
        if counts(now, contact_at, self.partial_contact_at, &self.config) {
            self.partial_contact_at = now;
            self.reset_election_timer(now);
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
            self.uplink_busy_until = now + self.config.heartbeat.saturating_mul(2);
        }
    }
}
