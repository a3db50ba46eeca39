//! Admission: which claims make this node report a process as up.
//!
//! Gossip that a process is up is recent, because each update is sent only a few times. A suspicion, or a row
//! of another member's table, can be of any age. So this node first asks the source for an indirect probe.

use quorate_machine::{NodeId, OutboxOf, Time};

use crate::{
    claim::{Claim, Status},
    membership::Channel,
    message::Body,
    node::Gossip,
};

/// The maximum number of claims that wait for an indirect probe.
const CANDIDATES_MAX: usize = 1_024;

impl Gossip {
    /// Whether a claim about a process that is not a member suffices to report it as up. A joining node
    /// accepts the tables that it receives, since it would have to probe the whole group.
    pub(crate) fn is_credible(&self, claim: &Claim, channel: Channel) -> bool {
        claim.status == Status::Up && (channel != Channel::AntiEntropy || self.is_joining)
    }

    /// Asks `source` to probe the process. Without a response, the next comparison of tables tries again.
    pub(crate) fn verify(&mut self, source: NodeId, claim: Claim, out: &mut OutboxOf<Self>) {
        if self.candidates.len() == CANDIDATES_MAX {
            self.candidates.pop_first();
        }

        let number = self.next_number();
        self.send_without_updates(source, Body::Relay { number, target: claim.node }, out);
        self.candidates.insert(number, claim);
    }

    /// Admits the process whose indirect probe has this number, if there is one.
    pub(crate) fn on_verified(&mut self, now: Time, from: NodeId, number: u64, out: &mut OutboxOf<Self>) {
        if let Some(claim) = self.candidates.remove(&number) {
            self.apply_claim(now, from, Claim { status: Status::Up, ..claim }, Channel::Verified, out);
        }
    }
}
