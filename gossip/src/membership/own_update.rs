//! This node's update about itself. Only a node itself raises its version (SWIM's incarnation number), so it
//! can always refute what others update about it.

use quorate_machine::NodeId;

use super::{Incarnation, Membership, Update};
use crate::context::Context;

impl Membership {
    pub(crate) fn version(&self) -> Incarnation {
        self.table.own_row().version
    }

    pub(super) fn own_update(&self) -> Update {
        self.table.own_row().update(NodeId(0))
    }

    /// Refutes updates that this node is suspect or gone, unless they are about another process with its id.
    pub(super) fn on_update_about_self(&mut self, cx: &mut Context<'_>, update: &Update) {
        let own = self.table.own_row();
        if !update.replaces(own.version, own.status) || !self.is_staying() {
            return;
        }
        if update.version.life != own.version.life {
            self.on_id_conflict(cx, update);
            return;
        }

        cx.counters.objections += 1;
        self.health.worsen(1);
        self.raise_version(cx, update.version.number + 1);
    }

    /// Raises the version to that of this node's last write of a key. A higher version also refutes
    /// suspicions, so a node that receives nothing holds it back: no member could fetch its keys anyway.
    pub(crate) fn announce_keys(&mut self, cx: &mut Context<'_>, written_at: u64) {
        if written_at > self.version().number && !self.probing.is_isolated() {
            let version = Incarnation { number: written_at, ..self.version() };
            self.set_own_update(cx, &Update { version, keys: written_at, ..self.own_update() });
        }
    }

    pub(super) fn raise_version(&mut self, cx: &mut Context<'_>, number: u64) {
        let version = Incarnation { number, ..self.version() };
        self.set_own_update(cx, &Update { version, ..self.own_update() });
    }

    pub(super) fn set_own_update(&mut self, cx: &mut Context<'_>, update: &Update) {
        self.table.update(update);
        self.updates.disseminate(cx, update.node);
    }
}
