//! Refutation. Only a node itself raises its version (SWIM's incarnation number), so it can always override
//! what others claim about it.

use quorate_machine::{OutboxOf, Time};

use crate::{
    claim::Claim,
    node::{Gossip, Presence},
};

impl Gossip {
    /// Refutes claims that this node is suspect or gone, unless they are about another process with its id.
    pub(crate) fn on_claim_about_self(&mut self, now: Time, claim: &Claim, out: &mut OutboxOf<Self>) {
        let own = self.own();
        if !claim.replaces(own.version, own.status) || !matches!(self.presence, Presence::Member) {
            return;
        }
        if claim.version.life != own.version.life {
            self.on_id_conflict(now, claim, out);
            return;
        }

        let number = claim.version.number;
        self.counters.objections += 1;
        self.worsen_health(1);
        self.update_own_claim(now, number + 1, |_| {});
    }
}
