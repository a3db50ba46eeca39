//! A simulated gossip cluster. Each node has a driver that knows only the addresses that the state machine
//! has reported.

mod bridged;
pub mod curves;
mod driver;
mod invariants;
mod keys;
mod lab;
mod model;
mod samples;
mod steady;

use core::time::Duration;

use bytes::Bytes;
use litemap::LiteMap;
use quorate_gossip::{Command, Config, Event};
use quorate_machine::{Chance, NodeId, Rng, Tag, Time};
use quorate_sim::{
    Answers, App, Bounds, Fault, Invariant, Marks, NodeSet, Plan, Portrait, Step, Subject, Trigger, View,
    generate,
};

use self::{
    bridged::{FewFalsePositives, is_bridged},
    invariants::{Agreement, Broadcasts, Events, MatchesModel, NoFalsePositives},
    keys::Keys,
    steady::{Detected, Steady, Traffic},
};
pub use self::{
    driver::Driven,
    lab::{start_member, started_lab},
};
use crate::streams;

const PROBE_TIMEOUT: Duration = Duration::from_millis(40);
const GOSSIP_EVERY: Duration = Duration::from_millis(20);
/// The smaller of the two limits on messages that a plan can draw.
const SMALL_MESSAGE_BYTES_MAX: usize = 1_100;
const LARGE_MESSAGE_BYTES_MAX: usize = 1_200;
/// How many jobs each write of a client starts. A *job* publishes a key, and soon deletes it again.
const JOBS_PER_WRITE: u64 = 6;

// The topics of `shared_choice`.
const MESSAGE_SIZE_TOPIC: u64 = 0;
const JOBS_TOPIC: u64 = 1;
const TUNING_TOPIC: u64 = 2;

/// Members that discover each other, publish values, broadcast messages and leave.
#[derive(Clone, Copy, Debug, Default)]
pub struct Group;

impl Subject for Group {
    type Machine = Driven;
    type App = Member;

    fn config(&self, id: NodeId, plan: &Plan, _: &Member) -> Config {
        settings(id, plan)
    }

    fn app(&self, _: NodeId, plan: &Plan) -> Member {
        let seed_nodes = seed_nodes(plan).map(|id| address(id, plan)).collect();
        let steady = Steady::of(plan.seed).map(|steady| (steady, plan.safety));
        Member { seed_nodes, broadcasts: LiteMap::new(), has_jobs: has_jobs(plan), steady }
    }

    fn command(&self, k: u64, rng: &mut Rng) -> Command {
        let key = match rng.below(6) {
            0 => Bytes::new(),
            number => number.to_string().into(),
        };
        match rng.below(16) {
            0 => Command::Leave,
            1..8 => Command::Tell(k.to_string().into()),
            8 => Command::Set { key, value: None },
            9 | 10 => Command::Set { key, value: Some(vec![b'x'; 700].into()) },
            11 => Command::Set { key, value: Some(Bytes::new()) },
            _ => Command::Set { key, value: Some(k.to_string().into()) },
        }
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        event.tag()
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        vec![
            Box::new(MatchesModel::default()),
            Box::new(Events::default()),
            Box::new(Broadcasts::default()),
            Box::new(Keys::default()),
            Box::new(NoFalsePositives),
            Box::new(FewFalsePositives::default()),
            Box::new(Traffic::default()),
            Box::new(Detected),
            Box::new(Agreement),
        ]
    }

    fn marks(&self) -> &'static [&'static str] {
        invariants::MARKS
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        invariants::mark(view, step, marks);
    }

    fn portrait(&self, member: &Driven) -> Portrait {
        Portrait { role: String::new(), state: format!("{:#?}", member.gossip().summary()) }
    }

    fn encode_message(&self, message: &quorate_gossip::Message) -> Option<Vec<u8>> {
        postcard::to_vec(message).ok()
    }

    fn survives_wipe(&self) -> bool {
        true
    }

    fn disks_lost_max(&self, plan: &Plan) -> usize {
        plan.nodes.into()
    }

    /// Two partitions that stay can leave a live member whose acknowledgements no single relay can return. A
    /// broadcast waits for it until a link is repaired, so such a plan heals all nodes.
    fn core(&self, plan: &Plan, healthy: NodeSet, rng: &mut Rng) -> NodeSet {
        if lasting_cuts_max(plan) > 1 {
            return healthy;
        }

        let majority = usize::from(plan.nodes) / 2 + 1;
        let spare = healthy.len().saturating_sub(majority);
        let mut core = healthy;
        for _ in 0..rng.below(spare as u64 + 1) {
            let nth = usize::try_from(rng.below(core.len() as u64)).unwrap_or(0);
            core = core.iter().nth(nth).map_or(core, |node| core.without(node));
        }
        core
    }
}

fn settings(id: NodeId, plan: &Plan) -> Config {
    let forget_after = Duration::from_millis(if forgets_soon(plan) { 600 } else { 60_000 });
    let config = Config {
        probe_every: Duration::from_millis(100),
        probe_timeout: PROBE_TIMEOUT,
        gossip_every: GOSSIP_EVERY,
        heal_every: Duration::from_millis(300),
        forget_after,
        message_bytes_max: message_bytes_max(plan),
        members_max: 20,
        state_bytes_max: if Steady::of(plan.seed).is_some() { 4_000 } else { 1_500 },
        ..Config::new(id, address(id, plan))
    };

    with_random_options(config, id, plan)
}

/// The minimum suspicion timeout in a small group.
fn suspicion_min(config: &Config) -> Duration {
    config.probe_every * config.suspicion_multiplier
}

/// How many partitions may be in effect when the liveness phase begins.
fn lasting_cuts_max(plan: &Plan) -> usize {
    let end = Time::ZERO + plan.safety;
    let may_last = |(trigger, fault): &&(Trigger, Fault)| match (trigger, fault) {
        (Trigger::At(at), Fault::Cut { span, .. }) => *at + *span >= end,
        (_, Fault::Cut { .. }) => true,
        _ => false,
    };
    plan.faults.iter().filter(may_last).count()
}

/// The nodes that all others join. Every majority includes one of them.
fn seed_nodes(plan: &Plan) -> impl Iterator<Item = NodeId> {
    (1..=u64::from(plan.nodes).div_ceil(2)).map(NodeId)
}

/// A choice among `count` that is the same for all nodes of a plan, and independent for each `topic`.
fn shared_choice(plan: &Plan, topic: u64, count: u64) -> u64 {
    Rng::new(plan.seed).fork(streams::SHARED_OPTIONS).fork(topic).below(count)
}

fn message_bytes_max(plan: &Plan) -> usize {
    if shared_choice(plan, MESSAGE_SIZE_TOPIC, 2) == 0 {
        SMALL_MESSAGE_BYTES_MAX
    } else {
        LARGE_MESSAGE_BYTES_MAX
    }
}

/// Whether the members publish short-lived keys, and most of them let tombstones expire.
fn has_jobs(plan: &Plan) -> bool {
    shared_choice(plan, JOBS_TOPIC, 3) == 0
}

/// Draws the options. They differ between the nodes, as during a rolling restart with new settings.
fn with_random_options(mut settings: Config, id: NodeId, plan: &Plan) -> Config {
    let mut rng = Rng::new(plan.seed).fork(streams::NODE_OPTIONS).fork(id.0);
    // The limit for false positives in a plan with a bridge holds for the default tuning.
    if shared_choice(plan, TUNING_TOPIC, 2) == 0 && !is_bridged(plan.seed) {
        settings.fanout = 1 + usize::try_from(rng.below(7)).unwrap_or(0);
        settings.indirect_probes = usize::try_from(rng.below(6)).unwrap_or(0);
        settings.suspicion_multiplier = 1 + u32::try_from(rng.below(6)).unwrap_or(0);
    }

    // The fifth choice keeps the default.
    let ttl_ms = [1, 1, 50, 500].get(usize::try_from(rng.below(5)).unwrap_or(0)).copied();
    if Steady::of(plan.seed).is_some() {
        settings.tombstone_ttl = Some(Duration::from_millis(50));
    } else if has_jobs(plan) {
        settings.tombstone_ttl = ttl_ms.map(Duration::from_millis);
    }
    settings
}

/// Whether nodes forget others soon after these are gone. This is safe only if no message arrives late.
fn forgets_soon(plan: &Plan) -> bool {
    let is_late = |fault: &Fault| matches!(fault, Fault::Clog { .. } | Fault::Pause { .. });
    Steady::of(plan.seed).is_none()
        && plan.network.replay == Chance::NEVER
        && !plan.faults.iter().any(|(_, fault)| is_late(fault))
}

/// The address of a node: its number, followed by a long name in half of the plans.
fn address(id: NodeId, plan: &Plan) -> Bytes {
    let width = if plan.seed.is_multiple_of(2) { 1 } else { 200 };
    format!("{:0width$}", id.0).into()
}

/// The process of a member. It joins the group when it starts.
#[derive(Clone, Debug)]
pub struct Member {
    seed_nodes: Vec<Bytes>,
    /// The messages that this process has broadcast.
    broadcasts: LiteMap<Tag, Bytes>,
    /// Whether each write of a client starts some jobs, which publish a key for a short time.
    has_jobs: bool,
    /// The steady writes of the first process, and how long they last.
    steady: Option<(Steady, Duration)>,
}

impl App<Driven> for Member {
    type Op = ();

    fn on_start(&mut self, answers: &mut Answers<'_, Command, ()>) {
        answers.submit(Command::Join(self.seed_nodes.clone()));
        if let Some((steady, span)) = self.steady.take() {
            steady.write(span, answers);
        }
    }

    fn on_client(&mut self, k: u64, tag: Tag, command: &Command, answers: &mut Answers<'_, Command, ()>) {
        if let Command::Tell(message) = command {
            self.broadcasts.insert(tag, message.clone());
        } else if self.has_jobs && matches!(command, Command::Set { .. }) {
            for nth in 0..JOBS_PER_WRITE {
                let key = keys::job(k, nth);
                let start = Duration::from_millis(120 * nth);
                let end = start + Duration::from_millis(40 + 100 * (k % 3));
                answers.submit_after(start, Command::Set { key: key.clone(), value: Some("runs".into()) });
                answers.submit_after(end, Command::Set { key, value: None });
            }
        }
    }

    fn on_event(&mut self, _: &Event, _: &mut Answers<'_, Command, ()>) {}

    fn on_crash(&mut self) {
        self.broadcasts.clear();
    }
}

/// Fault schedules with every kind of fault. Some have many short faults, some partition the cluster for a
/// long time, some leave only an indirect path between two zones, and some have steady writes.
pub fn plan(seed: u64) -> Plan {
    let mut plan = match Steady::of(seed) {
        Some(steady) => steady.plan(seed),
        None if is_bridged(seed) => bridged::plan(seed),
        None => random_plan(seed),
    };
    if loses_most(&plan) {
        plan.liveness = Duration::ZERO;
    } else if usize::from(plan.nodes) > model::CONFIRMING_GROUP_MIN {
        plan.liveness += longest_suspicion(&plan);
    }
    plan
}

/// How long a node can suspect a member that the others have forgotten or never known. They do not confirm that
/// suspicion. They also ignore its requests for indirect probes, and without nacks it takes itself for slow.
fn longest_suspicion(plan: &Plan) -> Duration {
    let minimums = NodeSet::first(plan.nodes).iter().map(|id| suspicion_min(&settings(id, plan)));
    let min = minimums.max().unwrap_or_default();
    model::suspicion_max(min, plan.nodes.into())
}

/// Whether bursts lose more messages than they deliver. On such a network, a group need not agree.
fn loses_most(plan: &Plan) -> bool {
    // A link is in a burst for `begin / end` of the time that it is outside one.
    let burst = plan.network.burst;
    u64::from(burst.begin.as_ppm()) * u64::from(burst.loss.as_ppm())
        > u64::from(burst.end.as_ppm()) * 1_000_000
}

fn random_plan(seed: u64) -> Plan {
    let bounds = Bounds { nodes: 1..=8, latency_max: Duration::from_millis(10), ..Bounds::default() };
    match seed % 4 {
        0 | 1 => generate::mix(seed, &bounds),
        2 => {
            generate::mix(seed, &Bounds { outage_max: Duration::from_millis(300), faults_max: 60, ..bounds })
        }
        _ => split(seed, &Bounds { nodes: 4..=8, ..bounds }),
    }
}

/// Splits the group into halves that consider each other down. In some plans they also forget each other.
fn split(seed: u64, bounds: &Bounds) -> Plan {
    let mut plan = generate::calm(seed, &Bounds { safety: Duration::from_secs(8), ..bounds.clone() });
    let mut rng = Rng::new(seed).fork(streams::SPLIT_PLAN);
    let all = NodeSet::first(plan.nodes);
    let from: NodeSet = all.iter().filter(|node| node.0 % 2 == 0).collect();
    let to = from.iter().fold(all, NodeSet::without);
    let span = rng.span(Duration::from_secs(3)..Duration::from_secs(7));
    let at = Trigger::At(Time::ZERO + Duration::from_secs(1));
    plan.faults.push((at, Fault::Cut { from, to, both: true, span }));
    plan.network.loss = Chance::ppm(u32::try_from(rng.below(100_000)).unwrap_or(0));
    plan
}
