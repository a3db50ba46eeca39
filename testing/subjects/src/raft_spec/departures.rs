//! Leaders that step down (thesis §3.10), and nodes that are removed (thesis §4.2.2).

use quorate_raft::{Body, Index, Members, Message, Peer};

use super::{Checked, Node, Output, Spec, Step, rule};

impl Spec {
    pub(super) fn departure_output(&self, node: &Node, step: &Step<'_>, output: &Output<'_>) -> Checked {
        if let Some((removed, at)) = output.removal_notice() {
            let entry = self.logs.entry(self.committed, at);
            rule("a removal is committed before it is reported", entry.is_some())?;

            let members = entry.and_then(|entry| self.logs.members(entry));
            let is_member = members.is_some_and(|members| may_include(members, removed));
            rule("no member is reported as removed", !is_member)?;
        }

        let Output::Send(_, Message { term, body, .. }) = output else { return Ok(()) };

        let releases_follower =
            matches!(body, Body::SteppedDown | Body::TimeoutNow | Body::NotAppended { .. });
        if releases_follower {
            let has_led = self.logs.terms.get(term).is_some_and(|branch| branch.leader == step.own);
            let still_leads = node.is_leader && node.term == *term;
            rule("only a leader that has stepped down releases its followers", has_led && !still_leads)?;
        }

        Ok(())
    }
}

impl Node {
    /// A leader that is being removed still responds. Ignoring it is safe, but makes commands fail.
    pub(super) fn check_response(&mut self, step: &Step<'_>) -> Checked {
        let is_ignored = step.status.counters.strangers > self.ignored_messages;
        self.ignored_messages = step.status.counters.strangers;

        let Some((from, message)) = step.received else { return Ok(()) };
        let is_response = matches!(message.body, Body::Forwarded { .. } | Body::AnsweredRead { .. });
        let is_expected = is_response && step.status.leader == Some(from.node);
        rule("a follower accepts the responses of its leader", !(is_expected && is_ignored))
    }
}

impl Step<'_> {
    /// Whether this is a pre-vote request of a node whose log ends before its committed removal.
    pub(super) fn owes_removal_notice(&self) -> bool {
        let Some((from, Message { term, body: Body::PreVote { last }, .. })) = self.received else {
            return false;
        };
        let members = self.raft.members();
        let is_removed = members.at() <= self.status.committed && !may_include(members, from);
        let is_behind =
            last.index < members.at() && Some(last.term) <= self.raft.term_at(self.status.committed);
        *term == self.status.term && is_removed && is_behind
    }
}

impl Output<'_> {
    /// If this output tells a node of its removal: that node, and the index of the membership without it.
    pub(super) const fn removal_notice(&self) -> Option<(Peer, Index)> {
        let Self::Send(to, message) = self else { return None };
        match message.body {
            Body::Removed { at } => Some((*to, at)),
            _ => None,
        }
    }
}

/// Whether the membership names this WAL, or has its node without a WAL yet.
fn may_include(members: &Members, peer: Peer) -> bool {
    members.addresses().contains_key(&peer.node) && members.wal(peer.node).is_none_or(|wal| wal == peer.wal)
}
