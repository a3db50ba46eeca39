//! Leader leases: which plans use them, and the promise that they rely on.

use core::time::Duration;

use litemap::LiteMap;
use quorate_machine::{Chance, Effect, EffectOf, Input, InputOf, Machine, NodeId, OutboxOf, Rng, Time};
use quorate_raft::{Body, Envelope, Message, RaftNode, Record, Status};
use quorate_sim::{Fault, Invariant, Node, Plan, Step, StepKind, Trigger, View, Who};

use super::Cluster;
use crate::{plans::ELECTION_TIMEOUT, streams};

/// The largest drift, in either direction, at which no clock runs a third faster than another.
const DRIFT_PPM_MAX: u32 = 142_000;

/// Whether the plan with this seed uses leases, if its clocks allow that.
pub(super) fn are_selected_by(seed: u64) -> bool {
    Rng::new(seed).fork(streams::LEASES).below(2) == 0
}

/// Whether the nodes use leases: in half of the plans whose clocks allow it.
pub(crate) fn are_used(plan: &Plan) -> bool {
    let jumps = || plan.faults.iter().any(|(_, fault)| matches!(fault, Fault::Jump { .. }));
    are_selected_by(plan.seed) && plan.clocks.drift_ppm <= DRIFT_PPM_MAX && !jumps()
}

/// Lets the clocks drift as far as leases allow, and never jump.
pub(super) fn allow(plan: &mut Plan) {
    plan.faults.retain(|(_, fault)| !matches!(fault, Fault::Jump { .. }));
    plan.clocks.drift_ppm = DRIFT_PPM_MAX;
}

/// Pauses the initial members in turn while old messages return, so that elections begin while a leader may
/// hold its lease.
pub(super) fn add_stress(plan: &mut Plan) {
    let mut rng = Rng::new(plan.seed).fork(streams::LEASE_STRESS_PLAN);
    // A heartbeat that returns late enough arrives in the middle of the next election.
    let (ppm, timeouts) = if rng.below(4) == 0 { (400_000, 2) } else { (100_000, 5) };
    plan.network.replay = Chance::ppm(ppm);
    plan.network.replay_span = timeouts * ELECTION_TIMEOUT;
    plan.network.latency = Duration::from_millis(1)..Duration::from_millis(50);
    plan.disk.sync = Duration::from_millis(1)..Duration::from_millis(120);
    // With such round trips, a joining node needs long if the window holds only one entry.
    plan.liveness *= 2;

    let mut at = 2 * ELECTION_TIMEOUT;
    while at < plan.safety {
        let who = Who::Node(NodeId(1 + rng.below(super::INITIAL_MEMBERS)));
        let span = rng.span(ELECTION_TIMEOUT..3 * ELECTION_TIMEOUT);
        plan.faults.push((Trigger::At(Time::ZERO + at), Fault::Pause { who, span }));
        at += span;
    }
}

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(PromisesAreKept::default())]
}

/// For an election timeout after it has responded to a leader, a node votes for no other node, even across
/// restarts and higher terms, unless that leader has proved that it stepped down (thesis §6.4.1). This
/// checks the rule itself, because a stale read needs many coincidences.
#[derive(Default)]
struct PromisesAreKept {
    /// When each node last answered a leader.
    promised_at: LiteMap<NodeId, Time>,
    /// The leader that each node followed after its last step, if it had one.
    followed: LiteMap<NodeId, NodeId>,
    /// Whether the input of the current step is a message that [ends its sender's lease](ends_lease).
    is_release: bool,
}

impl Invariant<Cluster> for PromisesAreKept {
    fn name(&self) -> &'static str {
        "promises are kept"
    }

    fn before(&mut self, _: NodeId, input: &InputOf<RaftNode>) {
        self.is_release = matches!(input, Input::Receive { message, .. } if ends_lease(&message.body));
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let follows = view.node(step.node).and_then(Node::machine).and_then(|member| member.status().leader);
        let followed = match follows {
            Some(leader) => self.followed.insert(step.node, leader),
            None => self.followed.remove(&step.node),
        };

        let is_from_leader = followed.is_some_and(|leader| step.kind == StepKind::Receive(leader));
        if is_from_leader && self.is_release && followed != follows {
            self.promised_at.remove(&step.node);
        }

        for effect in step.effects {
            match effect {
                Effect::Send { to, message } if step.kind == StepKind::Receive(*to) => {
                    if let Body::Appended { .. }
                    | Body::Rejected { .. }
                    | Body::RejectedWithRanges { .. }
                    | Body::Received { .. } = message.body
                    {
                        self.promised_at.insert(step.node, step.local);
                    }
                }
                // This early, a node votes for itself only after a `TimeoutNow`. The hostile search checks its term.
                Effect::Persist { record: Record::Vote { vote: Some(own), .. }, .. } if *own == step.node => {
                    self.promised_at.remove(own);
                }
                Effect::Persist { record: Record::Vote { vote: Some(candidate), .. }, .. } => {
                    let Some(promised_at) = self.promised_at.get(&step.node) else { continue };
                    let waited = step.local.since(*promised_at);
                    if waited < ELECTION_TIMEOUT && are_used(view.plan()) {
                        return Err(format!(
                            "{} votes for {candidate} {waited:?} after confirming a leader",
                            step.node
                        ));
                    }
                }
                _ => {}
            }
        }

        // A restart or a new term could make the node forget its promise, so test it after these.
        let is_bound =
            self.promised_at.get(&step.node).is_some_and(|at| step.local.since(*at) < ELECTION_TIMEOUT);
        let may_forget = step.kind == StepKind::Started || step.effects.iter().any(is_vote_record);
        let member = view.node(step.node).and_then(Node::machine);

        if is_bound
            && may_forget
            && are_used(view.plan())
            && member.is_some_and(|member| would_vote(member, step.local))
        {
            return Err(format!("{} would vote, although it has just confirmed a leader", step.node));
        }

        Ok(())
    }
}

/// Whether this is a vote request, or a message that the leader has stepped down. A higher term on another
/// message proves nothing: its sender may have lost that term in a crash, and been elected afterwards.
const fn ends_lease(body: &Body) -> bool {
    matches!(body, Body::Vote { .. } | Body::SteppedDown | Body::TimeoutNow | Body::NotAppended { .. })
}

const fn is_vote_record(effect: &EffectOf<RaftNode>) -> bool {
    matches!(effect, Effect::Persist { record: Record::Vote { .. }, .. })
}

/// Asks a copy of the node for its vote. A real request rarely arrives between a restart or a new term and
/// the end of the promise.
fn would_vote(member: &RaftNode, now: Time) -> bool {
    let Status { id, term, leader, last, .. } = member.status();
    let mut candidates =
        member.members().voters().ids().iter().filter(|voter| **voter != id && Some(**voter) != leader);
    let Some(&from) = candidates.next() else { return false };
    let Some(wal) = member.members().wal(from) else { return false };
    let envelope = Envelope { cluster: member.identity().cluster, from: wal, to: member.identity().own.wal };

    [term, term.next()].into_iter().any(|term| {
        let mut out = OutboxOf::<RaftNode>::new();
        member.clone().receive(now, from, Message { envelope, term, body: Body::Vote { last } }, &mut out);
        out.drain().any(|effect| {
            matches!(effect, Effect::Persist { record: Record::Vote { vote: Some(_), .. }, .. })
        })
    })
}
