//! One short outage just before the faults end. The node must then catch up by itself: no further fault rescues
//! it with an election, and in half of the plans no command rescues it with a compaction.

use core::time::Duration;

use quorate_machine::{Effect, NodeId, Rng, Time};
use quorate_sim::{
    Bounds, Fault, NodeSet, Plan, Who,
    generate::{self, Aim},
};

use super::{
    Cluster, Protocol,
    adaptive::{random_delay, submit_writes},
    api::Role,
};
use crate::{
    plans::{ELECTION_TIMEOUT, HEARTBEAT, churn, with_random_compactions},
    streams,
};

/// The outage begins at the leader's first step after this time.
const START: Duration = Duration::from_millis(1_500);
/// How many writes the leader gets at most, at each of the two interruptions.
const WRITES_MAX: u64 = 16;

#[derive(Clone, Copy)]
enum Phase {
    Before,
    /// The node is cut off until `until`. Its link fails again once it has responded this many more times.
    Cut {
        node: NodeId,
        until: Time,
        responses: u64,
    },
    Over,
}

impl Cluster {
    /// A plan for five nodes that compact their logs at random indices. One node is cut off, returns for a few
    /// messages, and briefly receives nothing again. It is not part of the public API.
    #[doc(hidden)]
    pub fn outage_plan(&self, seed: u64) -> Plan {
        let mut rng = Rng::new(seed).fork(streams::OUTAGE_PLAN);
        let bounds = Bounds { nodes: 5..=5, commands_max: 10, ..churn() };
        let mut plan = generate::calm(with_random_compactions(seed), &bounds);
        if rng.below(2) == 0 {
            plan.commands.retain(|command| command.at < Time::ZERO + START);
        }

        self.adapt_plan(&mut plan);
        let nodes = NodeSet::first(plan.nodes);
        let mut phase = Phase::Before;

        generate::aimed(self, plan, |view, step, aim| {
            let Some(log) = view.node(step.node).and_then(|node| node.machine()) else { return };
            let status = log.status();
            match phase {
                Phase::Before if status.role == Role::Leader && view.now() >= Time::ZERO + START => {
                    // The first three nodes are initial members in every cluster.
                    let node = NodeId(1 + rng.below(3));
                    let span = cut_off(aim, node, step.node);
                    phase = Phase::Cut { node, until: view.now() + span, responses: 1 + rng.below(2) };
                }
                Phase::Cut { node, until, responses } if step.node == node && view.now() >= until => {
                    let Some(leader) = status.leader else { return };
                    if !step.effects.iter().any(|effect| matches!(effect, Effect::Send { .. })) {
                        return;
                    }

                    if responses > 1 {
                        phase = Phase::Cut { node, until, responses: responses - 1 };
                    } else {
                        cut_again(aim, node, leader, nodes);
                        phase = Phase::Over;
                    }
                }
                Phase::Before | Phase::Cut { .. } | Phase::Over => {}
            }
        })
    }
}

/// Isolates the node while the leader gets writes, and returns for how long. A leader is deposed with these
/// writes in its log. A follower returns before its election timeout.
fn cut_off(aim: &mut Aim<'_, Cluster>, node: NodeId, leader: NodeId) -> Duration {
    let shortest = if node == leader { 3 * ELECTION_TIMEOUT } else { HEARTBEAT };
    let span = shortest + random_delay(aim, 2 * HEARTBEAT);
    aim.fault(Duration::ZERO, Fault::Isolate { who: Who::Node(node), span });

    let count = 1 + aim.rng().below(WRITES_MAX);
    submit_writes(aim, Duration::ZERO, leader, count);
    span
}

/// Loses what is sent to the node in reaction to its responses, while the leader gets more writes.
fn cut_again(aim: &mut Aim<'_, Cluster>, node: NodeId, leader: NodeId, nodes: NodeSet) {
    let from = nodes.without(node);
    let to = NodeSet::EMPTY.with(node);
    let span = HEARTBEAT + random_delay(aim, 2 * HEARTBEAT);
    aim.fault(Duration::ZERO, Fault::Cut { from, to, both: false, span });

    let count = aim.rng().below(WRITES_MAX + 1);
    submit_writes(aim, Duration::ZERO, leader, count);
}
