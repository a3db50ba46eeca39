//! Contacts: how a node catches up when the members that it knows have left the group.
//!
//! A contact has no row in the matrix until its admission is delivered. Until then, this node keeps the
//! contact's last digest, and requests the messages that it names. The members come first, because their
//! messages may remove the contact.

use alloc::collections::BTreeMap;

use quorate_machine::{NodeId, OutboxOf};

use super::{entry::Origin, message::Message, state::Broadcast};
use crate::VClock;

/// For how many ticks after its start a node announces itself, even if all members that it knows agree.
const ANNOUNCE_TICKS: u32 = 10;

/// What a node knows of its contacts, and what it still does for them.
#[derive(Clone, Debug, Hash)]
pub(super) struct Contacts {
    /// The last digest of each contact that is ahead of this node, and has no row in the matrix.
    clocks: BTreeMap<NodeId, VClock<Origin>>,
    /// The remaining ticks at which this node announces its start to its contacts.
    announce_ticks: u32,
    /// Whether this node keeps its stable messages, because members that it did not know may lack them.
    is_retaining: bool,
}

impl Contacts {
    pub(super) fn new() -> Self {
        Self { clocks: BTreeMap::new(), announce_ticks: ANNOUNCE_TICKS, is_retaining: false }
    }

    pub(super) fn clock_of(&self, contact: NodeId) -> Option<&VClock<Origin>> {
        self.clocks.get(&contact)
    }

    pub(super) fn is_retaining(&self) -> bool {
        self.is_retaining
    }
}

impl Broadcast {
    /// Whether the node is a contact whose admission this node may have missed. A removed one is not, unless
    /// this node is still joining: the history that it fetches may admit the contact again.
    fn is_possible_member(&self, node: NodeId) -> bool {
        if node == self.config.id || !self.config.contacts.contains(&node) {
            return false;
        }
        self.is_joining() || !self.members.knows(node)
    }

    /// Whether the node is such a contact, and its clock has messages that this node lacks. Members send none to
    /// a node that they have not admitted.
    pub(super) fn is_contact_ahead(&self, node: NodeId, clock: &VClock<Origin>) -> bool {
        self.is_possible_member(node) && !self.buffer.delivered().descends(clock)
    }

    /// Whether this node offers its messages to a peer. From a contact that it has not admitted, it only fetches.
    /// This node may have been removed without knowing it, and a joining contact would not know that yet either.
    pub(super) fn may_share_with(&self, peer: NodeId) -> bool {
        self.is_joining() || self.members.contains(peer)
    }

    /// Keeps the digest of a peer that has no row in the matrix, if there is anything to fetch from it.
    pub(super) fn note_contact(&mut self, node: NodeId, clock: &VClock<Origin>) {
        if self.is_contact_ahead(node, clock) {
            self.contacts.clocks.insert(node, clock.clone());
        } else {
            self.contacts.clocks.remove(&node);
        }
    }

    /// Forgets the digests of the contacts that have been admitted or removed, or are no longer ahead.
    pub(super) fn forget_contacts(&mut self) {
        let mut clocks = core::mem::take(&mut self.contacts.clocks);
        clocks.retain(|node, clock| !self.members.contains(*node) && self.is_contact_ahead(*node, clock));
        self.contacts.clocks = clocks;
    }

    /// The messages that this node seeks: those of the members, and then those of the contacts.
    pub(super) fn sought(&self) -> VClock<Origin> {
        let mut sought = self.matrix.known();
        if self.contacts.clocks.is_empty() || self.expects_from_members(&sought) {
            return sought;
        }

        for clock in self.contacts.clocks.values() {
            sought.merge(clock);
        }
        sought
    }

    /// Whether some of the members' messages have yet to arrive. A member that has left never sends them.
    fn expects_from_members(&self, known: &VClock<Origin>) -> bool {
        let mut undelivered = known.diff(self.buffer.delivered());
        let is_missing = undelivered.any(|range| !self.store.not_stored(range.cloned()).is_empty());
        is_missing && !self.requests.is_stalled()
    }

    /// Announces this incarnation to the contacts that may be members. After a lost disk, they would otherwise
    /// assume that it still has everything, and stay silent. Returns whether this needs another tick.
    pub(super) fn announce_to_contacts(&mut self, out: &mut OutboxOf<Self>) -> bool {
        self.contacts.announce_ticks = self.contacts.announce_ticks.saturating_sub(1);
        let is_starting = self.contacts.announce_ticks > 0;
        let has_reached_member = self.births.keys().any(|node| self.members.contains(*node));
        if !is_starting && has_reached_member && !self.requests.is_stalled() {
            return false;
        }

        let mut has_announced = false;
        for &node in &self.config.contacts {
            if self.is_possible_member(node) && !self.is_peer(node) {
                // The digest names no messages, because this node would ignore a request for them.
                let delivered = VClock::new();
                out.send(
                    node,
                    Message::Digest { birth: self.origin().birth, delivered, answer: true, want: None },
                );
                has_announced = true;
            }
        }
        is_starting && has_announced
    }

    /// Whether the members that this node knows could agree without the rest of their group: it is the only one, or
    /// they are the initial ones, which may all have lost their disks.
    pub(super) fn may_be_apart(&self) -> bool {
        if self.config.contacts.is_empty() {
            return false;
        }

        let is_alone = self.members.iter().eq([self.config.id]);
        is_alone || self.members.are_initial()
    }

    /// Decides whether this node must keep its stable messages: two snapshots that each have messages which the other
    /// lacks cannot be merged.
    ///
    /// Finding the group does not end that. A message that became stable before then stays stable, although the members
    /// that this node has found may still lack it.
    pub(super) fn update_retention(&mut self) {
        if self.may_have_lost_its_group() {
            self.contacts.is_retaining = true;
        } else if self.contacts.is_retaining {
            let stable = self.matrix.stable();
            self.contacts.is_retaining = self.matrix.rows().any(|(_, row)| !row.descends(stable));
        }
    }

    /// Whether this node waits for a contact that may be in the rest of its group.
    fn may_have_lost_its_group(&self) -> bool {
        let is_starting = self.contacts.announce_ticks > 0;
        let is_awaited =
            |node: &NodeId| self.is_possible_member(*node) && (is_starting || self.is_peer(*node));
        !self.is_joining() && self.may_be_apart() && self.config.contacts.iter().any(is_awaited)
    }
}
