//! This node's claim about itself. Only a node itself raises its version (SWIM's incarnation number), so it
//! can always refute what others claim about it.

use quorate_machine::NodeId;

use super::{Claim, Membership, Version};
use crate::context::Context;

impl Membership {
    pub(crate) fn version(&self) -> Version {
        self.table.own_row().version
    }

    pub(super) fn own_claim(&self) -> Claim {
        self.table.own_row().claim(NodeId(0))
    }

    /// Refutes claims that this node is suspect or gone, unless they are about another process with its id.
    pub(super) fn on_claim_about_self(&mut self, cx: &mut Context<'_>, claim: &Claim) {
        let own = self.table.own_row();
        if !claim.replaces(own.version, own.status) || !self.is_staying() {
            return;
        }
        if claim.version.life != own.version.life {
            self.on_id_conflict(cx, claim);
            return;
        }

        cx.counters.objections += 1;
        self.health.worsen(1);
        self.raise_version(cx, claim.version.number + 1);
    }

    /// Raises the version to that of this node's last write of a key. A higher version also refutes
    /// suspicions, so a node that receives nothing holds it back: no member could fetch its keys anyway.
    pub(crate) fn announce_keys(&mut self, cx: &mut Context<'_>, written_at: u64) {
        if written_at > self.version().number && !self.probing.is_isolated() {
            let version = Version { number: written_at, ..self.version() };
            self.set_own_claim(cx, &Claim { version, keys: written_at, ..self.own_claim() });
        }
    }

    pub(super) fn raise_version(&mut self, cx: &mut Context<'_>, number: u64) {
        let version = Version { number, ..self.version() };
        self.set_own_claim(cx, &Claim { version, ..self.own_claim() });
    }

    pub(super) fn set_own_claim(&mut self, cx: &mut Context<'_>, claim: &Claim) {
        self.table.update(claim);
        self.updates.disseminate(cx, claim.node);
    }
}
