//! Five nodes with finite bandwidth under steady load, while one stays broken or two stay down. Shards that
//! have a healthy majority must keep serving, and splitting, during the fault.
//!
//! The faults are part of the plan. The simulator's endurance phase would only demand that some request
//! succeeds.

use std::{ops::Range, time::Duration};

use quorate_shards::{
    Error, Layout, Settings,
    machine::{Durable as _, Node},
};
use quorate_sim::{
    Fault, Invariant, Loss, NodeId, Plan, PlannedCommand, Rng, StepKind, Time, Trigger, View, Who,
    depth::is_full, harness::pick, invariant,
};

use super::{
    Cluster,
    lists::{Change, Lists},
    plans::{ARGUMENTS, Parameters, Request, ms},
    process::Failure,
    two_down,
};

pub(super) const KEYS: u64 = 48;
pub(super) const LINK_BYTES_PER_SECOND: u64 = 1 << 20;
pub(super) const DISK_BYTES_PER_SECOND: u64 = 8 << 20;
const PADDING_BYTES: usize = 4_096;
/// What a replica may store in addition to twice its data.
const REPLICA_OVERHEAD_BYTES: usize = 6_000;

// The timeline, in milliseconds. Before the fault, the cluster is filled and split, and then becomes
// quiescent.
const FAULT_BEGINS: u64 = 16_000;
/// By then the healthy nodes have had time to notice the fault and to elect leaders.
const GRACE_ENDS: u64 = FAULT_BEGINS + 9_000;
const LOAD_ENDS: u64 = GRACE_ENDS + 14_000;
const CALL_TIMEOUT: u64 = 4_000;
const FAULT_ENDS: u64 = LOAD_ENDS + CALL_TIMEOUT + 500;

// The number of a command is its kind plus an argument, which is a key or the value to append.
const CALL: u64 = 0;
/// A transaction that the fault may interrupt. It uses only even keys, which may then stay locked.
const EARLY_CALL: u64 = 1_000;
const SPLIT: u64 = 2_000;
const FILL: u64 = 3_000;

// Each purpose draws from its own stream of the seed's random numbers.
const SCENARIO_STREAM: u64 = 102;
const PLAN_STREAM: u64 = 103;

#[derive(Clone, Copy, Debug, PartialEq)]
enum LastingFault {
    Down,
    SlowDisk,
    HungDisk,
    CrashLoop,
    /// Two nodes are down, so some shards have no majority.
    TwoDown,
    /// The node gets no messages of the directory, the Raft group that replicates the table of shards, so its
    /// table stays old. Unlike a node with a hung disk, it reports no fault, and remains the preferred leader
    /// of shards that it does not know.
    OldTable,
}

/// The fault, the nodes that it affects, and the layout. All depend only on the seed.
struct Scenario {
    fault: LastingFault,
    broken: Vec<u64>,
    has_ranges: bool,
}

impl Scenario {
    fn of(seed: u64) -> Self {
        use LastingFault::{CrashLoop, Down, HungDisk, OldTable, SlowDisk, TwoDown};
        let rng = &mut Rng::new(seed).fork(SCENARIO_STREAM);
        let faults = [Down, CrashLoop, TwoDown, HungDisk, SlowDisk, OldTable];
        let fault = faults[usize::try_from(seed % 6).unwrap()];
        let mut broken = vec![1 + rng.below(5)];
        let second = 1 + (broken[0] + rng.below(4)) % 5;
        if fault == TwoDown {
            broken.push(second);
        }

        // A third of the seeds hash their keys. The offset gives each fault both layouts.
        let has_ranges = fault == OldTable || (seed + seed / 6) % 3 != 2;
        Self { fault, broken, has_ranges }
    }

    fn faults(&self, rng: &mut Rng) -> Vec<(Trigger, Fault)> {
        let span = ms(FAULT_ENDS - FAULT_BEGINS);
        let mut faults = Vec::new();
        let mut add = |millis, fault| faults.push((Trigger::At(at(millis)), fault));
        for who in self.broken.iter().map(|node| Who::Node(NodeId(*node))) {
            let crash = |down| Fault::Crash { who, down, loss: Loss::Suffix };
            match self.fault {
                LastingFault::Down | LastingFault::TwoDown => add(FAULT_BEGINS, crash(span)),
                LastingFault::HungDisk => add(FAULT_BEGINS, Fault::Slow { who, by: span, span }),
                LastingFault::SlowDisk => {
                    add(FAULT_BEGINS, Fault::Slow { who, by: ms(1_000 + rng.below(1_500)), span });
                }
                LastingFault::OldTable => {} // see `misses_directory`
                LastingFault::CrashLoop => {
                    let period = pick(rng, &[400, 600, 800, 1_700]);
                    let down = ms(pick(rng, &[5, 20, 300]));
                    for millis in (FAULT_BEGINS..FAULT_ENDS).step_by(period) {
                        add(millis, crash(down));
                    }
                }
            }
        }
        faults
    }

    /// Whether a request must succeed, in the view of the node that it was submitted to.
    fn must_succeed(&self, node: &Node, request: &Request) -> bool {
        let shards = node.status().parts;
        let is_served = |key: &u64| {
            if self.fault != LastingFault::TwoDown {
                return true;
            }

            let shard = shards.iter().find(|shard| Some(shard.id) == node.part_of(key)).unwrap();
            let has_majority = !shard.is_moving && !self.broken.iter().all(|node| shard.nodes.contains(node));
            let may_stay_locked = key.is_multiple_of(2); // see `EARLY_CALL`
            has_majority && !may_stay_locked
        };
        match request {
            Request::Read(key) => is_served(key),
            Request::Transact(changes) => changes.iter().all(|(key, _)| is_served(key)),
            Request::Split(_)
            | Request::Add(_)
            | Request::Remove(_)
            | Request::HandOver
            | Request::NewCluster => true,
        }
    }
}

pub(super) fn parameters(seed: u64) -> Parameters {
    let mut settings = Settings::default();
    settings.layout = if Scenario::of(seed).has_ranges { Layout::Ranges } else { Layout::Hash(10) };
    settings.heartbeat = ms(200);
    settings.call_timeout = ms(CALL_TIMEOUT);
    // The requests for unavailable shards would exceed this limit, unless the node rejects them early.
    settings.calls_max = 12;
    settings.snapshot_log_bytes_min = 2_000;
    settings.piece_bytes = 2_000;
    Parameters { initial_members: 5, settings, has_broken_link: false }
}

/// When this node gets no messages of the directory. `Process` drops them, because the simulator cannot tell
/// them from other messages.
pub(super) fn misses_directory(seed: u64, node: NodeId) -> Option<Range<Time>> {
    let Scenario { fault, broken, .. } = Scenario::of(seed);
    (fault == LastingFault::OldTable && broken.contains(&node.0)).then(|| at(FAULT_BEGINS)..at(FAULT_ENDS))
}

/// The request for a command of the plan.
pub(super) fn request(number: u64, rng: &mut Rng) -> Request {
    let argument = number % ARGUMENTS;
    let append = Change::Append(argument.try_into().unwrap());
    // A transaction on up to `count` random keys that are multiples of `stride`.
    let transact = |rng: &mut Rng, count, stride| {
        let mut keys = Vec::new();
        for _ in 0..count {
            let key = rng.below(KEYS / stride) * stride;
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
        Request::Transact(keys.into_iter().map(|key| (key, append)).collect())
    };
    match number - argument {
        SPLIT => Request::Split(argument),
        FILL => Request::Transact(vec![(argument, Change::Fill(PADDING_BYTES))]),
        EARLY_CALL => transact(rng, 3, 2),
        _ => match rng.below(5) {
            0 => Request::Read(rng.below(KEYS)),
            1 | 2 => transact(rng, 1, 1),
            _ => transact(rng, 2, 1),
        },
    }
}

/// Fills and splits the shards, and then runs a steady load on the healthy nodes during the fault.
pub(crate) fn plan(seed: u64) -> Plan {
    let rng = &mut Rng::new(seed).fork(PLAN_STREAM);
    let scenario = Scenario::of(seed);
    let healthy: Vec<_> = (1..=5).filter(|node| !scenario.broken.contains(node)).collect();
    let mut commands = Vec::new();
    let mut add = |rng: &mut Rng, millis, k| {
        commands.push(PlannedCommand { at: at(millis), node: NodeId(pick(rng, &healthy)), k });
    };
    for key in 0..KEYS {
        add(rng, 4_000 + 20 * key, FILL + key);
    }

    if scenario.has_ranges {
        for key in [12, 24, 36] {
            add(rng, 6_000, SPLIT + key);
        }
        // Each split starts moves, also to the broken node. Mostly the oldest shards move, so each of these
        // four ranges of 12 keys splits three more times, from the top down.
        for nth in 0..12 {
            let range_start = 12 * (nth % 4);
            let round = nth / 4;
            let key = range_start + 9 - 4 * round + rng.below(3);
            add(rng, GRACE_ENDS - 3_000 + 1_200 * nth, SPLIT + key);
        }
    }

    // A fault finds the shards either quiescent, or in the middle of transactions.
    let is_busy = scenario.fault == LastingFault::TwoDown || rng.below(3) == 0;
    let busy_millis = if is_busy { 60 } else { 0 };
    let early = (FAULT_BEGINS - busy_millis..FAULT_BEGINS).step_by(5);
    let during_grace = (FAULT_BEGINS + 500..GRACE_ENDS - CALL_TIMEOUT).step_by(250);
    let early = early.chain(during_grace).map(|millis| (millis, EARLY_CALL));
    let interval = if is_full() { 40 } else { 200 };
    let steady = (GRACE_ENDS..LOAD_ENDS).step_by(interval).map(|millis| (millis, CALL));

    for (value, (millis, kind)) in (0..).zip(early.chain(steady)) {
        add(rng, millis, kind + value);
    }

    commands.sort_by_key(|command| command.at);
    let faults = scenario.faults(rng);
    let safety = ms(FAULT_ENDS);
    let liveness = ms(96_000);
    let mut plan = Plan { seed, nodes: 5, faults, commands, safety, liveness, ..Plan::default() };
    plan.network.fifo = true;
    plan
}

pub(super) fn invariants() -> Vec<Box<dyn Invariant<Cluster>>> {
    let two_down_nodes = |seed| Scenario::of(seed).broken.try_into().ok();
    vec![
        healthy_shards_serve(),
        splits_complete(),
        two_down::hopeless_transactions_are_not_sent(two_down_nodes, at(GRACE_ENDS)..at(LOAD_ENDS)),
        two_down::participants_may_forget(two_down_nodes, at(GRACE_ENDS)..at(LOAD_ENDS)),
    ]
}

fn healthy_shards_serve() -> Box<dyn Invariant<Cluster>> {
    invariant::<Cluster>("healthy shards serve during the fault", |view, step| {
        let Some(process) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        for Failure { request, submitted_at, error } in &process.failures {
            let scenario = Scenario::of(view.plan().seed);
            let is_in_time = (at(GRACE_ENDS)..at(LOAD_ENDS)).contains(submitted_at);
            if is_in_time
                && !matches!(error, Error::Rejected { .. })
                && scenario.must_succeed(&process.node, request)
            {
                let Scenario { fault, broken, .. } = scenario;
                return Err(format!("{request:?} on {}: {error:?}, with {broken:?} {fault:?}", step.node));
            }
        }
        Ok(())
    })
}

/// All requested splits are complete just before the fault ends.
fn splits_complete() -> Box<dyn Invariant<Cluster>> {
    let mut is_checked = false;
    invariant::<Cluster>("splits complete during the fault", move |view, step| {
        if is_checked || view.now() < at(FAULT_ENDS - 400) || step.kind != StepKind::Wake {
            return Ok(());
        }
        let Scenario { fault, broken, .. } = Scenario::of(view.plan().seed);
        if broken.contains(&step.node.0) {
            return Ok(());
        }
        let Some(process) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        is_checked = true;
        let wanted = view.plan().commands.iter().filter(|command| (SPLIT..FILL).contains(&command.k)).count();
        let shards = &process.status.parts;
        let done = shards
            .iter()
            .filter(|shard| shard.first.as_ref().is_some_and(|first_key| !first_key.is_empty()))
            .count();
        if done < wanted && !matches!(fault, LastingFault::TwoDown | LastingFault::OldTable) {
            return Err(format!("{done} of {wanted} splits, with {broken:?} {fault:?}: {shards:?}"));
        }
        Ok(())
    })
}

/// A quiescent node stores at most twice the data of its replicas, and a little for each.
pub(super) fn stored_bytes_are_bounded(view: &View<'_, Cluster>) -> Result<(), String> {
    for (id, process) in view.nodes().iter().filter_map(|node| Some((node.id(), node.machine()?))) {
        let states = process.status.parts.iter().filter_map(|shard| Lists::on(&process.node, shard.id));
        let bound = |state: &Lists| 2 * state.bytes() + REPLICA_OVERHEAD_BYTES;
        let bound = states.map(bound).sum::<usize>() + REPLICA_OVERHEAD_BYTES;
        let mut stored = 0;
        process.node.checkpoint(&mut |record| stored += postcard::to_vec(&record).unwrap().len());
        if stored > bound {
            return Err(format!("{id} stores {stored} bytes, more than {bound}"));
        }
    }
    Ok(())
}

fn at(millis: u64) -> Time {
    Time::ZERO + Duration::from_millis(millis)
}
