//! Joining nodes: their contact lists, and fault schedules in which other nodes catch up from them.

use core::time::Duration;

use quorate_machine::{Effect, NodeId, Rng, Time};
use quorate_paxos::log::{Index, Record};
use quorate_quorum::Voters;
use quorate_sim::{Bounds, Fault, Invariant, Loss, NodeSet, Plan, Step, Trigger, View, Who, generate};

use super::Cluster;
use crate::{plans, streams};

/// The contact list of a joining node: all initial members, one of them, or one or two of any other nodes.
pub(super) fn contacts(id: NodeId, initial: &Voters, plan: &Plan) -> Voters {
    let mut rng = Rng::new(plan.seed).fork(streams::CONTACTS).fork(id.0);

    // The contacts are `count` random nodes with ids up to `among`.
    let (among, count) = match rng.below(6) {
        0 => return initial.clone(),
        1..4 => (initial.len() as u64, 1),
        4 => (u64::from(plan.nodes), 1),
        _ => (u64::from(plan.nodes), 2),
    };
    let chosen: NodeSet = (0..count).map(|_| NodeId(1 + rng.below(among))).collect();
    Voters::majority(chosen.without(id).iter()).unwrap_or_else(|_| initial.clone())
}

/// Five nodes. In a third of the plans, one initial member reaches only the joining nodes.
pub fn plan(seed: u64) -> Plan {
    if seed % 3 == 2 { catch_up_from_joined(seed) } else { plans::five_nodes(seed) }
}

/// An initial member is cut off from the others, so it catches up from nodes that have joined. It crashes
/// after one of its first records, and is isolated for long enough to elect itself if it could.
fn catch_up_from_joined(seed: u64) -> Plan {
    let mut rng = Rng::new(seed).fork(streams::CATCH_UP_FROM_JOINED_PLAN);
    let mut plan = generate::calm(seed, &Bounds { nodes: 5..=5, disks_lost_max: 0, ..plans::churn() });
    let node = NodeId(1 + rng.below(3));
    let from = NodeSet::EMPTY.with(node);
    let to = NodeSet::first(3).without(node);
    plan.faults.push((Trigger::At(Time::ZERO), Fault::Cut { from, to, both: true, span: plan.safety }));

    let soon = Trigger::AfterPersist { node, nth: 3 + rng.below(4) };
    let down = Duration::from_millis(1 + rng.below(100));
    plan.faults.push((soon, Fault::Isolate { who: Who::It, span: Duration::from_secs(2) }));
    plan.faults.push((soon, Fault::Crash { who: Who::It, down, loss: Loss::Nothing }));
    plan
}

pub(super) fn all(cluster: Cluster) -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(ContactsAreNoVoters(cluster))]
}

/// An initial member stores the true initial voters, and no other node stores itself as one.
struct ContactsAreNoVoters(Cluster);

impl Invariant<Cluster> for ContactsAreNoVoters {
    fn name(&self) -> &'static str {
        "contacts are no voters"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        for effect in step.effects {
            let Effect::Persist { record: Record::Snapshot { epoch, .. }, .. } = effect else { continue };

            let initial = self.0.first_voters(view.plan());
            let is_right = if initial.contains(step.node) {
                *epoch.voters.voters() == initial
            } else {
                !epoch.voters.contains(step.node)
            };

            // Only a snapshot from before the first membership change names the initial voters.
            if epoch.since == Index::ZERO && !is_right {
                return Err(format!("{} treats {:?} as the initial voters", step.node, epoch.voters));
            }
        }
        Ok(())
    }
}
