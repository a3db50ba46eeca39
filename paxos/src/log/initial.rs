//! The initial voters. No entry names them, so a node knows them only from its own configuration and journal.
//!
//! A joining node never learns them: its contacts stand in their place, also in the snapshots that end before the first
//! membership change. So the voters in such a snapshot mean nothing to any other node.

use alloc::{sync::Arc, vec::Vec};

use quorate_machine::OutboxOf;
use quorate_quorum::Voters;

use super::{
    config::Config,
    epoch::Epoch,
    id::{Index, LogId},
    record::Image,
    snapshot::Snapshot,
    state::Log,
};
use crate::synod::Ballot;

impl Epoch {
    /// Whether no entry has set these voters.
    pub(crate) fn is_initial(&self) -> bool {
        self.since == Index::ZERO
    }
}

impl Log {
    /// Before a voter takes part in anything, it records who the others are: in a snapshot of nothing. If it is restarted with another list,
    /// it goes on with this one. Otherwise two majorities could decide without a node in common.
    #[inline]
    pub(crate) fn record_founders(&mut self, out: &mut OutboxOf<Self>) {
        if self.snapshot.is_none() && self.own_slot.is_some() {
            let founders = Snapshot::new(LogId::ZERO, self.epochs.at(Index::ZERO).clone(), Vec::new());
            out.note(founders.record(LogId::ZERO, true));
            self.snapshot = Some(founders);
            if let Some(compaction) = &mut self.compaction {
                compaction.writer.restart(); // that record drops the chunks before it
            }
        }
    }

    /// The epoch with which to install another node's snapshot.
    pub(crate) fn epoch_to_install(&self, received: Epoch) -> Epoch {
        if received.is_initial() { self.epochs.at(Index::ZERO).clone() } else { received }
    }

    /// The epoch with which to send a snapshot. Version 0.1.0 believes it. So a joining node names itself instead of its
    /// contacts, which makes no receiver a voter.
    pub(crate) fn epoch_to_send(&self, own: &Epoch) -> Epoch {
        let has_contacts = own.is_initial() && !own.voters.contains(self.config.id);
        match has_contacts.then(|| Voters::majority([self.config.id])) {
            Some(Ok(voters)) => Epoch { since: Index::ZERO, voters: Arc::new(voters) },
            Some(Err(_)) | None => own.clone(),
        }
    }
}

/// Version 0.1.0 stored snapshots with the contacts of the node that took them. If the journal shows that the stored voters
/// cannot be the initial ones, the configuration's take their place.
pub(crate) fn repair(image: &mut Image, config: &Config) {
    let Some(snapshot) = &mut image.snapshot else { return };
    if !snapshot.epoch.is_initial() || snapshot.last == LogId::ZERO {
        return;
    }
    let stored = &snapshot.epoch.voters;
    let are_contacts = if stored.contains(config.id) {
        let is_joining = image.promised == Ballot::ZERO && !config.voters.contains(config.id);
        is_joining || !stored.contains(snapshot.last.ballot.node)
    } else {
        image.vote.epoch == Index::ZERO && image.vote.ballot != Ballot::ZERO // it has voted among them
    };
    if are_contacts {
        snapshot.epoch.voters = Arc::new(config.voters.clone());
    }
}
