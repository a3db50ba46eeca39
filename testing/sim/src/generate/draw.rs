//! Random parts of plans.

use core::{ops::Range, time::Duration};

use quorate_machine::{Chance, NodeId, Rng, Time};

use crate::{
    fault::{Fault, Loss, NodeSet, Trigger, Who},
    generate::Bounds,
    plan::{Burst, ClockPlan, DiskPlan, Expect, LinkPlan, NetworkPlan, Plan, PlannedCommand},
};

/// Draws everything except faults: the number of nodes, their speed and the commands.
pub(super) fn base(seed: u64, bounds: &Bounds, rng: &mut Rng) -> Plan {
    let sizes = u64::from(bounds.nodes.end().saturating_sub(*bounds.nodes.start())) + 1;
    let nodes = bounds.nodes.start() + u8::try_from(rng.below(sizes)).unwrap_or(0);
    let milli = Duration::from_millis(1);
    Plan {
        seed,
        nodes,
        network: NetworkPlan { latency: milli..milli * 10, ..NetworkPlan::default() },
        links: Vec::new(),
        disk: DiskPlan { sync: milli..milli * 5, ..random_checkpoints(rng, bounds) },
        clocks: ClockPlan { offset: random_fraction(rng, bounds.offset_max), ..ClockPlan::default() },
        batching: Duration::ZERO..Duration::ZERO,
        safety: bounds.safety,
        liveness: bounds.liveness,
        faults: Vec::new(),
        commands: random_commands(rng, bounds, nodes),
        expect: Expect::Passed,
    }
}

fn random_checkpoints(rng: &mut Rng, bounds: &Bounds) -> DiskPlan {
    let factor = saturate_u32(log_uniform(rng, 0..7));
    let checkpoint_every = bounds.checkpoint_every_min.saturating_mul(factor);
    DiskPlan {
        checkpoint_every,
        checkpoint: Duration::ZERO..random_fraction(rng, bounds.sync_max * 4),
        ..DiskPlan::default()
    }
}

/// Four of five commands are in the safety phase, the others early in the liveness phase.
fn random_commands(rng: &mut Rng, bounds: &Bounds, nodes: u8) -> Vec<PlannedCommand> {
    let count = rng.below(bounds.commands_max + 1);
    let late = bounds.safety..bounds.safety + bounds.liveness / 8;
    let mut commands: Vec<_> = (0..count)
        .map(|k| {
            let phase = if k % 5 == 4 { late.clone() } else { Duration::ZERO..bounds.safety };
            let at = Time::ZERO + round_to_micros(rng.span(phase));
            PlannedCommand { at, node: random_node(rng, nodes), k }
        })
        .collect();
    commands.sort_by_key(|command| command.at);
    commands
}

/// Draws the latencies and fault rates of a swarm plan.
pub(super) fn swarm_rates(plan: &mut Plan, bounds: &Bounds, rng: &mut Rng) {
    let latency = random_fraction(rng, bounds.latency_max);
    let sync = random_fraction(rng, bounds.sync_max);
    let clocks = ClockPlan {
        offset: plan.clocks.offset,
        drift_ppm: if rng.below(2) == 0 {
            0
        } else {
            saturate_u32(rng.below(u64::from(bounds.drift_ppm_max) + 1))
        },
        lateness: if rng.below(2) == 0 { Duration::ZERO } else { random_fraction(rng, bounds.latency_max) },
    };

    plan.network = swarm_network(bounds, latency, rng);
    // In a quarter of the plans, up to three links have settings of their own.
    if rng.below(4) == 0 {
        for _ in 0..=rng.below(3) {
            let from = random_node(rng, plan.nodes);
            let to = random_node(rng, plan.nodes);
            let latency = random_fraction(rng, bounds.latency_max);
            plan.links.push(LinkPlan { from, to, network: swarm_network(bounds, latency, rng) });
        }
    }

    plan.disk.sync = round_to_micros(sync / 8)..sync;
    let acknowledgement_delay =
        if rng.below(2) == 0 { Duration::ZERO } else { random_fraction(rng, bounds.sync_max) };
    plan.disk.tell = Duration::ZERO..acknowledgement_delay;

    plan.disk.repeat = random_rate(rng);
    plan.clocks = clocks;
    if rng.below(2) == 0 {
        plan.batching = Duration::ZERO..random_fraction(rng, bounds.latency_max);
    }
}

fn swarm_network(bounds: &Bounds, latency: Duration, rng: &mut Rng) -> NetworkPlan {
    let burst = Burst {
        begin: random_rate(rng),
        // The chance is between 0.4 % and 52 %, so a burst loses 2 to 250 messages on average.
        end: Chance::ppm(saturate_u32(log_uniform(rng, 12..19))),
        loss: Chance::ALWAYS,
    };
    NetworkPlan {
        latency: round_to_micros(latency / 8)..latency,
        spike: random_rate(rng),
        spike_span: random_fraction(rng, bounds.safety),
        loss: random_rate(rng),
        duplication: random_rate(rng),
        replay: random_rate(rng),
        replay_span: random_fraction(rng, bounds.safety),
        fifo: rng.below(4) == 0,
        burst: if rng.below(2) == 0 { Burst::default() } else { burst },
        capacity: if rng.below(4) == 0 { saturate_u32(log_uniform(rng, 0..7)) } else { 0 },
        corruption: random_rate(rng),
    }
}

/// A bit mask that enables every kind of fault in [`random_fault`].
pub(super) const ALL_FAULT_KINDS: u64 = u64::MAX;

/// Draws a fault of a random kind. If that kind's bit is not set in `enabled_kinds`, the fault is a crash.
pub(super) fn random_fault(rng: &mut Rng, bounds: &Bounds, nodes: u8, enabled_kinds: u64) -> Fault {
    const KINDS: u64 = 9;
    const CRASH: u64 = 0;

    let kind = rng.below(KINDS);
    let node = random_node(rng, nodes);
    let other = random_node(rng, nodes);
    let span = random_fraction(rng, bounds.outage_max);
    let who = Who::Node(node);

    let is_enabled = enabled_kinds & (1 << kind) != 0;
    let kind = if is_enabled { kind } else { CRASH };
    match kind {
        1 => Fault::Pause { who, span },
        2 => random_partition(rng, nodes, who, span),
        3 => Fault::Isolate { who, span },
        4 if node != other => clog(node, other, span),
        5 => Fault::Jump { who, by: span, back: false },
        6 => Fault::Jump { who, by: span, back: true },
        7 => Fault::Slow { who, by: random_fraction(rng, bounds.sync_max * 4), span },
        8 => Fault::Full { who, span },
        _ => Fault::Crash { who, down: span, loss: random_loss(rng, bounds) },
    }
}

pub(super) fn clog(from: NodeId, to: NodeId, span: Duration) -> Fault {
    Fault::Clog { from: NodeSet::EMPTY.with(from), to: NodeSet::EMPTY.with(to), both: false, span }
}

/// Cuts the nodes into two sides, in one or both directions. One of three cuts has a bridge, a node on
/// neither side that reaches both.
fn random_partition(rng: &mut Rng, nodes: u8, who: Who, span: Duration) -> Fault {
    let all = NodeSet::first(nodes);
    let bridge = random_node(rng, nodes);
    let from: NodeSet = all.iter().filter(|_| rng.below(2) == 0).collect();
    let to: NodeSet = all.iter().filter(|node| !from.contains(*node)).collect();
    let (from, to) = if rng.below(3) == 0 { (from.without(bridge), to.without(bridge)) } else { (from, to) };
    if from.is_empty() || to.is_empty() {
        return Fault::Isolate { who, span };
    }
    Fault::Cut { from, to, both: rng.below(2) == 0, span }
}

/// Wipes or corrupts disks in one of four plans, within the bounds and at most those of a minority.
pub(super) fn add_disk_losses(plan: &mut Plan, bounds: &Bounds, rng: &mut Rng) {
    let losses_max = bounds.disks_lost_max.min(plan.nodes.saturating_sub(1) / 2);
    if losses_max == 0 || rng.below(4) > 0 {
        return;
    }

    let mut healthy = NodeSet::first(plan.nodes);
    for _ in 0..=rng.below(u64::from(losses_max)) {
        let nth = usize::try_from(rng.below(healthy.len() as u64)).unwrap_or(0);
        let Some(node) = healthy.iter().nth(nth) else { return };
        healthy = healthy.without(node);

        let who = Who::Node(node);
        let at = random_instant(rng, bounds);
        match rng.below(3) {
            0 => plan.faults.push((at, Fault::Wipe { who, down: random_fraction(rng, bounds.outage_max) })),
            damage => {
                let fault = if damage == 1 { Fault::Rot { who } } else { Fault::Misdirect { who } };
                plan.faults.push((at, fault));
                // The node detects corruption only at its next start, so restart it.
                let down = random_fraction(rng, bounds.outage_max);
                let loss = random_loss(rng, bounds);
                plan.faults.push((random_instant(rng, bounds), Fault::Crash { who, down, loss }));
            }
        }
    }
}

/// A fault of the node that triggers it. In four of six cases it is a crash.
pub(super) fn random_triggered_fault(rng: &mut Rng, bounds: &Bounds) -> Fault {
    let span = random_fraction(rng, bounds.outage_max);
    match rng.below(6) {
        0 => Fault::Isolate { who: Who::It, span },
        1 => Fault::Pause { who: Who::It, span },
        _ => Fault::Crash { who: Who::It, down: span, loss: random_loss(rng, bounds) },
    }
}

fn random_loss(rng: &mut Rng, bounds: &Bounds) -> Loss {
    match rng.below(8) {
        0 | 1 => Loss::Nothing,
        2 => Loss::Suffix,
        3 => Loss::Torn,
        4 => Loss::Pages,
        5 if bounds.subsets => Loss::Subset,
        _ => Loss::All,
    }
}

pub(super) fn random_instant(rng: &mut Rng, bounds: &Bounds) -> Trigger {
    Trigger::At(Time::ZERO + round_to_micros(rng.span(Duration::ZERO..bounds.safety)))
}

pub(super) fn random_node(rng: &mut Rng, nodes: u8) -> NodeId {
    NodeId(1 + rng.below(u64::from(nodes)))
}

/// Zero in half of all cases, otherwise between 64 parts per million and 13 %.
fn random_rate(rng: &mut Rng) -> Chance {
    let rate = log_uniform(rng, 6..18);
    if rng.below(2) == 0 { Chance::NEVER } else { Chance::ppm(saturate_u32(rate)) }
}

/// Draws a log-uniform fraction of `all`, from a thousandth to all of it.
pub(super) fn random_fraction(rng: &mut Rng, all: Duration) -> Duration {
    let thousandths = saturate_u32(1 + log_uniform(rng, 0..10)).min(1_000);
    round_to_micros(all * thousandths / 1_000).max(Duration::from_micros(1)).min(all)
}

/// A number of a random magnitude, at least `2^bits.start` and below `2^bits.end`.
pub(super) fn log_uniform(rng: &mut Rng, bits: Range<u64>) -> u64 {
    let low = 1 << (bits.start + rng.below(bits.end - bits.start));
    low + rng.below(low)
}

/// Rounds to microseconds, so that plans are easy to read.
pub(super) fn round_to_micros(span: Duration) -> Duration {
    Duration::from_micros(u64::try_from(span.as_micros()).unwrap_or(u64::MAX))
}

fn saturate_u32(count: u64) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
