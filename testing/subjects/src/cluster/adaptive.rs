//! Faults and commands that are aimed at elections, membership changes and leadership transfers.

use core::time::Duration;

use litemap::LiteMap;
use quorate_machine::{NodeId, Rng};
use quorate_sim::{
    Bounds, Fault, Loss, NodeSet, Plan, StepKind, Who,
    generate::{self, Aim},
};

use super::{
    Cluster, Protocol,
    api::{Command, Index, Role, Term, term},
};
use crate::{
    plans::{ELECTION_TIMEOUT, HEARTBEAT, allow_for_narrow_links, churn, has_short_log},
    streams,
};

/// Where a node is in a membership change or a leadership transfer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Stage {
    /// The index of the entry with the node's latest membership.
    pub(crate) membership: Index,
    /// Whether that entry is committed, and no change is in progress.
    pub(crate) is_settled: bool,
    /// Whether both the old and the new voters matter now. This is the most likely target.
    pub(crate) is_joint: bool,
    pub(crate) is_transferring: bool,
}

/// Faults are aimed at a node whenever this changes.
#[derive(Clone, Copy, PartialEq, Eq)]
struct NodeState {
    is_leader: bool,
    term: Term,
    stage: Stage,
}

/// The largest burst has more writes than the shortest log holds.
const BURST_MAX: u64 = 48;

impl Cluster {
    /// A plan for five nodes with few faults at random times, and many that are aimed at elections,
    /// membership changes and leadership transfers.
    pub fn aimed_plan(&self, seed: u64) -> Plan {
        // Short plans leave the cluster to recover from a state that later commands would have replaced.
        let (safety, commands_max) = if seed.is_multiple_of(2) { (5_000, 60) } else { (2_500, 10) };
        let safety = Duration::from_millis(safety);
        let bounds =
            Bounds { nodes: 5..=5, disks_lost_max: 0, faults_max: 2, commands_max, safety, ..churn() };
        let mut plan = allow_for_narrow_links(generate::swarm(seed, &bounds));
        self.adapt_plan(&mut plan);
        aimed(*self, plan)
    }
}

/// Adds faults and commands whenever a node reaches a new term, role or [`Stage`]. Each plan draws how often.
fn aimed(cluster: Cluster, plan: Plan) -> Plan {
    let mut rng = Rng::new(plan.seed).fork(streams::AIMED_PLAN);
    // The larger this is, the fewer nodes are disturbed.
    let rarity = 2 + rng.below(4);
    let mut bursts_left = rng.below(4);
    let nodes = NodeSet::first(plan.nodes);
    let mut last_states: LiteMap<_, _> = LiteMap::new();

    generate::aimed(&cluster, plan, |view, step, aim| {
        let Some(node) = view.node(step.node) else { return };
        let Some(log) = node.machine() else { return };

        let status = log.status();
        let stage = cluster.stage(log);
        let is_leader = status.role == Role::Leader;
        let current = NodeState { is_leader, term: term(&status), stage };
        let before = last_states.insert(step.node, current);
        if before == Some(current) || step.kind == StepKind::Started {
            return;
        }

        let was_leader = before.is_some_and(|before| before.is_leader);
        let is_elected = is_leader && !was_leader;
        let is_ready_for_change = is_elected || stage.is_settled;
        if is_leader && cluster.changes_members() && is_ready_for_change {
            request_change(aim, step.node);
        }

        // The node is disturbed in one of this many cases. Leaders in joint consensus are the main target.
        let one_in = match (is_leader || was_leader, stage.is_joint) {
            (true, true) => 2,
            (true, false) => 2 * rarity,
            (false, _) => 8 * rarity,
        };

        let delay = if aim.rng().below(2) == 0 { Duration::ZERO } else { random_delay(aim, HEARTBEAT / 2) };
        let is_disturbed = aim.rng().below(one_in) == 0;
        if is_disturbed {
            let span = ELECTION_TIMEOUT / 2 + random_delay(aim, 3 * ELECTION_TIMEOUT);
            aim.disturb(delay, step.node, span);
            // Some reads arrive just before a lease ends, and some just after.
            for node in nodes.iter().chain([step.node]) {
                let later = random_delay(aim, ELECTION_TIMEOUT + HEARTBEAT);
                aim.command(delay + later, node, |command| matches!(command, Command::Read));
            }
        }

        let is_occasion_for_burst = is_elected || is_disturbed;
        if is_elected && node.incarnation() > 0 && has_short_log(view.plan()) {
            // The log is full before the entries from before the restart are committed.
            submit_writes(aim, Duration::ZERO, step.node, BURST_MAX);
        } else if is_leader && bursts_left > 0 && is_occasion_for_burst && aim.rng().below(2) == 0 {
            bursts_left -= 1;
            let node = if aim.rng().below(4) == 0 { random_node(aim, nodes) } else { step.node };
            // The burst has the largest size, half of that, or a quarter.
            let count = BURST_MAX >> aim.rng().below(3);
            submit_writes(aim, delay, node, count);
            if !is_disturbed && has_short_log(view.plan()) {
                cut_power(aim, delay + HEARTBEAT / 2, nodes);
            }
        } else if is_leader {
            let node = if is_elected { step.node } else { random_node(aim, nodes) };
            aim.command(delay, node, |command| matches!(command, Command::Propose(_) | Command::Read));
        }
    })
}

pub(crate) fn submit_writes(aim: &mut Aim<'_, Cluster>, delay: Duration, node: NodeId, count: u64) {
    for _ in 0..count {
        aim.command(delay, node, |command| matches!(command, Command::Propose(_)));
    }
}

/// Restarts all nodes together, so that none knows any longer what was committed last.
fn cut_power(aim: &mut Aim<'_, Cluster>, delay: Duration, nodes: NodeSet) {
    for node in nodes.iter() {
        aim.fault(delay, Fault::Crash { who: Who::Node(node), down: HEARTBEAT, loss: Loss::Suffix });
    }
}

/// Asks the leader for a membership change or a leadership transfer soon.
pub(crate) fn request_change(aim: &mut Aim<'_, Cluster>, leader: NodeId) {
    let delay = random_delay(aim, ELECTION_TIMEOUT);
    aim.command(delay, leader, |command| {
        !matches!(command, Command::Propose(_) | Command::ProposeAll(_) | Command::Read)
    });
}

pub(crate) fn random_delay(aim: &mut Aim<'_, Cluster>, max: Duration) -> Duration {
    Duration::from_micros(aim.rng().below(u64::try_from(max.as_micros()).unwrap_or(1)))
}

pub(crate) fn random_node(aim: &mut Aim<'_, Cluster>, nodes: NodeSet) -> NodeId {
    NodeId(1 + aim.rng().below(nodes.len() as u64))
}
