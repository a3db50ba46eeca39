//! When a membership change may enter joint consensus.

use litemap::LiteMap;
use quorate_machine::{Effect, NodeId};
use quorate_raft::{Body, Index, Message, Role, Term};
use quorate_sim::{Invariant, Node, Step, View};

use super::Cluster;

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(NewVotersAreReady::default())]
}

/// A leader enters joint consensus only when every joining node and a quorum of the new voters have
/// acknowledged, to this leader, the entry that began the change. Otherwise the change could stop a cluster
/// that works (thesis §4.2.1).
#[derive(Default)]
struct NewVotersAreReady {
    /// The last index that a follower has acknowledged, by term and follower.
    acknowledged: LiteMap<(Term, NodeId), Index>,
    /// The index of each node's latest membership entry after its previous step, and whether that is joint.
    members_at: LiteMap<NodeId, (Index, bool)>,
}

impl Invariant<Cluster> for NewVotersAreReady {
    fn name(&self) -> &'static str {
        "new voters are ready"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        for effect in step.effects {
            if let Effect::Send {
                message: Message { term, body: Body::Appended { matched, .. }, .. }, ..
            } = effect
            {
                let known = self.acknowledged.entry((*term, step.node)).or_default();
                *known = (*known).max(*matched);
            }
        }

        let Some(member) = view.node(step.node).and_then(Node::machine) else { return Ok(()) };
        let at = member.members().at();
        let voters = member.members().voters();

        // If this step enters joint consensus, the previous membership entry is the one that began the
        // change.
        let (begun, was_joint) =
            self.members_at.insert(step.node, (at, voters.is_joint())).unwrap_or((at, true));
        if begun == at || was_joint || !voters.is_joint() || member.role() != Role::Leader {
            return Ok(());
        }

        let term = member.status().term;
        let is_ready = |id| {
            id == step.node || self.acknowledged.get(&(term, id)).is_some_and(|matched| *matched >= begun)
        };
        let mut joining = voters.incoming().filter(|id| voters.outgoing().all(|old| old != *id));
        if voters.has_quorum(is_ready) && joining.all(is_ready) {
            return Ok(());
        }

        Err(format!("{} enters {voters:?}, of which too few have acknowledged {begun:?}", step.node))
    }
}
