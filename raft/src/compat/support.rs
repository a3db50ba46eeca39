//! The support handshake: which membership entries each node can read. An older release would mistake such an
//! entry for a proposal.
//!
//! A leader asks its members with `QuerySupport`, and they respond with `ReportSupport`. It begins no change
//! that a remaining voter could not read. A follower forwards a change only to a leader that supports it.

use quorate_machine::{NodeId, Time};

use crate::{
    effects::Effects,
    event::Refusal,
    membership::members::Members,
    message::Notice,
    shared::backlog::Queued,
    state::{Raft, State},
};

/// Which membership entries a node supports. Each level includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Support {
    /// None, as far as is known.
    #[default]
    Nothing,
    Changes,
    /// Also entries with learners. A node that supports only `Changes` treats learners as removed nodes.
    Learners,
}

impl Support {
    /// The membership entries that this build can read.
    pub(crate) const ALL: Self = Self::Learners;
}

impl Raft {
    /// Declares that every node of this cluster supports membership changes: none runs a release without
    /// them, and none was created by [`Durable::recover`](quorate_machine::Durable::recover). Call it right
    /// after [`recover_member`](Self::recover_member). Otherwise each leader first queries all members, and a
    /// member that is down can block a change.
    pub const fn all_follow_changes(&mut self) {
        self.membership.all_follow_changes = true;
    }

    /// Rejects a change that a remaining voter could not read, or that could not be committed without such a
    /// node.
    pub(crate) fn check_support(&self, members: &Members) -> Result<(), Refusal> {
        let supports = |id: NodeId| self.supports(id, members.needs());
        let unsupported = |id: &NodeId| members.voters().contains(*id) && !supports(*id);
        if let Some(node) = members.target().into_iter().find(unsupported) {
            return Err(Refusal::Silent { node });
        }

        // A node of an older release that is being removed receives no more entries, so the others must form
        // a quorum without it.
        let voters = self.members().voters();
        let can_decide = || voters.has_quorum(|id| supports(id) && (id == self.config.id || self.hears(id)));
        match voters.ids().iter().find(|id| !supports(**id)) {
            Some(node) if !can_decide() => Err(Refusal::Silent { node: *node }),
            _ => Ok(()),
        }
    }

    pub(crate) fn all_support(&self, members: &Members, needed: Support) -> bool {
        members.voters().ids().iter().all(|id| self.supports(*id, needed))
    }

    /// Whether a voter is known to support such membership entries, from its report to this leader or from
    /// the log.
    fn supports(&self, node: NodeId, needed: Support) -> bool {
        let slot = self.membership.slot_of(node);
        let peer = self.leading().and_then(|leading| leading.peers.get(slot));
        (self.membership.all_follow_changes && needed == Support::Changes)
            || self.membership.was_found_to_support(node, needed)
            || node == self.config.id
            || peer.is_some_and(|peer| peer.supports >= needed)
    }

    /// Asks the members which membership entries they support. An older release cannot read such entries, so
    /// it is sent none, and no change can begin while it remains a member.
    pub(crate) fn query_support(&self, out: &mut impl Effects) {
        if !self.membership.allows_changes {
            return;
        }
        let Some(leading) = self.leading() else { return };

        for (peer, to) in leading.peers.iter().zip(self.membership.replicas()) {
            if peer.supports < Support::ALL && *to != self.config.id {
                self.notify(*to, Notice::QuerySupport { supports: Support::ALL }, out);
            }
        }
    }

    pub(crate) fn on_query_support(
        &mut self,
        from: NodeId,
        leader_supports: Support,
        out: &mut impl Effects,
    ) {
        if !self.membership.allows_changes {
            return;
        }
        if let State::Follower(following) = &mut self.state {
            following.leader_supports = leader_supports; // only the leader of this term asks
        }
        self.notify(from, Notice::ReportSupport { supports: Support::ALL, queries_back: false }, out);
    }

    pub(crate) fn on_report_support(
        &mut self,
        now: Time,
        from: NodeId,
        supports: Support,
        queries_back: bool,
        out: &mut impl Effects,
    ) {
        let Some(peer) = self.peer_mut(self.membership.slot_of(from)) else {
            self.notify_removed(from, self.log.last(), out);
            return;
        };
        peer.supports = supports;
        self.flush_soon(now);
        if queries_back {
            self.notify(from, Notice::QuerySupport { supports: Support::ALL }, out);
        }
    }

    /// Asks a new leader what it supports, unless that is known. A leader reports it only once to each
    /// member, and this node may have restarted since.
    pub(crate) fn query_leader_support(&self, leader: NodeId, out: &mut impl Effects) {
        if self.membership.allows_changes && !self.leader_supports(leader, Support::ALL) {
            self.notify(leader, Notice::ReportSupport { supports: Support::ALL, queries_back: true }, out);
        }
    }

    fn leader_supports(&self, leader: NodeId, needed: Support) -> bool {
        let has_reported = self.following().is_some_and(|following| following.leader_supports >= needed);
        has_reported || self.supports(leader, needed)
    }

    /// Whether the next queued proposal is a membership change that the leader may not support.
    pub(crate) fn must_not_forward(&self, leader: NodeId) -> bool {
        let next = self.proposals.queued.front().and_then(|queued| queued.command.members());
        next.is_some_and(|members| !self.leader_supports(leader, members.needs()))
    }

    /// An older leader would append a membership change like any other proposal. So this rejects the change,
    /// and asks the leader what it supports.
    pub(crate) fn reject_unsupported_change(&mut self, leader: NodeId, out: &mut impl Effects) {
        let Some(Queued { tag, command: proposal, .. }) = self.proposals.queued.pop() else { return };
        let refusal = Refusal::Silent { node: leader };
        proposal.reject(tag, refusal, out);
        self.query_leader_support(leader, out);
    }
}
