//! Leader leases: which plans use them, and the promise that they rely on.

use core::time::Duration;

use litemap::LiteMap;
use quorate_machine::{Chance, Effect, NodeId, Rng, Time};
use quorate_raft::{Body, Record, Role, Term};
use quorate_sim::{Fault, Invariant, Node, Plan, Step, StepKind, Trigger, View, Who};

use super::Cluster;
use crate::plans::ELECTION_TIMEOUT;

/// The largest drift, in either direction, at which no clock runs a third faster than another.
const DRIFT_PPM_MAX: u32 = 142_000;

/// The outcome timeout of the clusters that use leases. [`Config`](super::Config) is released and cannot get a field for them.
pub(super) const OUTCOME_TIMEOUT: Duration = Duration::from_millis(2_100);

pub(super) fn are_drawn(seed: u64) -> bool {
    Rng::new(seed).fork(0x6c65_6173).below(2) == 0
}

/// Whether the nodes use leases: in half of the plans whose clocks allow it.
pub(super) fn are_used(plan: &Plan) -> bool {
    let jumps = || plan.faults.iter().any(|(_, fault)| matches!(fault, Fault::Jump { .. }));
    are_drawn(plan.seed) && plan.clocks.drift_ppm <= DRIFT_PPM_MAX && !jumps()
}

/// Lets the clocks drift as far as leases allow. In some plans, the initial members also pause in turn while old messages
/// return: then elections begin while a leader may still hold its lease.
pub(super) fn strain(plan: &mut Plan) {
    plan.faults.retain(|(_, fault)| !matches!(fault, Fault::Jump { .. }));
    plan.clocks.drift_ppm = DRIFT_PPM_MAX;
    let mut rng = Rng::new(plan.seed).fork(0x7374_7261);
    if rng.below(3) > 0 {
        return;
    }
    (plan.network.replay, plan.network.replay_span) = (Chance::ppm(400_000), ELECTION_TIMEOUT);
    plan.disk.sync = Duration::from_millis(1)..Duration::from_millis(60);
    let mut at = 2 * ELECTION_TIMEOUT;
    while at < plan.safety {
        let (who, span) = (Who::Node(NodeId(1 + rng.below(super::FOUNDING))), 3 * ELECTION_TIMEOUT);
        plan.faults.push((Trigger::At(Time::ZERO + at), Fault::Pause { who, span }));
        at += span;
    }
}

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(PromisesAreKept::default())]
}

/// For an election timeout after it has answered a leader, a node casts no vote while that one still leads, even across
/// restarts and higher terms (thesis §6.4.1). This checks the rule itself, because a stale read needs many coincidences.
#[derive(Default)]
struct PromisesAreKept(LiteMap<NodeId, Promise>);

struct Promise {
    leader: NodeId,
    term: Term,
    at: Time,
}

impl Invariant<Cluster> for PromisesAreKept {
    fn name(&self) -> &'static str {
        "promises are kept"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        for effect in step.effects {
            match effect {
                Effect::Send { to, message } if step.kind == StepKind::Receive(*to) => {
                    if let Body::Appended { .. } | Body::Rejected { .. } | Body::Received { .. } =
                        message.body
                    {
                        self.0.insert(step.node, Promise { leader: *to, term: message.term, at: step.local });
                    }
                }
                Effect::Persist { record: Record::Vote { vote: Some(candidate), .. }, .. } => {
                    let Some(&Promise { leader, term, at }) = self.0.get(&step.node) else { continue };
                    let status = view.node(leader).and_then(Node::machine).map(|member| member.status());
                    let leads = status.is_some_and(|it| it.role == Role::Leader && it.term == term);
                    let waited = step.local.since(at);
                    if leads && waited < ELECTION_TIMEOUT && are_used(view.plan()) {
                        return Err(format!(
                            "{} votes for {candidate} {waited:?} after confirming {leader}",
                            step.node
                        ));
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }
}
