//! How a node learns that it has been removed.
//!
//! The leader stops replicating to the node before it has the entry that removes it, so the node soon sends
//! pre-vote requests, even if it could not be elected. The leader then asks whether it supports membership
//! changes, as it does before it sends membership entries to any node, and sends it the log up to the latest
//! committed change. The leader keeps no state for this: if a message is lost, the removed node sends
//! pre-vote requests again.

use quorate_machine::NodeId;

use crate::{
    effects::Effects, entry::Entries, id::LogId, log::last_not_above, message::Body, roster::Roster,
    state::Raft,
};

impl Raft {
    /// Whether this node is the leader, and `node` is not a member.
    pub(crate) fn is_removed(&self, node: NodeId) -> bool {
        self.roster.is_open && self.leading().is_some() && self.roster.slot_of(node) == Roster::NO_SLOT
    }

    /// Sends a removed node the entries after `last` in its log. If the logs do not match there, it responds
    /// with an earlier entry.
    pub(crate) fn notify_removed(&self, to: NodeId, last: LogId, out: &mut impl Effects) {
        let end = self.members().at().min(self.committed);
        let prev = last_not_above(&self.log, last.index.min(end), last.term);
        // If the entries that it lacks are compacted, it does not learn of its removal.
        if self.is_removed(to) && prev.index <= last.index {
            let entries = Entries(self.log.slice(prev.index.next(), end));
            self.send(to, Body::Append { prev, entries, committed: self.committed, round: 0 }, out);
        }
    }
}
