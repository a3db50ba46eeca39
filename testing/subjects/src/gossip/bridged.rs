//! Plans in which two zones cannot reach each other for a long time, in one or both directions, while one
//! member reaches both: the *bridge*.

use core::time::Duration;
use std::collections::BTreeSet;

use quorate_gossip::{Event, Why};
use quorate_machine::{NodeId, Rng, Time};
use quorate_sim::{Bounds, Fault, Invariant, NodeSet, Plan, Step, Trigger, View, generate};

use super::Group;
use crate::{observe::events, streams};

const CUT_AT: Duration = Duration::from_secs(1);
/// 180 probe intervals.
const CUT_SPAN: Duration = Duration::from_secs(18);
/// Gossip is random, so it misses the bridge now and then. That causes a false positive in a few plans of a
/// hundred, and hardly ever several in one.
const FALSE_POSITIVES_MAX: usize = 2;

/// Whether the plan of this seed has a bridge. Few do, because they are large and long.
pub(super) const fn is_bridged(seed: u64) -> bool {
    seed % 55 == 10
}

pub(super) fn plan(seed: u64) -> Plan {
    let bounds = Bounds { nodes: 12..=16, commands_max: 8, safety: CUT_AT + CUT_SPAN, ..Bounds::default() };
    let mut plan = generate::calm(seed, &bounds);
    let mut rng = Rng::new(seed).fork(streams::BRIDGED_PLAN);

    let bridge = NodeId(1 + rng.below(plan.nodes.into()));
    let zones = NodeSet::first(plan.nodes).without(bridge);
    let from: NodeSet = zones.iter().filter(|node| node.0 % 2 == 0).collect();
    let to = from.iter().fold(zones, NodeSet::without);
    let cut = Fault::Cut { from, to, both: rng.below(3) > 0, span: CUT_SPAN };
    plan.faults.push((Trigger::At(Time::ZERO + CUT_AT), cut));
    plan
}

/// Whether the links between the zones are broken now, and a member connects them.
pub(super) fn has_bridge(view: &View<'_, Group>) -> bool {
    let plan = view.plan();
    let [(Trigger::At(at), Fault::Cut { from, to, span, .. })] = plan.faults[..] else { return false };
    if !is_bridged(plan.seed) || !(at..at + span).contains(&view.now()) {
        return false;
    }

    let bridges = view.nodes().iter().filter(|node| !from.contains(node.id()) && !to.contains(node.id()));
    bridges.filter_map(|node| node.machine()).any(|member| member.gossip().summary().is_member)
}

/// Members that can be reached through the bridge are rarely declared dead.
#[derive(Debug, Default)]
pub(super) struct FewFalsePositives {
    declared_dead: BTreeSet<NodeId>,
}

impl Invariant<Group> for FewFalsePositives {
    fn name(&self) -> &'static str {
        "an indirect path keeps members up"
    }

    fn after(&mut self, view: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        for event in events(step) {
            let Event::Gone { id, why: Why::Silent { .. } } = event else { continue };
            let member = view.node(*id).and_then(|node| node.machine());
            let has_stayed = member.is_some_and(|member| member.gossip().summary().is_member);
            if has_stayed && has_bridge(view) {
                self.declared_dead.insert(*id);
            }
        }

        if self.declared_dead.len() > FALSE_POSITIVES_MAX {
            return Err(format!("the healthy members {:?} were declared dead", self.declared_dead));
        }
        Ok(())
    }
}
