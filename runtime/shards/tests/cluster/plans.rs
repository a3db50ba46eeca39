//! Random clusters and fault schedules, with the commands of clients and operators.

use std::time::Duration;

use quorate_shards::{Layout, Settings};
use quorate_sim::{
    Bounds, Fault, Loss, NodeId, Plan, PlannedCommand, Rng, Time, Trigger, Who, generate, harness::pick,
};

use super::lists::Change;

pub(crate) const KEYS: u64 = 6;
const SAFETY: Duration = ms(7_000);
const LONG_CALL_TIMEOUT: Duration = ms(3_000);

// The number of a command in a plan is its kind plus an argument below `ARGUMENTS`: a key, a node, or the
// value to append.
pub(super) const ARGUMENTS: u64 = 1_000;
const CALL: u64 = 0;
const SPLIT: u64 = 1_000;
const ADD: u64 = 2_000;
const REMOVE: u64 = 3_000;
const HAND_OVER: u64 = 4_000;
const READ_ALL: u64 = 5_000;
/// Added to a command that its client retries until it succeeds.
pub(crate) const RETRY_FOREVER: u64 = 10_000;

// Each purpose draws from its own stream of the seed's random numbers.
const PARAMETERS_STREAM: u64 = 100;
const PLAN_STREAM: u64 = 101;

#[derive(Clone, Debug)]
pub(crate) enum Request {
    Read(u64),
    Transact(Vec<(u64, Change)>),
    Split(u64),
    Add(NodeId),
    Remove(NodeId),
    HandOver,
    NewCluster,
}

impl Request {
    pub(crate) fn from_number(number: u64, rng: &mut Rng) -> Self {
        let argument = number % ARGUMENTS;
        match number % RETRY_FOREVER - argument {
            SPLIT => Self::Split(argument),
            ADD => Self::Add(NodeId(argument)),
            REMOVE => Self::Remove(NodeId(argument)),
            HAND_OVER => Self::HandOver,
            READ_ALL => Self::Transact((0..KEYS).map(|key| (key, Change::Read)).collect()),
            _ if rng.below(3) == 0 => Self::Read(rng.below(KEYS)),
            _ => {
                let value = argument.try_into().unwrap();
                let mut changes = Vec::new();
                let append = Change::Append(value);
                for _ in 0..=rng.below(3) {
                    let key = rng.below(KEYS);
                    changes.retain(|(other, _)| *other != key);
                    let change = pick(rng, &[Change::Read, Change::AppendToEven(value), append, append]);
                    changes.push((key, change));
                }
                Self::Transact(changes)
            }
        }
    }
}

/// The settings that depend only on the seed, so that they stay the same while a failing plan is reduced.
#[derive(Debug)]
pub(crate) struct Parameters {
    pub(crate) initial_members: u8,
    pub(crate) settings: Settings,
    /// Whether node 1 never receives from node 2. Then node 3 is never removed, so that it can relay.
    pub(crate) has_broken_link: bool,
}

impl Parameters {
    pub(crate) fn of(seed: u64) -> Self {
        let rng = &mut Rng::new(seed).fork(PARAMETERS_STREAM);
        let mut settings = Settings::default();
        settings.heartbeat = ms(50);
        settings.election_timeout = ms(250);
        settings.layout = pick(rng, &[Layout::Hash(2), Layout::Hash(5), Layout::Ranges, Layout::Ranges]);
        settings.copies = pick(rng, &[1, 2, 3, 3, 3, 3, 5]);
        settings.moves_max = pick(rng, &[1, 4]);
        settings.call_timeout = pick(rng, &[ms(40), ms(400), LONG_CALL_TIMEOUT, LONG_CALL_TIMEOUT]);
        settings.calls_max = pick(rng, &[1, 3, 1_000, 1_000]);
        settings.snapshot_log_bytes_min = pick(rng, &[0, 1_000, 1 << 20]);
        settings.piece_bytes = pick(rng, &[8, 50, 1 << 20]);

        let initial_members = pick(rng, &[1, 2, 3, 3, 3, 4]);
        Self { initial_members, settings, has_broken_link: initial_members >= 3 && rng.below(4) == 0 }
    }
}

/// The simulator's own faults, and bursts of commands with more faults in them. Groups quiesce between the
/// bursts.
pub(crate) fn plan(seed: u64) -> Plan {
    let rng = &mut Rng::new(seed).fork(PLAN_STREAM);
    let Parameters { initial_members, settings, has_broken_link } = Parameters::of(seed);
    let bounds = Bounds {
        nodes: initial_members..=initial_members + 2,
        commands_max: 0,
        safety: SAFETY,
        liveness: ms(32_000),
        outage_max: ms(2_000),
        latency_max: ms(50),
        sync_max: ms(30),
        checkpoint_every_min: 8,
        disks_lost_max: 0,
        ..Bounds::default()
    };
    let mut plan = generate::mix(seed, &bounds);
    for _ in 0..=rng.below(7) {
        add_burst(&mut plan, initial_members.into(), rng);
    }

    if has_broken_link {
        plan.commands.retain(|command| command.k != REMOVE + 3);
    }

    let after_faults = |node, k| PlannedCommand {
        at: Time::ZERO + SAFETY + ms(1),
        node: NodeId(node),
        k: RETRY_FOREVER + k,
    };
    if settings.call_timeout == LONG_CALL_TIMEOUT {
        // If a node is lost, no other is removed, so that all groups keep their majority.
        if initial_members >= 3 && settings.copies >= 3 && rng.below(4) == 0 {
            let lost = 1 + rng.below(2);
            // A disk that is lost during the first start stalls the cluster.
            let after_a_call = Trigger::AfterLeader { nth: 1 + rng.below(20) };
            plan.commands
                .retain(|command| !(REMOVE..HAND_OVER).contains(&command.k) || command.k == REMOVE + lost);
            plan.faults.push((after_a_call, Fault::Wipe { who: Who::Node(NodeId(lost)), down: ms(1) }));
            plan.commands.push(after_faults(3, REMOVE + lost));
        }

        // The plan ends with a read of all keys, on an initial member that is never removed.
        let stays =
            |node: &u64| plan.commands.iter().all(|command| command.k % RETRY_FOREVER != REMOVE + node);
        if let Some(node) = (1..=initial_members.into()).find(stays) {
            plan.commands.push(after_faults(node, READ_ALL));
        }
    }
    plan.commands.sort_by_key(|command| command.at);
    plan
}

/// Adds commands and faults at random times within one short interval.
fn add_burst(plan: &mut Plan, initial_members: u64, rng: &mut Rng) {
    let begin = 300 + rng.below(5_500);
    let length = pick(rng, &[50, 400, 1_000]);
    let nodes = plan.nodes.into();
    let random_time = |rng: &mut Rng| Time::ZERO + ms(begin + rng.below(length));

    for _ in 0..rng.below(32) {
        let k = match rng.below(100) {
            0..6 => SPLIT + rng.below(KEYS),
            6..13 => ADD + nodes - rng.below(2.min(nodes)),
            13..16 => REMOVE + 1 + rng.below(nodes),
            16 => HAND_OVER,
            _ => CALL + plan.commands.len() as u64,
        };
        let callers = pick(rng, &[initial_members, nodes]);
        plan.commands.push(PlannedCommand { at: random_time(rng), node: NodeId(1 + rng.below(callers)), k });
    }

    for _ in 0..rng.below(3) {
        let who = Who::Node(NodeId(1 + rng.below(nodes)));
        let span = ms(pick(rng, &[5, 300, 1_000]));
        let crash = Fault::Crash { who, down: span, loss: pick(rng, &[Loss::All, Loss::Suffix]) };
        let fault = pick(rng, &[crash, crash, Fault::Isolate { who, span }, Fault::Pause { who, span }]);
        plan.faults.push((Trigger::At(random_time(rng)), fault));
    }
}

pub(super) const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}
