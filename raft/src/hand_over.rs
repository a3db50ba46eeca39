//! How leadership moves without an election timeout: before a leader is stopped, and when it is no member any more
//! (thesis §3.10, §4.2.2).

use alloc::collections::BTreeSet;
use core::mem;

use quorate_machine::{NodeId, Time};

use crate::{
    effects::Effects,
    notice::{Batches, Notice},
    state::{Raft, State},
};

/// A leader looks for a successor.
#[derive(Clone, Debug)]
pub(crate) struct HandOver {
    until: Time,
    /// The only successor that will do. `None` if any voter will.
    to: Option<NodeId>,
    /// The batches of proposals that have arrived since: the sender, its incarnation, and the batch's number. They are for the
    /// next leader.
    withheld: BTreeSet<(NodeId, u64, u64)>,
}

impl HandOver {
    pub(crate) const fn withheld(&self) -> &BTreeSet<(NodeId, u64, u64)> {
        &self.withheld
    }
}

impl Raft {
    /// Leadership transfer; superseded by [`Command::TransferLeadership`](crate::node::Command::TransferLeadership).
    ///
    /// If this node leads, makes another member lead as soon as one has the whole log. New proposals wait for that one.
    /// After an election timeout without a successor, this node goes on leading. Use it before you stop a node.
    pub fn hand_over(&mut self, now: Time) {
        self.look_for_successor(now, None);
    }

    /// Like [`hand_over`](Self::hand_over), but only to this voter. Does nothing if it is none, or this node itself. Use it to spread the leaders of
    /// many groups.
    pub fn hand_over_to(&mut self, now: Time, successor: NodeId) {
        self.look_for_successor(now, Some(successor));
    }

    fn look_for_successor(&mut self, now: Time, to: Option<NodeId>) {
        if !self.peers().any(|peer| to.is_none_or(|to| to == peer)) {
            return; // there is nobody else
        }
        let until = now + self.config.election_timeout;
        if let Some(leading) = self.leading_mut() {
            let withheld = leading.hand_over.take().map(|before| before.withheld).unwrap_or_default();
            leading.hand_over = Some(HandOver { until, to, withheld });
            self.flush_soon(now);
        }
    }

    /// Whether this node leads and looks for a successor.
    pub fn is_handing_over(&self) -> bool {
        self.leading().is_some_and(|leading| leading.hand_over.is_some())
    }

    /// Takes no proposals of a follower while this node hands over. Returns false if it goes on leading.
    pub(crate) fn withhold(&mut self, from: NodeId, (incarnation, sequence): (u64, u64)) -> bool {
        let max = self.config.outstanding_max;
        let Some(hand_over) = self.leading_mut().and_then(|leading| leading.hand_over.as_mut()) else {
            return false;
        };
        // Correct followers have a few batches on their way. What a faulty one sends beyond the limit ends as unknown there.
        if hand_over.withheld.len() < max {
            hand_over.withheld.insert((from, incarnation, sequence));
        }
        true
    }

    /// Steps down if a successor is ready. A leader that is no member steps down anyway when its time is over.
    pub(crate) fn hand_over_when_ready(&mut self, now: Time, out: &mut impl Effects) {
        let Some(until) = self.leading().and_then(|leading| Some(leading.hand_over.as_ref()?.until)) else {
            return;
        };
        if let Some(successor) = self.successor(now) {
            return self.resign_to(now, successor, out);
        }
        if until > now {
            return;
        }
        if let Some(leading) = self.leading_mut() {
            leading.hand_over = None; // followers repeat what was withheld
        }
        self.flush_soon(now); // for this node's own waiting proposals
        if !self.is_voter() {
            self.become_follower(now, self.term, out);
        }
    }

    /// A voter that has the whole log and answers.
    fn successor(&self, now: Time) -> Option<NodeId> {
        let (leading, last) = (self.leading()?, self.log.last_index());
        let to = leading.hand_over.as_ref()?.to;
        let voters = leading.peers.iter().zip(self.roster.voters().ids());
        let is_ready = |(peer, id): &(&crate::progress::Progress, &NodeId)| {
            let answers = now.since(peer.heard_at) <= self.config.heartbeat.saturating_mul(2);
            **id != self.config.id && peer.matched == last && answers
        };
        voters.filter(is_ready).map(|(_, id)| *id).find(|id| to.is_none_or(|to| to == *id))
    }

    /// Steps down, invites the successor to begin an election, and tells the others to vote.
    fn resign_to(&mut self, now: Time, successor: NodeId, out: &mut impl Effects) {
        // First, because forwarded proposals without an answer end as unknown when the next term begins.
        let mut answers = self.leading_mut().map(|it| mem::take(&mut it.answers)).unwrap_or_default();
        for peer in self.roster.receivers().iter().filter(|peer| **peer != self.config.id) {
            self.notify(*peer, answers.remove(peer).unwrap_or_default().last_notice(), out);
        }
        for peer in self.peers().filter(|peer| *peer != successor) {
            self.notify(peer, Notice::SteppedDown, out);
        }
        let hand_over = self.leading_mut().and_then(|leading| leading.hand_over.take());
        // Each is put before the others when it comes back, so the oldest must be the last.
        for (from, incarnation, sequence) in
            hand_over.map(|it| it.withheld).unwrap_or_default().into_iter().rev()
        {
            self.notify(from, Notice::NotTaken { incarnation, batches: Batches::One(sequence) }, out);
        }
        self.notify(successor, Notice::Succeed, out);
        self.send(successor, Notice::old_invitation(self.term), out);
        self.become_follower(now, self.term, out);
    }

    /// The leader has stepped down and invites this node to lead: begins an election at once.
    pub(crate) fn take_over(&mut self, now: Time, out: &mut impl Effects) {
        self.heard_at = None;
        if self.roster.may_campaign(self.config.id, self.committed) {
            self.become_candidate(now, out);
        }
    }

    /// The leader is lost or has stepped down. Votes are possible, and commands wait for the next leader.
    pub(crate) fn forget_leader(&mut self, out: &mut impl Effects) {
        if self.leader.take().is_some() && matches!(self.state, State::Follower(_)) {
            self.heard_at = None;
            self.reads.ask_again();
            self.emit_role(out);
        }
    }
}
