//! A node that was frozen or isolated still lists members that have departed meanwhile, and so do the
//! messages that have waited in its socket. Members that joined later do not remember those departures. So
//! the node tells no one that a member is up until it has new evidence of that.

use alloc::collections::BTreeSet;

use quorate_machine::{NodeId, Time};

use crate::{claim::Status, member_table::Row, node::Gossip};

/// The part of the member table that may be outdated.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stale {
    pub(crate) members: BTreeSet<NodeId>,
    /// Messages that arrive before this time may be as old as the absence.
    backlog_until: Time,
}

impl Gossip {
    /// Marks all members as stale, because this node has just returned from an absence.
    pub(crate) fn distrust_table(&mut self, now: Time) {
        if now < self.stale.backlog_until {
            return;
        }

        let others = self.table.rows().iter().filter(|row| row.id != self.config.id && row.status.is_live());
        let members = others.map(|row| row.id).collect();
        self.stale = Stale { members, backlog_until: now + self.config.probe_timeout };
    }

    /// Notes a message from this node, or a new claim about it.
    pub(crate) fn note_evidence(&mut self, now: Time, id: NodeId) {
        if now < self.stale.backlog_until {
            self.stale.members.insert(id);
        } else {
            self.stale.members.remove(&id);
        }
    }

    /// Notes that another member has the same table.
    pub(crate) fn trust_table(&mut self, now: Time) {
        if now >= self.stale.backlog_until {
            self.stale.members.clear();
        }
    }

    /// Whether this node may pass the row on to other members.
    pub(crate) fn can_vouch_for(&self, row: &Row) -> bool {
        row.status != Status::Up || !self.stale.members.contains(&row.id)
    }
}
