//! Reports when a restarted node of a replicated log has caught up.

use std::collections::BTreeSet;

use quorate_machine::NodeId;

use crate::recording::Importance;

/// The nodes that have crashed, and have not caught up since.
#[derive(Default)]
pub(crate) struct CatchUp(BTreeSet<NodeId>);

impl CatchUp {
    pub(crate) fn on_crash(&mut self, id: NodeId) {
        self.0.insert(id);
    }

    /// The node has all committed entries, and knows this leader. Returns a caption if that is new since its crash.
    pub(crate) fn on_up_to_date(
        &mut self,
        id: NodeId,
        leader: Option<NodeId>,
    ) -> Option<(Importance, String)> {
        let leader = leader?;
        let has_crashed = self.0.remove(&id);
        if !has_crashed || leader == id {
            return None;
        }
        Some((
            Importance::Major,
            format!("{id} has caught up with the leader {leader}: it has all committed entries."),
        ))
    }
}
