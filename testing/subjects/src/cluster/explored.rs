//! What must hold in every interleaving of a small cluster, whatever the protocol.

use litemap::LiteMap;
use quorate_machine::{NodeId, Tag};
use quorate_sim::{
    Step, StepKind,
    explore::{Breach, View},
};

use super::super::{
    Cluster,
    api::{Entry, Event, Image, Index},
    cluster::{events, holds},
};

/// What has been delivered and acknowledged so far.
#[derive(Clone, Debug, Default, Hash)]
#[allow(unreachable_pub, reason = "Paxos uses it as its public `Ghost`")]
pub struct Seen {
    delivered: LiteMap<Index, Entry>,
    /// The last index that was acknowledged to a client.
    acknowledged: Index,
    /// For each open command, the value of `acknowledged` at its submission. A read must see at least that.
    floors: LiteMap<Tag, Index>,
}

pub(super) fn check(
    view: &View<'_, Cluster>,
    step: &Step<'_, Cluster>,
    seen: &mut Seen,
) -> Result<(), Breach> {
    if let StepKind::Submit(tag) = step.kind {
        seen.floors.insert(tag, seen.acknowledged);
    }

    for event in events(step) {
        if let Event::Committed { first, entries } = event {
            for (nth, entry) in entries.iter().enumerate() {
                state_machine_safety(view, step.node, first.plus(nth as u64), entry, seen)?;
            }
        }
        reads_are_current(view, step.node, event, seen)?;
    }

    Ok(())
}

/// Whether `holds` returns true for the disks of a majority of the nodes.
pub(super) fn quorum_of_disks(view: &View<'_, Cluster>, holds: impl Fn(&Image) -> bool) -> bool {
    view.nodes().filter(|node| holds(node.image())).count() > view.nodes().len() / 2
}

/// All nodes deliver the same entries, and each one is on the disks of a quorum (Raft §5.4.3, State Machine
/// Safety).
fn state_machine_safety(
    view: &View<'_, Cluster>,
    node: NodeId,
    index: Index,
    entry: &Entry,
    seen: &mut Seen,
) -> Result<(), Breach> {
    let violation = |why| Err(Breach::new("committed forever", why));
    let known = seen.delivered.entry(index).or_insert_with(|| entry.clone());
    if known != entry {
        return violation(format!("{index:?} is {known:?}, and {entry:?} at {node}"));
    }
    if quorum_of_disks(view, |image| holds(image, index, entry)) {
        return Ok(());
    }
    violation(format!("{node} delivers {index:?} {entry:?}, which no quorum has on disk"))
}

/// A read sees everything that was acknowledged before it was submitted.
fn reads_are_current(
    view: &View<'_, Cluster>,
    node: NodeId,
    event: &Event,
    seen: &mut Seen,
) -> Result<(), Breach> {
    let Some(tag) = event.tag() else { return Ok(()) };
    let floor = seen.floors.remove(&tag).unwrap_or_default();
    match event {
        Event::Proposed { at, .. } => seen.acknowledged = seen.acknowledged.max(at.index),
        Event::Readable { index, .. } => {
            let applied = view.node(node).map_or(Index::ZERO, |node| node.app().applied);
            if *index < floor || applied < floor {
                let why = format!("{tag:?} at {node} sees {index:?} ({applied:?}), not {floor:?}");
                return Err(Breach::new("reads are current", why));
            }
        }
        _ => {}
    }

    Ok(())
}
