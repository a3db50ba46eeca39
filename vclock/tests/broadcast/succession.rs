//! Fault schedules in which other nodes replace the initial members. Afterwards the last node joins, and one
//! member loses its disk.

use std::time::Duration;

use quorate_machine::{Effect, NodeId, Rng, Time};
use quorate_sim::{
    Bounds, Fault, Loss, Marks, NodeSet, Plan, PlannedCommand, Step, StepKind, Trigger, View, Who, generate,
};
use quorate_vclock::broadcast::{Broadcast, Command, Event};

use super::{
    group::{self, Group},
    split,
};

/// The numbers of this schedule's commands: the first broadcast, and the changes of a node with the id 0.
const BROADCAST: u64 = 500;
const ADMIT: u64 = 800;
const REMOVE: u64 = 900;

const NODES: u8 = 5;
const FOUNDERS: [NodeId; 2] = [NodeId(1), NodeId(2)];
const SUCCESSORS: [NodeId; 2] = [NodeId(3), NodeId(4)];
const LAST: NodeId = NodeId(5);

pub(crate) const JOINED: &str = "a node joined after all initial members had left";
pub(crate) const RECOVERED: &str = "a node recovered from a lost disk without an initial member";

/// The command with this number, if it belongs to such a schedule.
pub(crate) fn command(k: u64) -> Option<Command> {
    match k {
        BROADCAST..ADMIT => Some(Command::Broadcast(group::payload(k))),
        ADMIT..REMOVE => Some(Command::Admit(NodeId(k - ADMIT))),
        REMOVE..group::CROWDED => Some(Command::Remove(NodeId(k - REMOVE))),
        _ => None,
    }
}

/// The initial members, if the plan is such a schedule.
pub(crate) fn founders(plan: &Plan) -> Option<Vec<NodeId>> {
    let is_succession = plan.commands.iter().any(|planned| command(planned.k).is_some());
    is_succession.then(|| FOUNDERS.to_vec())
}

/// The initial members that leave: both, or only the first.
fn leavers(seed: u64) -> &'static [NodeId] {
    if Rng::new(seed).fork(0x6c65_6176).below(3) == 0 { &FOUNDERS[..1] } else { &FOUNDERS }
}

/// The nodes that are members in the end.
pub(crate) fn remaining(plan: &Plan) -> NodeSet {
    NodeSet::first(plan.nodes).iter().filter(|node| !leavers(plan.seed).contains(node)).collect()
}

pub(crate) fn plan(seed: u64) -> Plan {
    let mut rng = Rng::new(seed).fork(0x7375_6363);
    let outage_max = Duration::from_millis(300);
    let bounds = Bounds { nodes: NODES..=NODES, disks_lost_max: 0, outage_max, ..group::bounds() };
    let mut plan = generate::mix(seed, &bounds);
    for planned in &mut plan.commands {
        planned.k += BROADCAST;
    }

    // Each change is submitted three times, because its node may be down or not a member yet.
    let tenth = plan.safety / 10;
    let mut change = |from_tenth: u32, node: NodeId, k: u64| {
        for nth in from_tenth..from_tenth + 3 {
            plan.commands.push(PlannedCommand { at: Time::ZERO + tenth * nth, node, k });
        }
    };
    for successor in SUCCESSORS {
        change(0, FOUNDERS[0], ADMIT + successor.0);
    }
    for leaver in leavers(seed) {
        change(2, SUCCESSORS[0], REMOVE + leaver.0);
    }
    change(6, SUCCESSORS[0], ADMIT + LAST.0);
    plan.commands.sort_by_key(|planned| planned.at);

    for leaver in leavers(seed) {
        let at = Time::ZERO + rng.span(tenth * 3..tenth * 6);
        let shutdown = Fault::Crash { who: Who::Node(*leaver), down: plan.safety, loss: Loss::All };
        plan.faults.push((Trigger::At(at), shutdown));
    }

    let victim = if leavers(seed).contains(&FOUNDERS[1]) { SUCCESSORS[1] } else { FOUNDERS[1] };
    let at = Time::ZERO + rng.span(tenth * 7..tenth * 10);
    plan.faults.push((Trigger::At(at), Fault::Wipe { who: Who::Node(victim), down: tenth }));
    plan
}

fn running<'a>(view: &View<'a, Group>, id: NodeId) -> Option<&'a Broadcast> {
    view.node(id)?.machine()
}

/// Marks a node that learns that the other initial members were removed, after they have been shut down.
pub(crate) fn mark(view: &View<'_, Group>, step: &Step<'_, Group>, marks: &mut Marks) {
    let Some(machine) = running(view, step.node) else { return };
    let is_replay = !matches!(step.kind, StepKind::Persisted(_));
    let has_change = step.effects.iter().any(|effect| matches!(effect, Effect::Emit(Event::Members { .. })));
    let is_gone = |id: NodeId| !machine.members().contains(id) && running(view, id).is_none();
    if is_replay || !has_change || !FOUNDERS.into_iter().filter(|id| *id != step.node).all(is_gone) {
        return;
    }

    if step.node == LAST {
        marks.hit(JOINED);
    } else if machine.birth_of(step.node) > 1 {
        marks.hit(RECOVERED);
    }
}

/// Each remaining node has the messages of every member that counts it as a member, even if it knows nothing of
/// that member.
pub(crate) fn at_rest(view: &View<'_, Group>) -> Result<(), String> {
    let mut machines: Vec<_> = view.core().iter().filter_map(|id| Some((id, running(view, id)?))).collect();
    machines.retain(|(id, _)| !split::is_split_off(view, *id));

    for (member, ahead) in &machines {
        for (id, behind) in &machines {
            let are_members = ahead.members().contains(*member) && ahead.members().contains(*id);
            if are_members && !behind.delivered().descends(ahead.delivered()) && !is_misled(*id, behind) {
                return Err(format!("{member} has {:?}, {id} {:?}", ahead.delivered(), behind.delivered()));
            }
        }
    }
    Ok(())
}

/// Whether an initial member has lost its disk, and a late digest of the other one agrees with it. If its first
/// digests to the contacts are lost too, it catches up only after the next broadcast.
fn is_misled(id: NodeId, machine: &Broadcast) -> bool {
    let has_received_digest =
        id == FOUNDERS[1] && machine.birth_of(id) > 1 && machine.birth_of(FOUNDERS[0]) > 0;
    has_received_digest && machine.members().iter().eq(FOUNDERS) && machine.stable() == machine.delivered()
}
