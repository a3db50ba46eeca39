//! Membership changes: when one is reported as complete, and which ones are rejected as outdated.

use core::hash::{Hash, Hasher};

use quorate_machine::{OutboxOf, Tag, Time};
use quorate_quorum::{Outcome, Tally};

use super::{
    event::{Command, Event, Refusal},
    id::{Index, LogId},
    message::Body,
    state::Log,
};
use crate::{
    shared::{backlog::Queued, identity::Peer, timeout::Retry},
    synod::Ballot,
};

/// A change that this node has proposed. The old voters have committed it, but the new ones may not know that
/// yet.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    tag: Tag,
    at: LogId,
    pub(crate) since: Time,
    /// The new voters that have durably recorded it.
    known_by: Tally,
    pub(crate) retry: Retry,
}

impl Change {
    pub(crate) fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.at, &self.known_by).hash(&mut hasher);
    }
}

impl Log {
    /// The change that began the current epoch is committed. It is reported once a quorum of the new voters
    /// has recorded it, so that the caller can then stop the old ones.
    #[cold]
    pub(crate) fn await_new_voters(&mut self, tag: Tag, at: LogId, since: Time, out: &mut OutboxOf<Self>) {
        let now = self.clock.latest();
        let retry = Retry::new(now, self.config.heartbeat);
        self.expire_at = self.expire_at.min(retry.at());
        self.proposals.change = Some(Change { tag, at, since, known_by: Tally::default(), retry });

        self.query_new_voters(at.index, out);
        if self.epochs.is_durable() {
            self.count_new_voter(self.admission.own(), at.index, out);
        }
    }

    /// Requests the entry that changed the voters. A node that sends it has it on disk.
    fn query_new_voters(&self, change: Index, out: &mut OutboxOf<Self>) {
        self.send_to_all(&Body::Fetch { after: change.previous(), held: None }, out);
    }

    /// A node has shown that it has durably recorded all epochs up to `epoch`.
    pub(crate) fn count_new_voter(&mut self, peer: Peer, epoch: Index, out: &mut OutboxOf<Self>) {
        let Some(change) = &mut self.proposals.change else { return };
        if epoch < change.at.index {
            return;
        }

        let voters = &self.epochs.current().voters;
        let counts = voters.slot_of_peer(peer).is_some() && change.known_by.record(voters, peer.node, true);
        if counts && change.known_by.outcome(voters) == Outcome::Won {
            self.report_change(out);
        }
    }

    fn report_change(&mut self, out: &mut OutboxOf<Self>) {
        if let Some(Change { tag, at, .. }) = self.proposals.change.take() {
            out.emit(Event::Proposed { tag, at });
        }
    }

    /// A new epoch has begun. The previous change is complete, or its voters could not have committed this
    /// one. Waiting changes were based on the previous voters, and would revert this one.
    pub(crate) fn complete_changes(&mut self, out: &mut OutboxOf<Self>) {
        self.report_change(out);
        self.reject_all_unready(Refusal::Outdated, out);

        for _ in 0..self.proposals.queued.len() {
            let Some(queued) = self.proposals.queued.pop() else { return };
            let Queued { tag, command, .. } = queued;
            if matches!(command, Command::ChangeVoters(_)) {
                out.emit(Event::Refused { tag, command, refusal: Refusal::Outdated });
            } else {
                self.proposals.queued.push(Queued { command, ..queued });
            }
        }
    }

    /// Whether this node was a voter and is none now. A joining node keeps its commands instead, because the
    /// others may already have made it a voter.
    #[inline]
    pub(crate) fn is_removed(&self) -> bool {
        !self.epochs.is_voter() && (self.ballots.promised() != Ballot::ZERO || self.was_initial_voter())
    }

    /// Rejects the commands that a removed node has not sent: no leader or quorum will respond to it.
    #[cold]
    pub(crate) fn reject_waiting(&mut self, out: &mut OutboxOf<Self>) {
        self.reject_all_unready(Refusal::NotAMember, out);
        while let Some(Queued { tag, command, .. }) = self.proposals.queued.pop() {
            out.emit(Event::Refused { tag, command, refusal: Refusal::NotAMember });
        }
        while self.reads.len() > 0 {
            self.reject_read(Refusal::NotAMember, out);
        }
    }

    /// Retransmits, or gives up after `outcome_timeout`.
    pub(crate) fn expire_change(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let timeout = self.config.outcome_timeout;
        let Some(change) = &mut self.proposals.change else { return };

        if change.since + timeout <= now {
            let tag = change.tag;
            self.proposals.change = None;
            out.emit(Event::Unknown { tag });
        } else if change.retry.is_due(now) {
            let at = change.at.index;
            self.query_new_voters(at, out);
        }
    }
}
