//! What must hold in every interleaving of a small cluster.

use litemap::LiteMap;
use quorate_machine::{Effect, NodeId, Tag};
use quorate_paxos::log::{Entry, Event, Image, Index, Role};
use quorate_sim::{
    Step, StepKind, Subject,
    explore::{Breach, Explored, View},
};

use super::{Cluster, cluster::holds};

/// What has been delivered and acknowledged so far.
#[derive(Clone, Debug, Default, Hash)]
pub struct Seen {
    delivered: LiteMap<Index, Entry>,
    /// The last acknowledged index, and its value when each open command was submitted.
    acknowledged: Index,
    floors: LiteMap<Tag, Index>,
}

impl Explored for Cluster {
    type Ghost = Seen;

    fn check(&self, view: &View<'_, Self>, step: &Step<'_, Self>, seen: &mut Seen) -> Result<(), Breach> {
        if let StepKind::Submit(tag) = step.kind {
            seen.floors.insert(tag, seen.acknowledged);
        }
        for effect in step.effects {
            let Effect::Emit(event) = effect else { continue };
            match event {
                Event::Role { role: Role::Leader, ballot, .. } => {
                    if !quorum_of_disks(view, |image| image.promised >= *ballot) {
                        let why = format!("{} leads {ballot} without the promises of a quorum", step.node);
                        return Err(Breach::new("leaders have promises", why));
                    }
                }
                Event::Committed { first, entries } => {
                    for (nth, entry) in entries.iter().enumerate() {
                        state_machine_safety(view, step.node, first.plus(nth as u64), entry, seen)?;
                    }
                }
                _ => self.reads_are_current(view, step.node, event, seen)?,
            }
        }
        Ok(())
    }
}

fn quorum_of_disks(view: &View<'_, Cluster>, holds: impl Fn(&Image) -> bool) -> bool {
    view.nodes().filter(|node| holds(node.image())).count() > view.nodes().len() / 2
}

/// All nodes deliver the same entries, and each delivered entry is on the disks of a quorum.
fn state_machine_safety(
    view: &View<'_, Cluster>,
    node: NodeId,
    index: Index,
    entry: &Entry,
    seen: &mut Seen,
) -> Result<(), Breach> {
    let broken = |why| Err(Breach::new("committed for ever", why));
    let known = seen.delivered.entry(index).or_insert_with(|| entry.clone());
    if known != entry {
        return broken(format!("{index:?} is {known:?}, and {entry:?} at {node}"));
    }
    if quorum_of_disks(view, |image| holds(image, index, entry)) {
        return Ok(());
    }
    broken(format!("{node} delivers {index:?} {entry:?}, which no quorum has on disk"))
}

impl Cluster {
    /// A read sees everything that was acknowledged before it was submitted.
    fn reads_are_current(
        self,
        view: &View<'_, Self>,
        node: NodeId,
        event: &Event,
        seen: &mut Seen,
    ) -> Result<(), Breach> {
        let Some(tag) = self.tag_of(event) else { return Ok(()) };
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
}
