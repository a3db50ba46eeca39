//! Fault schedules in which a member fails permanently, so that the small windows or stores of the others fill
//! up. Each of them then removes it, while the load goes on.

use std::time::Duration;

use quorate_machine::{Chance, NodeId, Rng, Time};
use quorate_sim::{Bounds, Fault, Loss, NodeSet, Plan, PlannedCommand, Trigger, View, Who, generate};

use super::group::{self, Group};

/// The number of the command that removes [`DEAD`].
pub(crate) const COMMAND: u64 = 1_000_000;
pub(crate) const DEAD: NodeId = NodeId(1);

/// Whether the plan is such a schedule.
pub(crate) fn is_scheduled(plan: &Plan) -> bool {
    plan.commands.iter().any(|planned| planned.k == COMMAND)
}

pub(crate) fn survivors(plan: &Plan) -> NodeSet {
    NodeSet::first(plan.nodes).iter().filter(|node| *node != DEAD).collect()
}

pub(crate) fn plan(seed: u64) -> Plan {
    let mut rng = Rng::new(seed).fork(0x7265_6d6f);
    let mut plan = generate::calm(seed, &Bounds { nodes: 2..=5, commands_max: 300, ..group::bounds() });
    for planned in &mut plan.commands {
        planned.k += group::CROWDED;
    }

    let tenth = plan.safety / 10;
    let death = Fault::Crash { who: Who::Node(DEAD), down: plan.safety, loss: Loss::All };
    plan.faults.push((Trigger::At(Time::ZERO + rng.span(Duration::ZERO..tenth)), death));

    // Members that are cut off from each other store more than half of a store together.
    let is_partitioned = rng.below(2) == 0;
    for node in survivors(&plan).iter() {
        let who = Who::Node(node);
        if is_partitioned {
            plan.faults.push((Trigger::At(Time::ZERO), Fault::Isolate { who, span: tenth * 6 }));
        }
        if rng.below(4) == 0 {
            let restart = Fault::Crash { who, down: tenth, loss: Loss::All };
            plan.faults.push((Trigger::At(Time::ZERO + tenth * 5), restart));
        }

        let at = Time::ZERO + rng.span(tenth * 7..tenth * 9);
        plan.commands.push(PlannedCommand { at, node, k: COMMAND });
    }
    plan.commands.sort_by_key(|planned| planned.at);

    if rng.below(4) == 0 {
        plan.network.loss = Chance::ppm(200_000);
    }
    plan
}

/// Each survivor has removed the dead member, and has emptied its store, except for membership changes and for
/// messages whose causes were lost.
pub(crate) fn at_rest(view: &View<'_, Group>) -> Result<(), String> {
    for id in view.core().iter() {
        let Some(machine) = view.node(id).and_then(|node| node.machine()) else { continue };
        let status = machine.status();
        if status.members.contains(&DEAD) {
            return Err(format!("{id} has not removed {DEAD}"));
        }
        if status.store_entries > status.waiting + status.members.len() {
            return Err(format!("{id} still stores {} messages", status.store_entries));
        }
    }
    Ok(())
}
