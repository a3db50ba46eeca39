//! Random fault schedules. Each generator is a function from a seed and [`Bounds`] to a [`Plan`].
//!
//! No single distribution of faults finds every bug, so [`mix`] combines several:
//!
//! | generator | share | faults, and what they test |
//! |---|---|---|
//! | [`calm`] | 5 % | progress without faults; speed |
//! | [`uniform`] | 15 % | every kind of fault at a low rate: duplicates, restarts |
//! | [`swarm`] | 40 % | a random half of the fault kinds, at log-uniform rates: extreme delays, stale state |
//! | [`targeted`] | 25 % | swarm, plus crashes right after the n-th record, message or event: durability |
//! | [`swizzle`] | 5 % | nodes are clogged one by one, and released in another order: catching up |
//! | [`ladder`] | 5 % | each new leader is crashed or partitioned: elections |
//! | [`priority`] | 5 % | a link is held back until the end: rare message orders |
//!
//! [`aimed`] adds faults and commands to any plan at moments that you choose, such as a membership change.
//!
//! Generated plans destroy at most a minority of the disks. No protocol survives the loss of all replicas, so
//! more would only cause false positives.

mod adaptive;
mod draw;

use core::{ops::RangeInclusive, time::Duration};

use quorate_machine::{Chance, NodeId, Rng, Time};

pub use self::adaptive::{Aim, aimed};
use self::draw::{
    ALL_FAULT_KINDS, add_disk_losses, base, clog, log_uniform, random_fault, random_fraction, random_instant,
    random_node, random_triggered_fault, round_to_micros, swarm_rates,
};
use crate::{
    fault::{Fault, NodeSet, Trigger},
    plan::{Burst, NetworkPlan, Plan},
};

/// The limits of generated plans. Set them to what the state machine claims to tolerate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The number of nodes.
    pub nodes: RangeInclusive<u8>,
    /// The largest number of client commands.
    pub commands_max: u64,
    /// The length of the safety phase, in which faults happen.
    pub safety: Duration,
    /// The longest time that the core (the nodes that are healed after the safety phase) may take to recover.
    pub liveness: Duration,
    /// The longest time for which a node is down, paused or partitioned.
    pub outage_max: Duration,
    /// The longest delay of a message, except for spikes and replays.
    pub latency_max: Duration,
    /// The longest time that a sync takes.
    pub sync_max: Duration,
    /// The largest number of timed faults, and of event-triggered faults. Faults that destroy disks are not
    /// counted.
    pub faults_max: u64,
    /// The smallest number of records between two checkpoints; 0 for no checkpoints.
    pub checkpoint_every_min: u32,
    /// The largest initial clock skew.
    pub offset_max: Duration,
    /// The largest clock drift, in parts per million.
    pub drift_ppm_max: u32,
    /// How many disks may be wiped or corrupted, at most a minority. Those nodes do not return.
    pub disks_lost_max: u8,
    /// Whether a crash may lose any subset of the unsynced records. Only for state machines that claim to
    /// tolerate this.
    pub subsets: bool,
}

impl Default for Bounds {
    fn default() -> Self {
        Self {
            nodes: 1..=5,
            commands_max: 30,
            safety: Duration::from_secs(3),
            liveness: Duration::from_secs(10),
            outage_max: Duration::from_secs(1),
            latency_max: Duration::from_millis(100),
            sync_max: Duration::from_millis(50),
            faults_max: 12,
            checkpoint_every_min: 1,
            offset_max: Duration::from_secs(3600),
            drift_ppm_max: 50_000,
            disks_lost_max: 1,
            subsets: false,
        }
    }
}

/// Picks one of the other generators, by the shares in the table above.
pub fn mix(seed: u64, bounds: &Bounds) -> Plan {
    match Rng::new(seed).fork(MIX).below(100) {
        0..5 => calm(seed, bounds),
        5..20 => uniform(seed, bounds),
        20..60 => swarm(seed, bounds),
        60..85 => targeted(seed, bounds),
        85..90 => swizzle(seed, bounds),
        90..95 => ladder(seed, bounds),
        _ => priority(seed, bounds),
    }
}

/// No faults.
pub fn calm(seed: u64, bounds: &Bounds) -> Plan {
    let mut rng = Rng::new(seed).fork(CALM);
    base(seed, bounds, &mut rng)
}

/// Every kind of fault at a low rate.
pub fn uniform(seed: u64, bounds: &Bounds) -> Plan {
    let mut rng = Rng::new(seed).fork(UNIFORM);
    let mut plan = base(seed, bounds, &mut rng);
    plan.network = NetworkPlan {
        spike: Chance::ppm(5_000),
        spike_span: bounds.latency_max * 10,
        loss: Chance::ppm(20_000),
        duplication: Chance::ppm(20_000),
        replay: Chance::ppm(2_000),
        replay_span: bounds.safety,
        burst: Burst { begin: Chance::ppm(500), end: Chance::ppm(100_000), loss: Chance::ppm(900_000) },
        corruption: Chance::ppm(5_000),
        ..plan.network
    };

    plan.disk.repeat = Chance::ppm(50_000);
    for _ in 0..rng.below(bounds.faults_max / 2 + 1) {
        let trigger = random_instant(&mut rng, bounds);
        plan.faults.push((trigger, random_fault(&mut rng, bounds, plan.nodes, ALL_FAULT_KINDS)));
    }

    add_disk_losses(&mut plan, bounds, &mut rng);
    plan
}

/// Swarm testing: each kind of fault is off in half of the plans. The rates and durations of the others vary
/// over orders of magnitude.
pub fn swarm(seed: u64, bounds: &Bounds) -> Plan {
    let mut rng = Rng::new(seed).fork(SWARM);
    let mut plan = base(seed, bounds, &mut rng);
    swarm_rates(&mut plan, bounds, &mut rng);

    // Each bit enables one kind of fault.
    let enabled_kinds = rng.draw();
    for _ in 0..rng.below(bounds.faults_max + 1) {
        let trigger = random_instant(&mut rng, bounds);
        plan.faults.push((trigger, random_fault(&mut rng, bounds, plan.nodes, enabled_kinds)));
    }

    add_disk_losses(&mut plan, bounds, &mut rng);
    plan
}

/// A swarm plan with additional faults triggered by a node's n-th record, message or event. Most are crashes,
/// and most come early.
pub fn targeted(seed: u64, bounds: &Bounds) -> Plan {
    let mut plan = swarm(seed, bounds);
    let mut rng = Rng::new(seed).fork(TARGETED);
    for _ in 0..=rng.below(bounds.faults_max) {
        let node = random_node(&mut rng, plan.nodes);
        let nth = 1 + log_uniform(&mut rng, 0..8);
        let trigger = match rng.below(4) {
            0 | 1 => Trigger::AfterPersist { node, nth },
            2 => Trigger::AfterSend { node, nth },
            _ => Trigger::AfterEvent { node, nth },
        };
        plan.faults.push((trigger, random_triggered_fault(&mut rng, bounds)));
    }

    plan
}

/// Clogs all links of some nodes, one node after the other, and releases them in another order. This is the
/// swizzle-clogging of FoundationDB's simulator.
pub fn swizzle(seed: u64, bounds: &Bounds) -> Plan {
    let mut rng = Rng::new(seed).fork(SWIZZLE);
    let mut plan = base(seed, bounds, &mut rng);

    // The clogs come in waves of this duration. They begin in the first half of a wave, and end in the
    // second.
    let wave = bounds.outage_max.min(bounds.safety / 2);
    let mut at = Duration::ZERO;

    while at < bounds.safety {
        let chosen: Vec<NodeId> = NodeSet::first(plan.nodes).iter().filter(|_| rng.below(2) == 0).collect();
        for node in chosen {
            let begin = round_to_micros(rng.span(Duration::ZERO..wave / 2));
            let end = round_to_micros(wave / 2 + rng.span(Duration::ZERO..wave / 2));
            let from = NodeSet::EMPTY.with(node);
            let to = NodeSet::first(plan.nodes).without(node);
            if to.is_empty() || plan.faults.len() as u64 == bounds.faults_max {
                return plan;
            }
            let clog = Fault::Clog { from, to, both: true, span: end.saturating_sub(begin) };
            plan.faults.push((Trigger::At(Time::ZERO + at + begin), clog));
        }

        at += wave + round_to_micros(random_fraction(&mut rng, wave));
    }

    plan
}

/// A mild plan that holds back one link from some node's n-th message until the safety phase ends. Like a
/// random scheduler with few priority changes (PCT), it has a fair chance of finding any bug that depends on
/// the order of a few events (Burckhardt et al., *A Randomized Scheduler with Probabilistic Guarantees of
/// Finding Bugs*, 2010).
pub fn priority(seed: u64, bounds: &Bounds) -> Plan {
    let mut rng = Rng::new(seed).fork(PRIORITY);
    let mut plan = base(seed, bounds, &mut rng);
    for _ in 0..=rng.below(3) {
        let from = random_node(&mut rng, plan.nodes);
        let to = random_node(&mut rng, plan.nodes);
        let node = random_node(&mut rng, plan.nodes);
        let trigger = Trigger::AfterSend { node, nth: 1 + log_uniform(&mut rng, 0..8) };
        if from != to {
            plan.faults.push((trigger, clog(from, to, bounds.safety)));
        }
    }

    plan
}

/// A mild plan that crashes, partitions or pauses every new leader, up to the limit on faults.
pub fn ladder(seed: u64, bounds: &Bounds) -> Plan {
    let mut rng = Rng::new(seed).fork(LADDER);
    let mut plan = base(seed, bounds, &mut rng);
    for nth in 1..=bounds.faults_max {
        plan.faults.push((Trigger::AfterLeader { nth }, random_triggered_fault(&mut rng, bounds)));
    }
    plan
}

// Each generator forks its own stream of random numbers from the seed.
const MIX: u64 = 1;
const CALM: u64 = 2;
const UNIFORM: u64 = 3;
const SWARM: u64 = 4;
const TARGETED: u64 = 5;
const LADDER: u64 = 6;
const SWIZZLE: u64 = 7;
const PRIORITY: u64 = 8;
