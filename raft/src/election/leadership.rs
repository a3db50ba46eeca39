//! Which node leads, and for how long this node must not vote for another one: leader stickiness (thesis
//! §4.2.3), on which leases rely (§6.4.1).

use core::time::Duration;

use quorate_machine::Time;

use crate::{id::Term, shared::identity::Peer};

/// What a node knows about the leader.
#[derive(Clone, Debug)]
pub(crate) struct Leadership {
    /// The leader of the current term. It is this node exactly if that has the role of the leader, and `None`
    /// on a candidate or pre-candidate.
    leader: Option<Peer>,
    /// When a leader's message last arrived, unless it has stepped down since. It outlives the leader's term,
    /// as a lease does.
    contact_at: Option<Time>,
    /// When bytes of an incomplete message last counted as contact with a leader.
    partial_contact_at: Time,
    /// The last leader that has reported that it has stepped down. It never leads again in that term.
    stepped_down: Option<Tenure>,
}

/// A node as the leader of one term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Tenure {
    pub(crate) term: Term,
    pub(crate) leader: Peer,
}

impl Leadership {
    pub(crate) const fn new() -> Self {
        Self { leader: None, contact_at: None, partial_contact_at: Time::ZERO, stepped_down: None }
    }

    pub(crate) const fn leader(&self) -> Option<Peer> {
        self.leader
    }

    pub(crate) const fn set_leader(&mut self, leader: Peer) {
        self.leader = Some(leader);
    }

    /// Returns whether a leader was known. Its lease still binds this node.
    pub(crate) const fn clear_leader(&mut self) -> bool {
        self.leader.take().is_some()
    }

    pub(crate) const fn on_contact(&mut self, now: Time) {
        self.contact_at = Some(now);
    }

    /// The leader no longer counts on this node, which may vote immediately.
    pub(crate) const fn clear_contact(&mut self) {
        self.contact_at = None;
    }

    pub(crate) fn has_contact(&self, now: Time, within: Duration) -> bool {
        self.contact_at.is_some_and(|at| now.since(at) < within)
    }

    pub(crate) const fn on_partial_contact(&mut self, now: Time) {
        self.partial_contact_at = now;
    }

    /// Like [`has_contact`](Self::has_contact), but the bytes of an incomplete message count too.
    pub(crate) fn has_any_contact(&self, now: Time, within: Duration) -> bool {
        self.contact_at.is_some_and(|at| now.since(at.max(self.partial_contact_at)) < within)
    }

    pub(crate) const fn on_stepped_down(&mut self, tenure: Tenure) {
        self.stepped_down = Some(tenure);
    }

    pub(crate) const fn stepped_down(&self) -> Option<Tenure> {
        self.stepped_down
    }
}
