//! How a removed member learns that it is none.
//!
//! The leader stops sending to it before it has the entry that removes it, so it soon asks for votes, also if it could not use them. The leader then asks
//! whether it follows changes of the members, as it asks every node before it sends entries about them, and sends it the log up to the latest committed
//! change. It remembers nothing of that: if a message is lost, the removed member asks for votes again.

use quorate_machine::NodeId;

use crate::{
    effects::Effects, entry::Entries, id::LogId, log::last_not_above, message::Body, roster::Roster,
    state::Raft,
};

impl Raft {
    /// Whether this node leads, and `node` is no member.
    pub(crate) fn is_removed(&self, node: NodeId) -> bool {
        self.roster.is_open && self.leading().is_some() && self.roster.slot_of(node) == Roster::NOBODY
    }

    /// Sends a removed member what comes after `last` in its log. If that is not where the logs match, it answers with an earlier entry.
    pub(crate) fn tell_removed(&self, to: NodeId, last: LogId, out: &mut impl Effects) {
        let end = self.members().at().min(self.committed);
        let prev = last_not_above(&self.log, last.index.min(end), last.term);
        // If what it lacks is compacted, it does not learn more.
        if self.is_removed(to) && prev.index <= last.index {
            let entries = Entries(self.log.slice(prev.index.next(), end));
            self.send(to, Body::Append { prev, entries, committed: self.committed, round: 0 }, out);
        }
    }
}
