//! Membership: joining through seed addresses, applying updates to the table, and forgetting departed nodes.

use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Rng, Time};

use crate::{
    claim::{Claim, Status},
    config::ADDRESS_BYTES_MAX,
    event::{Event, Refusal, Why},
    member_table::Row,
    node::Gossip,
    published::Published,
};

/// This id and all higher ones are placeholders for addresses whose node is not known yet.
pub(crate) const FIRST_PLACEHOLDER: NodeId = NodeId(u64::MAX - 63);
/// How many seed addresses, and how many addresses of forgotten nodes, are kept for rejoining the group.
pub(crate) const ADDRESSES_MAX: usize = 32;
/// Higher version numbers are invalid: no node runs long enough to reach them.
const NUMBER_MAX: u64 = 1 << 60;

/// Appends an address as the most recent one. If the list is full, a random entry is evicted.
fn remember(addresses: &mut Vec<Bytes>, address: Bytes, rng: &mut Rng) {
    addresses.retain(|known| *known != address);
    if addresses.len() == ADDRESSES_MAX {
        addresses.remove(usize::try_from(rng.below(ADDRESSES_MAX as u64)).unwrap_or(0));
    }
    addresses.push(address);
}

/// A node that is dead or has left.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Gone {
    pub(crate) since: Time,
    /// The node that declared it dead.
    pub(crate) by: NodeId,
}

/// How a claim has reached this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Channel {
    /// An update, or a conclusion of this node. It is disseminated further.
    Gossip,
    /// A row of another member's table. It is not disseminated, since every node runs its own anti-entropy.
    AntiEntropy,
    /// Such a row, after its process has responded to an indirect probe.
    Verified,
}

/// What the table said about a node before a claim changed it.
#[derive(Clone, Copy)]
struct Before {
    was_live: bool,
    /// Whether it was about the same process as the claim.
    is_same: bool,
}

impl Gossip {
    pub(crate) fn join(&mut self, addresses: &[Bytes], out: &mut OutboxOf<Self>) -> Result<(), Refusal> {
        let is_long = |address: &Bytes| address.len() > ADDRESS_BYTES_MAX;
        if addresses.len() > ADDRESSES_MAX || addresses.iter().any(is_long) {
            return Err(Refusal::Addresses);
        }

        for (nth, address) in (0..).zip(addresses) {
            if *address != self.config.address {
                remember(&mut self.seed_addresses, address.clone(), &mut self.rng);
                self.ping_at(NodeId(FIRST_PLACEHOLDER.0 + nth), address.clone(), self.own(), out);
            }
        }
        Ok(())
    }

    /// Applies a claim received from `source`.
    pub(crate) fn apply_claim(
        &mut self,
        now: Time,
        source: NodeId,
        claim: Claim,
        channel: Channel,
        out: &mut OutboxOf<Self>,
    ) {
        let is_invalid = claim.node >= FIRST_PLACEHOLDER
            || claim.version.number >= NUMBER_MAX
            || claim.address.len() > ADDRESS_BYTES_MAX;
        if is_invalid {
            self.counters.nonsense += 1;
            return;
        }

        if claim.node == self.config.id {
            self.on_claim_about_self(now, &claim, out);
            return;
        }
        let Some(row) = self.table.get(claim.node) else {
            self.add_node(now, source, claim, channel, out);
            return;
        };

        let Row { version, status, .. } = *row;
        let is_member = status.is_live() && row.is_process_of(&claim);
        if !claim.replaces(version, status) {
            if claim.version == version && claim.status == Status::Suspect && status == Status::Suspect {
                self.confirm(now, &claim);
            }
            return;
        }

        if is_member && claim.status == Status::Down {
            self.on_verdict(now, source, claim, channel, out);
        } else if is_member || !claim.status.is_live() || self.is_credible(&claim, channel) {
            self.replace_row(now, source, &claim, channel, out);
        } else if channel == Channel::AntiEntropy {
            self.verify(source, claim, out);
        }
    }

    /// Applies a claim that is newer than the row of its node.
    pub(crate) fn replace_row(
        &mut self,
        now: Time,
        source: NodeId,
        claim: &Claim,
        channel: Channel,
        out: &mut OutboxOf<Self>,
    ) {
        let Some(row) = self.table.get(claim.node) else { return };
        let before = Before { was_live: row.status.is_live(), is_same: row.is_process_of(claim) };
        self.table.update(claim);
        self.on_changed(now, claim, before, channel, out);
        self.propagate(now, source, claim, channel, out);
    }

    /// Handles the first claim about a node. If the node is already gone, only a gossiped update adds it.
    /// Otherwise every joining node would learn of all dead ones by anti-entropy, and reintroduce them to
    /// members that had forgotten them. The address is kept, since the node may be on the other side of a
    /// partition.
    fn add_node(
        &mut self,
        now: Time,
        source: NodeId,
        claim: Claim,
        channel: Channel,
        out: &mut OutboxOf<Self>,
    ) {
        if channel == Channel::AntiEntropy && !claim.status.is_live() {
            self.remember_address(claim.status, &claim.address);
            return;
        }
        if !claim.status.is_live() && claim.address == self.config.address {
            return; // a ping for the dead previous owner of this address
        }

        let is_at_limit = self.table.len() >= self.config.members_max;
        if is_at_limit && self.gone.is_empty() {
            if !self.is_full {
                self.is_full = true;
                out.emit(Event::Full);
            }
            return;
        }

        if claim.status.is_live() && !self.is_credible(&claim, channel) {
            if channel == Channel::AntiEntropy {
                self.verify(source, claim, out);
            }
            return;
        }

        if is_at_limit {
            self.forget_longest_gone();
        }
        self.is_full = false;
        self.table.insert(&claim);
        self.on_changed(now, &claim, Before { was_live: false, is_same: false }, channel, out);
        self.propagate(now, source, &claim, channel, out);
    }

    fn propagate(
        &mut self,
        now: Time,
        source: NodeId,
        claim: &Claim,
        channel: Channel,
        out: &mut OutboxOf<Self>,
    ) {
        self.note_evidence(now, claim.node);
        // A suspicion must reach the suspect, wherever it comes from.
        if channel == Channel::Gossip || claim.status == Status::Suspect {
            self.disseminate(now, claim.node);
        }
        self.want_keys(now, source, claim.node, out);
    }

    /// Reports a change to the caller, and starts or ends the suspicion.
    fn on_changed(
        &mut self,
        now: Time,
        claim: &Claim,
        before: Before,
        channel: Channel,
        out: &mut OutboxOf<Self>,
    ) {
        let id = claim.node;
        let Before { was_live, is_same } = before;
        self.reset_keys(claim, was_live, is_same);

        let stays_up = was_live && is_same && claim.status.is_live();
        if was_live && !stays_up {
            self.newest.remove(id);
            let why = match claim.status {
                _ if !is_same => Why::Restarted,
                Status::Left => Why::Left,
                Status::Up | Status::Suspect | Status::Down => Why::Silent { by: claim.by },
            };
            out.emit(Event::Gone { id, why });
        }
        if claim.status.is_live() && !stays_up {
            self.gone.remove(&id);
            self.newest.insert(now, id, channel);
            if let Some(row) = self.table.get(id) {
                out.emit(Event::Up(row.member()));
            }
        }

        if stays_up && claim.status == Status::Up && self.suspicions.contains_key(&id) {
            self.outage.note_refutation();
        }
        self.end_suspicion(id);
        if claim.status == Status::Suspect {
            self.suspect(now, claim);
        } else if !claim.status.is_live() && !self.gone.contains_key(&id) {
            self.gone.insert(id, Gone { since: now, by: claim.by });
        }
    }

    /// Keys are visible only while their process is up, and never in a state from before it came up.
    fn reset_keys(&mut self, claim: &Claim, was_live: bool, is_same: bool) {
        if !is_same || !claim.status.is_live() {
            self.cancel_key_request(claim.node);
        }
        if !is_same {
            self.published.remove(&claim.node);
        }

        // A publisher may come up with its initial version, and announce its keys only afterwards.
        let is_first = !(was_live && self.published.contains_key(&claim.node));
        if !claim.status.is_live() {
            self.published.entry(claim.node).and_modify(Published::clear);
        } else if is_first && claim.keys > 0 {
            self.published.entry(claim.node).or_default().hide_before(claim.keys, claim.version.number);
        }
    }

    pub(crate) fn forget_old(&mut self, now: Time) {
        let old = self.gone.iter().filter(|(_, gone)| gone.since + self.config.forget_after <= now);
        let old: Vec<NodeId> = old.map(|(id, _)| *id).collect();
        for id in old {
            self.forget(id);
        }
    }

    fn forget_longest_gone(&mut self) {
        if let Some((&id, _)) = self.gone.iter().min_by_key(|(_, gone)| gone.since) {
            self.forget(id);
        }
    }

    /// Removes a node that is gone. Its address is kept, since it may only be partitioned away.
    fn forget(&mut self, id: NodeId) {
        self.gone.remove(&id);
        self.updates.remove(id);
        self.stale.members.remove(&id);
        self.broadcast_progress.remove(&id);
        self.received.remove(&id);
        self.published.remove(&id);

        if let Some((status, address)) = self.table.get(id).map(|row| (row.status, row.address.clone())) {
            self.remember_address(status, &address);
        }
        self.table.remove(id);
    }

    fn remember_address(&mut self, status: Status, address: &Bytes) {
        if status == Status::Down {
            remember(&mut self.forgotten, address.clone(), &mut self.rng);
        }
    }
}
