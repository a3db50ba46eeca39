//! Fault schedules for replicated logs: the simulator's random plans, and others that stress leaders and
//! their logs. Also the settings that all nodes of such a cluster share.

use core::time::Duration;

use quorate_machine::{Chance, NodeId, Rng, Time};
use quorate_sim::{Bounds, Fault, Loss, NodeSet, Plan, Trigger, Who, generate};

use crate::streams;

pub const ELECTION_TIMEOUT: Duration = Duration::from_millis(300);
pub const HEARTBEAT: Duration = Duration::from_millis(50);
pub const DISK_TIMEOUT: Duration = Duration::from_millis(200);

/// Returns a function that chooses one of several limits by the plan's seed, so that the tests reach the
/// small ones. List the smallest first.
pub fn limits(plan: &Plan) -> impl FnMut(&[usize]) -> usize {
    let mut rng = Rng::new(plan.seed).fork(streams::LIMITS);
    let is_tight = has_tight_limits(plan);
    move |choices| {
        let nth = if is_tight && rng.below(3) > 0 { 0 } else { rng.below(choices.len() as u64) };
        choices[usize::try_from(nth).unwrap_or(0)]
    }
}

/// A plan has tight limits if the upper 32 bits of its seed have this arbitrary value.
const TIGHT: u64 = 0x7469_6768;

/// A seed for which [`has_tight_limits`] holds.
pub const fn with_tight_limits(seed: u64) -> u64 {
    (TIGHT << 32) | (seed & 0xffff_ffff)
}

/// Whether most [`limits`] are the first choice, and the application takes a snapshot after almost every
/// entry.
pub const fn has_tight_limits(plan: &Plan) -> bool {
    plan.seed >> 32 == TIGHT
}

/// A plan has random compactions if the upper 32 bits of its seed have this arbitrary value.
const RANDOM_COMPACTIONS: u64 = 0x636f_6d70;

/// A seed for which [`has_random_compactions`] holds.
pub(crate) const fn with_random_compactions(seed: u64) -> u64 {
    (RANDOM_COMPACTIONS << 32) | (seed & 0xffff_ffff)
}

/// Whether the application takes its snapshots at random indices, instead of at an interval.
pub(crate) const fn has_random_compactions(plan: &Plan) -> bool {
    plan.seed >> 32 == RANDOM_COMPACTIONS
}

/// The limit on the log if a plan [has a short one](has_short_log).
pub(crate) const SHORT_LOG_BYTES: usize = 700;

/// Whether the log can hold only a few entries, so that the application must compact it often.
pub fn has_short_log(plan: &Plan) -> bool {
    Rng::new(plan.seed).fork(streams::SHORT_LOG).below(4) == 0
}

/// The simulator's default bounds, for one to five nodes.
pub fn bounds() -> Bounds {
    Bounds { nodes: 1..=5, ..Bounds::default() }
}

/// Many short faults and fast nodes, so that leaders change often while clients send commands.
pub fn churn() -> Bounds {
    Bounds {
        nodes: 3..=5,
        commands_max: 120,
        outage_max: Duration::from_millis(300),
        latency_max: Duration::from_millis(15),
        sync_max: Duration::from_millis(15),
        faults_max: 60,
        ..Bounds::default()
    }
}

/// A series of partitions of every shape, each long enough for an election on one side, while clients send
/// commands to all nodes. Deposed leaders accumulate unreplicated entries, and then meet new leaders. Clock
/// drift is too large for any timing assumption to hold.
pub fn tides(seed: u64) -> Plan {
    let mut rng = Rng::new(seed).fork(streams::TIDES_PLAN);
    let mut plan = generate::uniform(seed, &Bounds { faults_max: 6, commands_max: 300, ..churn() });
    plan.clocks.drift_ppm = u32::try_from(rng.below(500_000)).unwrap_or(0);

    let period = Duration::from_millis(80 + rng.below(1_400));
    let mut at = period;
    while at < plan.safety {
        let side: NodeSet = NodeSet::first(plan.nodes).iter().filter(|_| rng.below(2) == 0).collect();
        let rest: NodeSet = NodeSet::first(plan.nodes).iter().filter(|node| !side.contains(*node)).collect();
        if !side.is_empty() && !rest.is_empty() {
            let span = rng.span(period / 2..period);
            plan.faults
                .push((Trigger::At(Time::ZERO + at), Fault::Cut { from: side, to: rest, both: true, span }));
        }
        at += period;
    }

    plan
}

/// Isolates one node after another, in some plans every new leader, while clients send commands to all nodes.
/// A leader with a slow clock does not step down, and returns with a long divergent log. Old messages are
/// replayed.
pub fn siege(seed: u64) -> Plan {
    let mut rng = Rng::new(seed).fork(streams::SIEGE_PLAN);
    let mut plan = generate::calm(seed, &Bounds { commands_max: 400, nodes: 3..=4, ..churn() });
    plan.clocks.drift_ppm = u32::try_from(rng.below(450_000)).unwrap_or(0);
    if rng.below(2) == 0 {
        plan.network.replay = Chance::ppm(100_000);
        plan.network.replay_span = rng.span(Duration::from_millis(50)..Duration::from_secs(1));
    }

    if rng.below(3) == 0 {
        for nth in 1..=8 {
            let span = rng.span(Duration::from_millis(300)..Duration::from_millis(1_200));
            plan.faults.push((Trigger::AfterLeader { nth }, Fault::Isolate { who: Who::It, span }));
        }
    }

    let period = Duration::from_millis(300 + rng.below(700));
    let pause = if rng.below(2) == 0 { Duration::ZERO } else { period };
    let mut at = period;
    while at < plan.safety {
        let who = Who::Node(NodeId(1 + rng.below(u64::from(plan.nodes))));
        plan.faults.push((Trigger::At(Time::ZERO + at), Fault::Isolate { who, span: period }));
        at += period + pause;
    }

    plan
}

/// Partitions some nodes, and makes the clocks of the others jump, so that they elect a leader immediately.
/// The old leader and its followers do not notice for another election timeout.
pub fn leaps(seed: u64) -> Plan {
    let mut rng = Rng::new(seed).fork(streams::LEAPS_PLAN);
    let mut plan = generate::calm(seed, &Bounds { commands_max: 400, nodes: 3..=5, ..churn() });
    let period = Duration::from_millis(400 + rng.below(800));
    let mut at = period;

    while at < plan.safety {
        let first = NodeId(1 + rng.below(u64::from(plan.nodes)));
        let second = NodeId(1 + rng.below(u64::from(plan.nodes)));
        let from = NodeSet::EMPTY.with(first).with(second);
        let to = from.iter().fold(NodeSet::first(plan.nodes), NodeSet::without);
        let span = rng.span(period / 4..period);
        plan.faults.push((Trigger::At(Time::ZERO + at), Fault::Cut { from, to, both: true, span }));
        for node in to.iter() {
            let by = rng.span(Duration::from_millis(250)..Duration::from_millis(600));
            let soon = Trigger::At(Time::ZERO + at + Duration::from_millis(5));
            plan.faults.push((soon, Fault::Jump { who: Who::Node(node), by, back: false }));
        }

        at += period;
    }

    plan
}

/// Slow disks: syncs may take longer than an election, while leaders change. A node is then still writing one
/// leader's entries when the next leader sends others. The cluster is not required to make progress.
pub fn mire(seed: u64) -> Plan {
    let mut rng = Rng::new(seed).fork(streams::MIRE_PLAN);
    let mut plan = if rng.below(2) == 0 { tides(seed) } else { leaps(seed) };
    let slowest = Duration::from_millis(50 + rng.below(700));
    plan.disk.sync = Duration::from_millis(1)..slowest;
    plan.disk.tell = Duration::ZERO..rng.span(Duration::from_millis(1)..slowest);
    plan.liveness = Duration::ZERO;
    plan
}

/// Processes that crash and restart quickly and often, while messages from and to their earlier instances are
/// still in flight.
pub fn mayflies(seed: u64) -> Plan {
    let mut rng = Rng::new(seed).fork(streams::MAYFLIES_PLAN);
    let mut plan = generate::calm(seed, &Bounds { commands_max: 300, ..churn() });
    plan.network.replay = Chance::ppm(100_000);
    plan.network.replay_span = rng.span(Duration::from_millis(5)..Duration::from_millis(300));

    let uptime = Duration::from_millis(30 + rng.below(200));
    let mut at = uptime;
    while at < plan.safety {
        let who = Who::Node(NodeId(1 + rng.below(u64::from(plan.nodes))));
        let down = rng.span(Duration::from_millis(1)..Duration::from_millis(10));
        let loss = Loss::All;
        plan.faults.push((Trigger::At(Time::ZERO + at), Fault::Crash { who, down, loss }));
        at += uptime;
    }

    plan
}

/// Doubles the liveness phase if a link holds only one or two messages, and so drops the rest of each burst.
///
/// A node of either log catches up slowly over such a link. In the Paxos log, each request for a snapshot yields only
/// that many chunks, and the next request follows up to two election timeouts later. The node stays with that sender
/// even if the core has the snapshot too, so the smallest chunks can take 15 s.
pub(crate) fn allow_for_narrow_links(mut plan: Plan) -> Plan {
    let is_narrow = |capacity| matches!(capacity, 1 | 2);
    if is_narrow(plan.network.capacity) || plan.links.iter().any(|link| is_narrow(link.network.capacity)) {
        plan.liveness *= 2;
    }
    plan
}

/// An equal mix of the simulator's random plans, the same with [`churn`], [`tides`], [`siege`], [`leaps`],
/// [`mire`] and [`mayflies`].
pub fn plan(seed: u64) -> Plan {
    let plan = match seed % 7 {
        0 => generate::mix(seed, &bounds()),
        1 => generate::mix(seed, &churn()),
        2 => tides(seed),
        3 => siege(seed),
        4 => leaps(seed),
        5 => mire(seed),
        _ => mayflies(seed),
    };
    allow_for_narrow_links(plan)
}

/// Five nodes that never lose their disks, so that any of them may become the only voter.
pub fn five_nodes(seed: u64) -> Plan {
    let plan = generate::mix(seed, &Bounds { nodes: 5..=5, disks_lost_max: 0, ..churn() });
    allow_for_narrow_links(plan)
}
