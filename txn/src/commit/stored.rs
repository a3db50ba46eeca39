//! What a write-ahead log (WAL) from before 0.2.0 needs. It has no [`Record::Created`], so its next start records its owner.
//!
//! Under `on_leader`, that record reaches peers of 0.2.0. They cannot decode a new kind, and stop at a `Created` that follows other
//! records. So the node records that it has [met](Record::Met) its own WAL. No other `Met` has the id zero, and 0.2.0 keeps this one in
//! its checkpoints without using it.

use quorate_machine::{NodeId, OutboxOf};

use super::{
    node::Commit,
    record::{Image, Record},
    wal::{Wal, WalId},
};

impl Image {
    /// The node to which this WAL belongs, if it has recorded that.
    pub(super) fn owner(&self) -> Option<NodeId> {
        if let Some(own) = self.own {
            return Some(own.node);
        }
        self.coordinators.iter().find(|(_, id)| **id == WalId::ZERO).map(|(node, _)| *node)
    }
}

impl Commit {
    /// Records the owner of a WAL that lacks it. The start record follows, and is synced.
    pub(super) fn record_owner(&mut self, out: &mut OutboxOf<Self>) {
        if self.needs_owner && self.image.owner().is_none() {
            self.note(Record::Met(Wal { node: self.config.id, id: WalId::ZERO }), out);
        }
    }
}
