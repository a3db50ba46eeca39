//! Faults and commands that are aimed at nodes that catch up. A node is partitioned while it has uncommitted
//! entries, unsynced records and waiting proposals, and returns after the others have compacted their logs.

use core::time::Duration;

use quorate_machine::{Chance, Effect, NodeId, Time};
use quorate_sim::{
    Bounds, Fault, Loss, NodeSet, Plan, Step, StepKind, Who,
    generate::{self, Aim},
};

use super::{
    Cluster, Protocol,
    adaptive::{random_delay, random_node, request_change, submit_writes},
    api::{Command, Event, Role},
    events,
};
use crate::plans::{ELECTION_TIMEOUT, HEARTBEAT, churn, with_tight_limits};

impl Cluster {
    /// A plan for five nodes that compact their logs often, and return from partitions one after another.
    pub fn catch_up_plan(&self, seed: u64) -> Plan {
        let bounds = Bounds { nodes: 5..=5, commands_max: 10, safety: Duration::from_secs(5), ..churn() };
        let mut plan = generate::calm(with_tight_limits(seed), &bounds);
        let replays = seed.is_multiple_of(2);
        if replays {
            plan.network.replay = Chance::ppm(400_000);
            plan.network.replay_span = 2 * ELECTION_TIMEOUT;
        }

        self.adapt_plan(&mut plan);
        let nodes = NodeSet::first(plan.nodes);
        let round_trip = 2 * plan.network.latency.end;
        let mut next_partition = Time::ZERO;

        generate::aimed(self, plan, |view, step, aim| {
            let Some(log) = view.node(step.node).and_then(|node| node.machine()) else { return };
            let status = log.status();
            if events(step).any(|event| matches!(event, Event::Role { role: Role::Leader, .. })) {
                next_partition = next_partition.max(view.now() + HEARTBEAT);
                if self.changes_members() && aim.rng().below(2) == 0 {
                    request_change(aim, step.node);
                }
                let delay = random_delay(aim, HEARTBEAT);
                // Half of the new leaders get up to five writes.
                let count = aim.rng().below(2) * aim.rng().below(6);
                submit_writes(aim, delay, step.node, count);
            } else if status.role == Role::Leader && view.now() >= next_partition {
                let span = partition(aim, step.node, nodes, round_trip);
                // If the next partition comes before the node has caught up, it campaigns with an old log.
                let is_soon = aim.rng().below(3) == 0;
                let pause_max = if is_soon { round_trip } else { 2 * ELECTION_TIMEOUT };
                next_partition = view.now() + span + random_delay(aim, pause_max);
            } else if matches!(status.role, Role::PreCandidate | Role::Candidate) {
                delay_request(aim, step);
            }

            let is_restored = events(step).any(|event| matches!(event, Event::Restore { .. }));
            if is_restored && step.kind != StepKind::Started {
                // With replays the node restarts up to three times, and otherwise once in a quarter of the
                // cases.
                let times = if replays { aim.rng().below(4) } else { aim.rng().below(4) / 3 };
                restart(aim, step.node, status.leader, times);
            }
        })
    }
}

/// Cuts off a node, usually the leader, while its proposals are being replicated. Returns for how long.
fn partition(aim: &mut Aim<'_, Cluster>, leader: NodeId, nodes: NodeSet, round_trip: Duration) -> Duration {
    let node = if aim.rng().below(4) == 0 { random_node(aim, nodes) } else { leader };
    let mut from = NodeSet::EMPTY.with(node);
    if aim.rng().below(3) == 0 {
        from = from.with(random_node(aim, nodes));
    }
    let span = 2 * ELECTION_TIMEOUT + random_delay(aim, ELECTION_TIMEOUT);

    for slow in from.iter() {
        if aim.rng().below(3) == 0 {
            let by = span + random_delay(aim, ELECTION_TIMEOUT);
            aim.fault(Duration::ZERO, Fault::Slow { who: Who::Node(slow), by, span: HEARTBEAT });
        }
    }

    for _ in 0..=aim.rng().below(2) {
        aim.command(
            Duration::ZERO,
            node,
            |command| matches!(command, Command::ProposeAll(list) if list.len() > 2),
        );
    }

    let delay = random_delay(aim, 2 * round_trip);
    let to = from.iter().fold(nodes, NodeSet::without);
    aim.fault(delay, Fault::Cut { from, to, both: true, span });
    span
}

/// A candidate that sends to only one node may be fetching its log. Delays that, so that responses of other
/// nodes and to earlier requests arrive first.
fn delay_request(aim: &mut Aim<'_, Cluster>, step: &Step<'_, Cluster>) {
    let [Effect::Send { to, .. }] = step.effects else { return };
    if aim.rng().below(3) == 0 {
        let from = NodeSet::EMPTY.with(*to);
        let to = NodeSet::EMPTY.with(step.node);
        let span = HEARTBEAT / 10 + random_delay(aim, ELECTION_TIMEOUT / 2);
        aim.fault(Duration::ZERO, Fault::Clog { from, to, both: true, span });
    }
}

/// Restarts a node that has installed a snapshot and appended entries after it. Its leader pauses, so that
/// replayed chunks may be the first that the next instance receives.
fn restart(aim: &mut Aim<'_, Cluster>, node: NodeId, leader: Option<NodeId>, times: u64) {
    let mut delay = Duration::ZERO;
    for _ in 0..times {
        submit_writes(aim, delay, node, 1);
        delay += random_delay(aim, 2 * HEARTBEAT);
        let down = Duration::from_millis(1);
        aim.fault(delay, Fault::Crash { who: Who::Node(node), down, loss: Loss::Suffix });
        if let Some(leader) = leader {
            aim.fault(delay, Fault::Pause { who: Who::Node(leader), span: 2 * HEARTBEAT });
        }
        delay += 2 * HEARTBEAT;
    }
}
