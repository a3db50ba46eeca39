//! Invariants about when nodes start elections. Violating them harms only availability.

use litemap::LiteMap;
use quorate_machine::{Effect, Machine, NodeId, Time};
use quorate_raft::{Body, Record, Role, Term};
use quorate_sim::{Invariant, Step, StepKind, View};

use super::{
    Cluster, ELECTION_TIMEOUT,
    cluster::timeouts::{Clocks, campaigns},
};

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(LeaderStickiness::default()), Box::new(RejectionsKeepTheTimer::default())]
}

fn sends<'a>(step: &'a Step<'_, Cluster>) -> impl Iterator<Item = (NodeId, &'a Body)> {
    step.effects.iter().filter_map(|effect| match effect {
        Effect::Send { to, message } => Some((*to, &message.body)),
        Effect::Persist { .. } | Effect::Emit(_) => None,
    })
}

/// The other nodes for which this step decides to vote.
fn votes<'a>(step: &'a Step<'_, Cluster>) -> impl Iterator<Item = NodeId> + 'a {
    step.effects.iter().filter_map(|effect| match effect {
        Effect::Persist { record: Record::Vote { vote, .. }, .. } => vote.filter(|vote| *vote != step.node),
        Effect::Persist { .. } | Effect::Send { .. } | Effect::Emit(_) => None,
    })
}

/// For an election timeout after it has heard from its leader, a node neither starts an election (Raft §5.2)
/// nor votes for another node (thesis §4.2.3).
#[derive(Default)]
struct LeaderStickiness {
    clocks: Clocks,
    /// When each node last responded to a leader.
    contact_at: LiteMap<NodeId, Time>,
    /// The leader that each node followed after its last step, if that was another node.
    leader: LiteMap<NodeId, NodeId>,
}

impl Invariant<Cluster> for LeaderStickiness {
    fn name(&self) -> &'static str {
        "leaders are heeded"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let now = self.clocks.advance(step);
        match step.kind {
            StepKind::Started => {
                self.contact_at.remove(&step.node);
            }
            StepKind::Receive(from) => {
                let answers = |body: &Body| {
                    matches!(
                        body,
                        Body::Appended { .. }
                            | Body::Rejected { .. }
                            | Body::RejectedWithRanges { .. }
                            | Body::Received { .. }
                    )
                };
                if sends(step).any(|(to, body)| to == from && answers(body)) {
                    self.contact_at.insert(step.node, now);
                }
            }
            StepKind::Submit(_) | StepKind::Persisted(_) | StepKind::Wake => {}
        }

        let follows =
            view.node(step.node).and_then(|node| node.machine()).and_then(|raft| raft.status().leader);
        let followed = match follows {
            Some(leader) if leader != step.node => self.leader.insert(step.node, leader),
            Some(_) | None => self.leader.remove(&step.node),
        };
        let abandons_leader = followed.is_some_and(|leader| votes(step).any(|candidate| candidate != leader));
        if !campaigns(step) && !abandons_leader {
            return Ok(());
        }

        let Some(contact_at) = self.contact_at.get(&step.node) else { return Ok(()) };
        let waited = now.since(*contact_at);
        if waited >= ELECTION_TIMEOUT {
            return Ok(());
        }
        Err(format!("{} asks or votes {waited:?} after hearing its leader", step.node))
    }
}

/// A node that rejects a vote or a pre-vote does not postpone its own election (figure 2).
#[derive(Default)]
struct RejectionsKeepTheTimer(LiteMap<NodeId, Timer>);

/// The deadline of a node, and the state in which it was set.
#[derive(Clone, Copy)]
struct Timer {
    incarnation: u64,
    role: Role,
    term: Term,
    deadline: Option<Time>,
}

impl Invariant<Cluster> for RejectionsKeepTheTimer {
    fn name(&self) -> &'static str {
        "refusals cost nothing"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        let Some(raft) = node.machine() else { return Ok(()) };
        let now = Timer {
            incarnation: node.incarnation(),
            role: raft.role(),
            term: raft.status().term,
            deadline: raft.deadline(),
        };

        let Some(before) = self.0.insert(step.node, now) else { return Ok(()) };
        let rejects = |body: &Body| {
            matches!(body, Body::Voted { granted: false } | Body::PreVoted { granted: false, .. })
        };
        let is_same_state =
            before.incarnation == now.incarnation && before.role == now.role && before.term == now.term;

        if is_same_state && before.deadline != now.deadline && sends(step).any(|(_, body)| rejects(body)) {
            return Err(format!(
                "{} refuses a vote and waits until {:?}, not {:?}",
                step.node, now.deadline, before.deadline
            ));
        }
        Ok(())
    }
}
