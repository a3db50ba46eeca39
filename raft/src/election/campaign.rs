//! Elections that begin before the election timeout, on request or on a sole voter.

use quorate_machine::Time;

use crate::{RaftNode, Refusal, Role};

impl RaftNode {
    /// A sole voter need not wait for its election timeout, unless a lease may depend on it.
    pub(crate) fn campaign_if_sole_voter(&mut self, now: Time) {
        if self.members().voters().len() == 1 {
            let _ = self.campaign(now); // if this is rejected, the election timeout applies
        }
    }

    /// Ends the election timeout early, unless a leader's lease may depend on this node. Otherwise a second
    /// leader could be elected with the vote of a node that the first cannot reach, while the first still
    /// serves lease reads.
    pub(crate) fn campaign(&mut self, now: Time) -> Result<(), Refusal> {
        if let Some(index) = self.conflict() {
            return Err(Refusal::Conflict { index });
        }

        let node = self.config.id;
        if matches!(self.role(), Role::Candidate | Role::Leader) {
            return Ok(());
        }
        // A node that is not admitted yet campaigns as soon as it is.
        let is_voter = if self.admission.is_admitted() {
            self.is_voter()
        } else {
            self.members().voters().contains(node)
        };
        if !is_voter || self.awaits_barrier() {
            return Err(Refusal::NotAVoter { node });
        }
        if self.has_live_leader(now) {
            return Err(Refusal::LeaderMayBeAlive);
        }

        self.election_timer.expire(now);
        Ok(())
    }
}
