//! Leader leases: which plans use them, and the promise that they rely on.

use core::time::Duration;

use litemap::LiteMap;
use quorate_machine::{Chance, Effect, EffectOf, Input, InputOf, Machine, NodeId, OutboxOf, Rng, Tag, Time};
use quorate_raft::{Body, Builder, Command, Envelope, Event, Message, RaftNode, Record, Role, Status};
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

/// Whether each start of each node has its own settings: in half of the plans with leases.
fn has_varied_settings(plan: &Plan) -> bool {
    are_used(plan) && Rng::new(plan.seed).fork(streams::LEASE_SETTINGS).below(2) == 0
}

pub(super) fn election_timeout_max(plan: &Plan) -> Duration {
    if has_varied_settings(plan) { 3 * ELECTION_TIMEOUT } else { ELECTION_TIMEOUT }
}

/// Draws the election timeout of the start with this seed, and sometimes switches its leases off.
pub(super) fn vary_settings(builder: Builder, plan: &Plan, seed: u64) -> Builder {
    if !has_varied_settings(plan) {
        return builder;
    }

    let mut rng = Rng::new(seed).fork(streams::LEASE_SETTINGS);
    builder.configure(|config| {
        if rng.below(2) == 0 {
            config.election_timeout = rng.span(ELECTION_TIMEOUT..election_timeout_max(plan));
        }
        config.lease_reads = rng.below(4) > 0;
    })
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
    vec![Box::new(PromisesAreKept::default()), Box::new(LeasesEnd::default())]
}

/// For as long as it has promised a leader, a node votes for no other node, even across
/// restarts and higher terms, unless that leader has proved that it stepped down (thesis §6.4.1). This
/// checks the rule itself, because a stale read needs many coincidences.
#[derive(Default)]
struct PromisesAreKept {
    /// When the last promise of each node ends.
    promised_until: LiteMap<NodeId, Time>,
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
            self.promised_until.remove(&step.node);
        }

        for effect in step.effects {
            match effect {
                Effect::Send { to, message } if step.kind == StepKind::Receive(*to) => {
                    if let Some(duration) = promise_in(&message.body, view.plan()) {
                        let until = self.promised_until.entry(step.node).or_default();
                        *until = (step.local + duration).max(*until);
                    }
                }
                // This early, a node votes for itself only after a `TimeoutNow`. The hostile search checks its term.
                Effect::Persist { record: Record::Vote { vote: Some(own), .. }, .. } if *own == step.node => {
                    self.promised_until.remove(own);
                }
                Effect::Persist { record: Record::Vote { vote: Some(candidate), .. }, .. } => {
                    if let Some(until) = self.open_promise(step) {
                        return Err(format!(
                            "{} votes for {candidate}, but has promised until {until:?}",
                            step.node
                        ));
                    }
                }
                _ => {}
            }
        }

        // A restart or a new term could make the node forget its promise, so test its last instant after these.
        let may_forget = step.kind == StepKind::Started || step.effects.iter().any(is_vote_record);
        let member = view.node(step.node).and_then(Node::machine);
        if may_forget && let Some((member, until)) = member.zip(self.open_promise(step)) {
            let last_instant = Time::from_nanos(until.as_nanos() - 1);
            if would_vote(member, last_instant) || would_campaign(member, last_instant) {
                return Err(format!("{} would not keep its promise until {until:?}", step.node));
            }
        }

        Ok(())
    }
}

impl PromisesAreKept {
    /// The end of the node's promise, unless that has passed.
    fn open_promise(&self, step: &Step<'_, Cluster>) -> Option<Time> {
        self.promised_until.get(&step.node).copied().filter(|until| step.local < *until)
    }
}

/// For how long this response binds its sender. A leader of 0.2.0 assumes that all nodes have its own settings.
fn promise_in(body: &Body, plan: &Plan) -> Option<Duration> {
    match *body {
        Body::Promised { duration, .. } => Some(duration),
        Body::Appended { .. }
        | Body::Rejected { .. }
        | Body::RejectedWithRanges { .. }
        | Body::Received { .. } => (are_used(plan) && !has_varied_settings(plan)).then_some(ELECTION_TIMEOUT),
        _ => None,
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

/// Wakes a copy of the node.
fn would_campaign(member: &RaftNode, now: Time) -> bool {
    let mut out = OutboxOf::<RaftNode>::new();
    member.clone().step(now, Input::Wake, &mut out);
    out.drain().any(|effect| matches!(effect, Effect::Emit(Event::Role { role: Role::PreCandidate, .. })))
}

/// A lease ends before the promises that its leader has received. A real read rarely arrives just after that.
#[derive(Default)]
struct LeasesEnd {
    /// The latest end of any lease of each node, on its own clock.
    ends: LiteMap<NodeId, Time>,
    /// The round and the length of the promise that is the input of the current step.
    received: Option<(u64, Duration)>,
}

impl LeasesEnd {
    /// Each probe copies the node, so only one in this many rounds gets one.
    const PROBE_EVERY: u64 = 4;
}

impl Invariant<Cluster> for LeasesEnd {
    fn name(&self) -> &'static str {
        "leases end"
    }

    fn before(&mut self, _: NodeId, input: &InputOf<RaftNode>) {
        if let Input::Receive { message: Message { body: Body::Promised { round, duration }, .. }, .. } =
            input
        {
            self.received = Some((*round, *duration));
        }
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some((round, duration)) = self.received.take() else { return Ok(()) };
        let end = self.ends.entry(step.node).or_default();
        *end = (step.local + duration / 4 * 3).max(*end);

        let Some(member) = view.node(step.node).and_then(Node::machine) else { return Ok(()) };
        if round.is_multiple_of(Self::PROBE_EVERY) && would_read_by_lease(member, *end) {
            return Err(format!("{} would still have a lease at {end:?}", step.node));
        }
        Ok(())
    }
}

/// Submits a read to a copy of the node.
fn would_read_by_lease(member: &RaftNode, now: Time) -> bool {
    const READ: Tag = Tag(u64::MAX);

    let mut copy = member.clone();
    let mut out = OutboxOf::<RaftNode>::new();
    copy.step(now, Input::Submit { tag: READ, command: Command::Read }, &mut out);
    copy.step(now, Input::Wake, &mut out);

    let is_served =
        out.drain().any(|effect| matches!(effect, Effect::Emit(Event::Readable { tag: READ, .. })));
    is_served && copy.members().voters().len() > 1
}
