//! Members that never vote.

use quorate_machine::{Effect, NodeId};
use quorate_raft::{Body, Event, RaftNode, Role};
use quorate_sim::{Invariant, Step, View};

use super::{Cluster, cluster::events};

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(LearnersFollow)]
}

/// Whether this node knows for certain that `id` is a learner.
pub(super) fn is_learner(member: &RaftNode, id: NodeId) -> bool {
    let members = member.members();
    members.learners().contains(&id) && !members.voters().contains(id) && member.are_members_settled()
}

/// A learner never campaigns, and no candidate asks for its vote.
struct LearnersFollow;

impl Invariant<Cluster> for LearnersFollow {
    fn name(&self) -> &'static str {
        "learners follow"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(member) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        let campaigns = |event: &Event| matches!(event, Event::Role { role, .. } if *role != Role::Follower);
        if is_learner(member, step.node) && events(step).any(campaigns) {
            return Err(format!("{} stands for an election", step.node));
        }

        for effect in step.effects {
            if let Effect::Send { to, message } = effect
                && matches!(message.body, Body::Vote { .. })
                && is_learner(member, *to)
            {
                return Err(format!("{} asks {to} for its vote", step.node));
            }
        }

        Ok(())
    }
}
