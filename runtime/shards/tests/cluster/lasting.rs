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
    Fault, Invariant, Loss, NodeId, Plan, PlannedCommand, Rng, StepKind, Time, Trigger, View, Who, invariant,
};

use super::{
    Cluster,
    lists::{Change, Lists},
    plans::{Shape, Wish, ms, pick},
    process::Failure,
    two_down,
};

pub(super) const KEYS: u64 = 48;
pub(super) const LINK_BYTES_PER_SECOND: u64 = 1 << 20;
pub(super) const DISK_BYTES_PER_SECOND: u64 = 8 << 20;
const BALLAST_BYTES: usize = 4_096;
/// What a replica may store beside twice its data.
const REPLICA_OVERHEAD_BYTES: usize = 6_000;

// The timeline, in milliseconds. Before the fault, the cluster is filled and split, and then becomes
// quiescent.
const FAULT_BEGINS: u64 = 16_000;
/// By then the healthy nodes have had time to notice the fault and to elect leaders.
const GRACE_ENDS: u64 = FAULT_BEGINS + 9_000;
const LOAD_ENDS: u64 = GRACE_ENDS + 14_000;
const CALL_TIMEOUT: u64 = 4_000;
const FAULT_ENDS: u64 = LOAD_ENDS + CALL_TIMEOUT + 500;

// The number of a command is its kind plus a key or the value to append.
const CALL: u64 = 0;
/// A transaction that the fault may interrupt. It uses only even keys, which may then stay locked.
const EARLY_CALL: u64 = 1_000;
const SPLIT: u64 = 2_000;
const FILL: u64 = 3_000;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Broken {
    Down,
    SlowDisk,
    HungDisk,
    CrashLoop,
    /// Two nodes are down, so some shards have no majority.
    TwoDown,
    /// The node gets no messages of the directory, so its table stays old. Unlike a node with a hung disk, it
    /// reports no fault, and remains the preferred leader of shards that it does not know.
    OldTable,
}

/// What depends only on the seed.
struct Scenario {
    fault: Broken,
    broken: Vec<u64>,
    has_ranges: bool,
}

impl Scenario {
    fn of(seed: u64) -> Self {
        use Broken::{CrashLoop, Down, HungDisk, OldTable, SlowDisk, TwoDown};
        let rng = &mut Rng::new(seed).fork(102);
        let faults = [Down, CrashLoop, TwoDown, HungDisk, SlowDisk, OldTable];
        let fault = faults[usize::try_from(seed % 6).unwrap()];
        let mut broken = vec![1 + rng.below(5)];
        broken.extend((fault == TwoDown).then_some(1 + (broken[0] + rng.below(4)) % 5));
        Self { fault, broken, has_ranges: fault == OldTable || (seed + seed / 6) % 3 != 2 }
    }

    fn faults(&self, rng: &mut Rng) -> Vec<(Trigger, Fault)> {
        let (span, mut faults) = (ms(FAULT_ENDS - FAULT_BEGINS), Vec::new());
        let mut add = |millis, fault| faults.push((Trigger::At(at(millis)), fault));
        for who in self.broken.iter().map(|node| Who::Node(NodeId(*node))) {
            let crash = |down| Fault::Crash { who, down, loss: Loss::Suffix };
            match self.fault {
                Broken::Down | Broken::TwoDown => add(FAULT_BEGINS, crash(span)),
                Broken::HungDisk => add(FAULT_BEGINS, Fault::Slow { who, by: span, span }),
                Broken::SlowDisk => {
                    add(FAULT_BEGINS, Fault::Slow { who, by: ms(1_000 + rng.below(1_500)), span });
                }
                Broken::OldTable => {} // see `misses_directory`
                Broken::CrashLoop => {
                    let (period, down) = (pick(rng, &[400, 600, 800, 1_700]), ms(pick(rng, &[5, 20, 300])));
                    (FAULT_BEGINS..FAULT_ENDS).step_by(period).for_each(|millis| add(millis, crash(down)));
                }
            }
        }
        faults
    }

    /// Whether a request must succeed, in the view of the node that it was submitted to.
    fn demands(&self, node: &Node, wish: &Wish) -> bool {
        let shards = node.status().parts;
        let is_served = |key: &u64| {
            let shard = shards.iter().find(|shard| Some(shard.id) == node.part_of(key)).unwrap();
            let has_majority = !shard.is_moving && !self.broken.iter().all(|it| shard.nodes.contains(it));
            self.fault != Broken::TwoDown || (has_majority && key % 2 == 1)
        };
        match wish {
            Wish::Read(key) => is_served(key),
            Wish::Transact(changes) => changes.iter().all(|(key, _)| is_served(key)),
            Wish::Split(_) | Wish::Add(_) | Wish::Remove(_) | Wish::HandOver => true,
        }
    }
}

pub(super) fn shape(seed: u64) -> Shape {
    let mut settings = Settings::default();
    settings.layout = if Scenario::of(seed).has_ranges { Layout::Ranges } else { Layout::Hash(10) };
    settings.heartbeat = ms(200);
    settings.call_timeout = ms(CALL_TIMEOUT);
    // The requests for unavailable shards would exceed this.
    settings.calls_max = 12;
    (settings.snapshot_log_bytes_min, settings.piece_bytes) = (2_000, 2_000);
    Shape { founders: 5, settings, has_broken_link: false }
}

/// When this node gets no messages of the directory. The simulator cannot tell them from others.
pub(super) fn misses_directory(seed: u64, node: NodeId) -> Option<Range<Time>> {
    let Scenario { fault, broken, .. } = Scenario::of(seed);
    (fault == Broken::OldTable && broken.contains(&node.0)).then(|| at(FAULT_BEGINS)..at(FAULT_ENDS))
}

pub(super) fn wish(number: u64, rng: &mut Rng) -> Wish {
    let argument = number % 1_000;
    let append = Change::Append(argument.try_into().unwrap());
    let transact = |rng: &mut Rng, count, stride| {
        let mut keys: Vec<_> = (0..count).map(|_| rng.below(KEYS / stride) * stride).collect();
        while let Some(twice) = (1..keys.len()).find(|nth| keys[..*nth].contains(&keys[*nth])) {
            keys.remove(twice);
        }
        Wish::Transact(keys.into_iter().map(|key| (key, append)).collect())
    };
    match number - argument {
        SPLIT => Wish::Split(argument),
        FILL => Wish::Transact(vec![(argument, Change::Fill(BALLAST_BYTES))]),
        EARLY_CALL => transact(rng, 3, 2),
        _ => match rng.below(5) {
            0 => Wish::Read(rng.below(KEYS)),
            1 | 2 => transact(rng, 1, 1),
            _ => transact(rng, 2, 1),
        },
    }
}

pub(crate) fn plan(seed: u64) -> Plan {
    let (rng, scenario) = (&mut Rng::new(seed).fork(103), Scenario::of(seed));
    let healthy: Vec<_> = (1..=5).filter(|node| !scenario.broken.contains(node)).collect();
    let mut commands = Vec::new();
    let mut add = |rng: &mut Rng, millis, k| {
        commands.push(PlannedCommand { at: at(millis), node: NodeId(pick(rng, &healthy)), k });
    };
    (0..KEYS).for_each(|key| add(rng, 4_000 + 20 * key, FILL + key));
    if scenario.has_ranges {
        for key in [12, 24, 36] {
            add(rng, 6_000, SPLIT + key);
        }
        // Each split starts moves, also to the broken node. Those are mostly of the oldest shards, so
        // these split three times, from the top down.
        for nth in 0..12 {
            let key = 12 * (nth % 4) + 9 - 4 * (nth / 4) + rng.below(3);
            add(rng, GRACE_ENDS - 3_000 + 1_200 * nth, SPLIT + key);
        }
    }
    // A fault finds the shards either quiescent, or in the middle of transactions.
    let is_busy = scenario.fault == Broken::TwoDown || rng.below(3) == 0;
    let early = (FAULT_BEGINS - 60..FAULT_BEGINS).step_by(5).filter(|_| is_busy);
    let during_grace = (FAULT_BEGINS + 500..GRACE_ENDS - CALL_TIMEOUT).step_by(250);
    let early = early.chain(during_grace).map(|millis| (millis, EARLY_CALL));
    let steady = (GRACE_ENDS..LOAD_ENDS).step_by(40).map(|millis| (millis, CALL));
    for (value, (millis, kind)) in (0..).zip(early.chain(steady)) {
        add(rng, millis, kind + value);
    }
    commands.sort_by_key(|command| command.at);
    let (faults, safety, liveness) = (scenario.faults(rng), ms(FAULT_ENDS), ms(96_000));
    let mut plan = Plan { seed, nodes: 5, faults, commands, safety, liveness, ..Plan::default() };
    plan.network.fifo = true;
    plan
}

pub(super) fn invariants() -> Vec<Box<dyn Invariant<Cluster>>> {
    let down = |seed| Scenario::of(seed).broken.try_into().ok();
    vec![
        healthy_shards_serve(),
        splits_complete(),
        two_down::hopeless_transactions_are_not_sent(down, at(GRACE_ENDS)..at(LOAD_ENDS)),
        two_down::participants_may_forget(down, at(GRACE_ENDS)..at(LOAD_ENDS)),
    ]
}

fn healthy_shards_serve() -> Box<dyn Invariant<Cluster>> {
    invariant::<Cluster>("healthy shards serve during the fault", |view, step| {
        let Some(process) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        for Failure { wish, submitted_at, error } in &process.failures {
            let scenario = Scenario::of(view.plan().seed);
            let is_in_time = (at(GRACE_ENDS)..at(LOAD_ENDS)).contains(submitted_at);
            if is_in_time && !matches!(error, Error::Rejected { .. }) && scenario.demands(&process.node, wish)
            {
                let Scenario { fault, broken, .. } = scenario;
                return Err(format!("{wish:?} on {}: {error:?}, with {broken:?} {fault:?}", step.node));
            }
        }
        Ok(())
    })
}

/// Checked once, just before the fault ends.
fn splits_complete() -> Box<dyn Invariant<Cluster>> {
    let mut is_checked = false;
    invariant::<Cluster>("splits complete during the fault", move |view, step| {
        if is_checked || view.now() < at(FAULT_ENDS - 400) || step.kind != StepKind::Wake {
            return Ok(());
        }
        let Scenario { fault, broken, .. } = Scenario::of(view.plan().seed);
        let process = view.node(step.node).and_then(|node| node.machine());
        let Some(process) = process.filter(|_| !broken.contains(&step.node.0)) else { return Ok(()) };
        is_checked = true;
        let wanted = view.plan().commands.iter().filter(|command| (SPLIT..FILL).contains(&command.k)).count();
        let shards = &process.status.parts;
        let done =
            shards.iter().filter(|shard| shard.first.as_ref().is_some_and(|it| !it.is_empty())).count();
        if done < wanted && !matches!(fault, Broken::TwoDown | Broken::OldTable) {
            return Err(format!("{done} of {wanted} splits, with {broken:?} {fault:?}: {shards:?}"));
        }
        Ok(())
    })
}

/// A quiescent node stores at most twice the data of its replicas, and a little for each.
pub(super) fn stored_bytes_are_bounded(view: &View<'_, Cluster>) -> Result<(), String> {
    for (id, process) in view.nodes().iter().filter_map(|node| Some((node.id(), node.machine()?))) {
        let states = process.status.parts.iter().filter_map(|shard| process.node.state::<Lists>(shard.id));
        let bound = |state: &Lists| 2 * state.bytes() + REPLICA_OVERHEAD_BYTES;
        let (bound, mut stored) = (states.map(bound).sum::<usize>() + REPLICA_OVERHEAD_BYTES, 0);
        process.node.checkpoint(&mut |record| stored += postcard::to_allocvec(&record).unwrap().len());
        if stored > bound {
            return Err(format!("{id} stores {stored} bytes, more than {bound}"));
        }
    }
    Ok(())
}

fn at(millis: u64) -> Time {
    Time::ZERO + Duration::from_millis(millis)
}
