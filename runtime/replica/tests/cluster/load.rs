//! The limits and fault schedules that the clusters under steady load share. Sizes are scaled down.

use core::time::Duration;

use quorate_machine::{NodeId, Time};
use quorate_replica::{Change, Command};
use quorate_sim::{Bandwidth, Bounds, Fault, Loss, Plan, PlannedCommand, Trigger, Who, generate};

use super::options::{self, Options};

pub(crate) const LOG_BYTES_MAX: usize = 8 << 10;
/// The number of the endurance phase's first command.
pub(crate) const FIRST_UNDER_LOAD: u64 = 1 << 32;
const LINK_BYTES_PER_SECOND: u64 = 11 << 10;

pub(crate) fn bandwidth() -> Bandwidth {
    Bandwidth::default().link(LINK_BYTES_PER_SECOND).disk(30 * LINK_BYTES_PER_SECOND)
}

pub(crate) fn set_limits(raft: &mut quorate_raft::Config) {
    // A slow disk takes at least a second, so it exceeds this timeout even on a slow clock.
    raft.disk_timeout = Duration::from_millis(750);
    raft.log_bytes_max = LOG_BYTES_MAX;
    raft.proposal_bytes_max = 256;
    raft.batch_bytes_max = 512;
    raft.inflight_bytes_max = 1 << 10;
    raft.inflight_messages_max = 4;
}

pub(crate) fn add_node_4<C, Q>() -> Command<C, Q> {
    Command::Change(Change { add: vec![(NodeId(4), "".into())], remove: vec![] })
}

/// Random faults and a command at each interval, until the logs are compacted. The last node is down
/// meanwhile. No disk is lost, so that a voter may be broken afterwards.
pub(crate) fn plan(seed: u64, nodes: u8, interval: Duration) -> Plan {
    let delay_max = Duration::from_millis(15);
    let safety = Duration::from_secs(10);
    let bounds = Bounds {
        nodes: nodes..=nodes,
        safety,
        liveness: Duration::from_secs(60),
        latency_max: delay_max,
        sync_max: delay_max,
        disks_lost_max: 0,
        ..Bounds::default()
    };

    let mut plan = generate::mix(seed, &bounds);
    options::fit_clocks(&mut plan);
    plan.disk.checkpoint_every = if Options::of(&plan).expects_checkpoints { 300 } else { 0 };

    plan.commands.clear();
    let mut at = Time::ZERO;
    let mut k = 0;
    while at < Time::ZERO + safety {
        let node = NodeId(1 + k % u64::from(nodes - 1));
        plan.commands.push(PlannedCommand { at, node, k });
        at += interval;
        k += 1;
    }

    let down = Fault::Crash { who: Who::Node(NodeId(nodes.into())), down: safety, loss: Loss::All };
    plan.faults.push((Trigger::At(Time::ZERO), down));
    plan
}

/// How long the endurance phase lasts.
pub(crate) fn duration() -> Duration {
    Duration::from_secs(if quorate_sim::depth::is_full() { 40 } else { 20 })
}
