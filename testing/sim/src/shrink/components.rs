//! The parts of plans and faults. For a new field or a new fault, add a line or two here.

use core::{iter, ops::Range, time::Duration};

use quorate_machine::{Chance, NodeId, Time};

use crate::{
    fault::{Fault, NodeSet, Trigger, Who},
    plan::{Burst, Plan},
};

/// A part of a fault that shrinking can change: its target, a set of nodes, or a duration.
pub(super) enum Part<'a> {
    Who(&'a mut Who),
    Nodes(&'a mut NodeSet),
    Span(&'a mut Duration),
}

pub(super) fn parts(fault: &mut Fault) -> Vec<Part<'_>> {
    match fault {
        Fault::Crash { who, down: span, loss: _ }
        | Fault::Wipe { who, down: span }
        | Fault::Pause { who, span }
        | Fault::Full { who, span }
        | Fault::Isolate { who, span }
        | Fault::Jump { who, by: span, back: _ } => vec![Part::Who(who), Part::Span(span)],
        Fault::Slow { who, by, span } => vec![Part::Who(who), Part::Span(by), Part::Span(span)],
        Fault::Rot { who } | Fault::Misdirect { who } => vec![Part::Who(who)],
        Fault::Cut { from, to, both: _, span } | Fault::Clog { from, to, both: _, span } => {
            vec![Part::Nodes(from), Part::Nodes(to), Part::Span(span)]
        }
    }
}

/// A number that can be smaller.
pub(super) enum Quantity<'a> {
    Span(&'a mut Duration),
    /// The delay of a message or a sync. Without any delay, causes and effects fall on one instant, where
    /// even correct machines may loop.
    Delay(&'a mut Duration),
    Instant(&'a mut Time),
    /// The number of a record, message, event or leader; at least 1.
    Nth(&'a mut u64),
}

/// All durations, instants and counts of the plan. If the run is stuck, the liveness phase is left out,
/// because a shorter one would make any run stuck.
pub(super) fn quantities(plan: &mut Plan, is_stuck: bool) -> Vec<Quantity<'_>> {
    let Plan {
        seed: _,
        nodes: _,
        network,
        links,
        disk,
        clocks,
        batching,
        safety,
        liveness,
        faults,
        commands,
        expect: _,
    } = plan;
    let mut all = Vec::new();

    for (trigger, fault) in faults {
        all.push(match trigger {
            Trigger::At(at) => Quantity::Instant(at),
            Trigger::AfterPersist { nth, .. }
            | Trigger::AfterSend { nth, .. }
            | Trigger::AfterEvent { nth, .. }
            | Trigger::AfterLeader { nth } => Quantity::Nth(nth),
        });
        all.extend(parts(fault).into_iter().filter_map(|part| match part {
            Part::Span(span) => Some(Quantity::Span(span)),
            Part::Who(_) | Part::Nodes(_) => None,
        }));
    }

    all.extend(commands.iter_mut().map(|command| Quantity::Instant(&mut command.at)));
    let mut delays = vec![&mut disk.sync];
    for network in iter::once(network).chain(links.iter_mut().map(|link| &mut link.network)) {
        delays.push(&mut network.latency);
        all.extend([&mut network.spike_span, &mut network.replay_span].map(Quantity::Span));
    }

    all.extend(delays.into_iter().flat_map(|Range { start, end }| [start, end]).map(Quantity::Delay));
    let ranges = [&mut disk.tell, &mut disk.checkpoint, batching];
    all.extend(ranges.into_iter().flat_map(|Range { start, end }| [start, end]).map(Quantity::Span));

    let spans = [&mut clocks.offset, &mut clocks.lateness];
    all.extend(spans.into_iter().map(Quantity::Span));
    all.push(Quantity::Span(safety));
    if !is_stuck {
        all.push(Quantity::Span(liveness));
    }
    all
}

/// Whether every range in the plan starts before it ends.
pub(super) fn has_valid_ranges(plan: &Plan) -> bool {
    let Plan { network, links, disk, batching, .. } = plan;
    let ranges = [&network.latency, &disk.sync, &disk.tell, &disk.checkpoint, batching];
    let links = links.iter().map(|link| &link.network.latency);
    ranges.into_iter().chain(links).all(|range| range.start <= range.end)
}

/// Each function switches one thing off, or makes it equal for all links.
pub(super) const SIMPLIFICATIONS: &[fn(&mut Plan)] = &[
    |plan| plan.network.loss = Chance::NEVER,
    |plan| plan.network.duplication = Chance::NEVER,
    |plan| {
        plan.network.replay = Chance::NEVER;
        plan.network.replay_span = Duration::ZERO;
    },
    |plan| {
        plan.network.spike = Chance::NEVER;
        plan.network.spike_span = Duration::ZERO;
    },
    |plan| plan.network.latency = constant(&plan.network.latency),
    |plan| plan.network.fifo = false,
    |plan| plan.network.burst = Burst::default(),
    |plan| plan.network.capacity = 0,
    |plan| plan.network.corruption = Chance::NEVER,
    |plan| plan.disk.sync = constant(&plan.disk.sync),
    |plan| plan.disk.tell = Duration::ZERO..Duration::ZERO,
    |plan| plan.disk.repeat = Chance::NEVER,
    |plan| {
        plan.disk.checkpoint_every = 0;
        plan.disk.checkpoint = Duration::ZERO..Duration::ZERO;
    },
    |plan| plan.clocks.offset = Duration::ZERO,
    |plan| plan.clocks.drift_ppm = 0,
    |plan| plan.clocks.lateness = Duration::ZERO,
    |plan| plan.batching = Duration::ZERO..Duration::ZERO,
];

/// Removes the jitter from a range of delays.
fn constant(delay: &Range<Duration>) -> Range<Duration> {
    let delay = delay.start.max(DELAY_MIN);
    delay..delay
}

/// Delays are not reduced below this.
pub(super) const DELAY_MIN: Duration = Duration::from_millis(1);

/// The nodes that the fault names.
pub(super) fn named_nodes(mut fault: Fault) -> NodeSet {
    let mut named_nodes = NodeSet::EMPTY;
    for part in parts(&mut fault) {
        match part {
            Part::Who(Who::Node(node)) => named_nodes = named_nodes.with(*node),
            Part::Nodes(nodes) => named_nodes = named_nodes.iter().chain(nodes.iter()).collect(),
            Part::Who(Who::It) | Part::Span(_) => {}
        }
    }
    named_nodes
}

/// The plan without the node. The ids of later nodes decrease by one, and everything that concerned only this
/// node is removed.
pub(super) fn without_node(plan: &Plan, removed: NodeId) -> Plan {
    let mut smaller = plan.clone();
    smaller.nodes = plan.nodes.saturating_sub(1);
    smaller.faults.retain_mut(|(trigger, fault)| {
        renumber_trigger(trigger, removed)
            && parts(fault).into_iter().all(|part| renumber_part(part, removed))
    });
    smaller.links.retain_mut(|link| renumber(&mut link.from, removed) && renumber(&mut link.to, removed));
    smaller.commands.retain_mut(|command| renumber(&mut command.node, removed));
    smaller
}

/// Renumbers the trigger's node. Returns false if that is the removed node.
fn renumber_trigger(trigger: &mut Trigger, removed: NodeId) -> bool {
    match trigger {
        Trigger::AfterPersist { node, .. }
        | Trigger::AfterSend { node, .. }
        | Trigger::AfterEvent { node, .. } => renumber(node, removed),
        Trigger::At(_) | Trigger::AfterLeader { .. } => true,
    }
}

/// Renumbers the nodes of a part. Returns false if it named only the removed node.
fn renumber_part(part: Part<'_>, removed: NodeId) -> bool {
    match part {
        Part::Who(Who::Node(node)) => renumber(node, removed),
        Part::Nodes(nodes) => {
            let moved = nodes.without(removed).iter().map(|mut node| {
                renumber(&mut node, removed);
                node
            });
            *nodes = moved.collect();
            !nodes.is_empty()
        }
        Part::Who(Who::It) | Part::Span(_) => true,
    }
}

/// Gives a node its number after the removal. Returns false if it is the removed node.
fn renumber(node: &mut NodeId, removed: NodeId) -> bool {
    let stays = *node != removed;
    if *node > removed {
        node.0 -= 1;
    }
    stays
}
