//! Leadership transfer and campaigns on request.

use quorate_machine::{NodeId, OutboxOf, Tag, Time};

use super::{Event, RaftNode};
use crate::{Refusal, Role};

/// A leadership transfer without an outcome.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transfer {
    tag: Tag,
    pub(super) to: Option<NodeId>,
    pub(super) until: Time,
}

impl RaftNode {
    pub(super) fn transfer_leadership(
        &mut self,
        now: Time,
        tag: Tag,
        to: Option<NodeId>,
        out: &mut OutboxOf<Self>,
    ) -> Result<(), Refusal> {
        if self.role() != Role::Leader {
            return Err(Refusal::NotLeader { leader: self.raft.leader });
        }
        if self.transfer.is_some() {
            return Err(Refusal::Busy);
        }
        match to {
            Some(node) if !self.members().voters().contains(node) => return Err(Refusal::NotAVoter { node }),
            Some(node) if node == self.raft.config.id => {
                out.emit(Event::Done { tag });
                return Ok(());
            }
            Some(node) if self.raft.is_unreachable(node) => return Err(Refusal::Unreachable { node }),
            Some(node) => self.raft.hand_over_to(now, node),
            None if self.raft.peers().next().is_none() => return Err(Refusal::NoOtherVoter),
            None => self.raft.hand_over(now),
        }
        // One timeout to find the successor, and two for its election.
        let until = now + self.raft.config.election_timeout.saturating_mul(3);
        self.transfer = Some(Transfer { tag, to, until });
        Ok(())
    }

    /// Ends the transfer once this node follows the successor.
    pub(super) fn confirm_transfer(&mut self, out: &mut OutboxOf<Self>) {
        let Some(Transfer { tag, to, .. }) = self.transfer else { return };
        let successor = self.raft.leader.filter(|leader| *leader != self.raft.config.id);
        if successor.is_some() && (to.is_none() || to == successor) {
            self.transfer = None;
            out.emit(Event::Done { tag });
        }
    }

    pub(super) fn expire_transfer(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        if let Some(Transfer { tag, .. }) = self.transfer.take_if(|transfer| transfer.until <= now) {
            out.emit(Event::Unknown { tag });
        }
    }

    /// Ends the election timeout early, unless a leader's lease may depend on this node. Otherwise a second
    /// leader could be elected with the vote of a node that the first cannot reach, while the first still
    /// serves lease reads.
    pub(super) fn campaign(&mut self, now: Time) -> Result<(), Refusal> {
        let node = self.raft.config.id;
        if matches!(self.role(), Role::Candidate | Role::Leader) {
            return Ok(());
        }
        if !self.members().voters().contains(node) {
            return Err(Refusal::NotAVoter { node });
        }
        if self.raft.has_live_leader(now) {
            return Err(Refusal::LeaderMayBeAlive);
        }
        self.raft.election_at = now;
        Ok(())
    }
}
