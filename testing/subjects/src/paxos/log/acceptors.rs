//! Which nodes may lead, and when an acceptor may support another.

use litemap::LiteMap;
use quorate_machine::{Effect, NodeId, Time};
use quorate_paxos::log::{Body, Event, Record, Role};
use quorate_sim::{Invariant, Step, StepKind, View};

use super::{
    Cluster, ELECTION_TIMEOUT,
    cluster::{
        events,
        timeouts::{Clocks, campaigns},
    },
    invariants::quorum_of_disks,
};

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(LeadersHavePromises), Box::new(LeaderStickiness::default())]
}

/// A leader leads only its own ballot, and a quorum has promised that ballot on disk.
struct LeadersHavePromises;

impl Invariant<Cluster> for LeadersHavePromises {
    fn name(&self) -> &'static str {
        "leaders have promises"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(log) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        for event in events(step) {
            let Event::Role { role: Role::Leader, ballot, .. } = event else { continue };
            let promised = quorum_of_disks(view, log.voters(), |node| node.image().promised >= *ballot);
            if ballot.node != step.node || !promised {
                return Err(format!("{} leads {ballot} without the promises of a quorum", step.node));
            }
        }
        Ok(())
    }
}

/// For an election timeout after it has answered its leader, a node neither starts an election nor promises a
/// ballot to another node.
#[derive(Default)]
struct LeaderStickiness {
    clocks: Clocks,
    /// The last leader that each node has answered, and when.
    contact_at: LiteMap<NodeId, (NodeId, Time)>,
}

impl Invariant<Cluster> for LeaderStickiness {
    fn name(&self) -> &'static str {
        "leaders are heeded"
    }

    fn after(&mut self, _: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let now = self.clocks.advance(step);
        let from = if let StepKind::Receive(from) = step.kind { Some(from) } else { None };
        let promises = step
            .effects
            .iter()
            .any(|effect| matches!(effect, Effect::Persist { record: Record::Promise(_), .. }));
        let contact_at = self.contact_at.get(&step.node).copied();

        // The node may follow the leader of a higher ballot, because that already has the promises of a
        // quorum.
        let follows = events(step).any(|event| matches!(event, Event::Role { leader: Some(_), .. }));
        if let Some((leader, at)) = contact_at {
            let promises_to_rival = promises && !follows && from != Some(leader);
            let abandons_leader = campaigns(step) || promises_to_rival;
            let waited = now.since(at);
            if abandons_leader && waited < ELECTION_TIMEOUT {
                return Err(format!("{} deserts {leader} {waited:?} after answering it", step.node));
            }
        }

        // A restart, a new promise and a membership change each release the node from its leader.
        let has_new_voters = events(step).any(|event| matches!(event, Event::Voters { .. }));
        if step.kind == StepKind::Started || promises || has_new_voters {
            self.contact_at.remove(&step.node);
        }

        let accepted = step.effects.iter().find_map(|effect| match effect {
            Effect::Send { to, message } => matches!(message.body, Body::Accepted { .. }).then_some(*to),
            Effect::Persist { .. } | Effect::Emit(_) => None,
        });
        if let Some(leader) = accepted.filter(|to| from == Some(*to)) {
            self.contact_at.insert(step.node, (leader, now));
        }

        Ok(())
    }
}
