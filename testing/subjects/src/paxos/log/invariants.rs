//! Each step follows the specification, and what is committed stays, for the voters of its epoch.

use std::collections::BTreeMap;

use quorate_machine::{Effect, NodeId};
use quorate_paxos::{
    log::{Entry, Event, Index, Payload, Record, Role},
    synod::Ballot,
};
use quorate_quorum::Voters;
use quorate_sim::{Invariant, Node, Step, StepKind, View, invariant};

use super::{
    Cluster,
    cluster::{Protocol, Settled, events, holds},
    spec::Refinement,
};

pub(super) fn all(cluster: Cluster) -> Vec<Box<dyn Invariant<Cluster>>> {
    let refinement = Refinement::new(|log| log, move |plan| cluster.first_voters(plan));
    vec![Box::new(refinement), Box::new(Committed::new(cluster)), no_overfilling(cluster)]
}

/// A leader keeps its log after the snapshot within the limit, even with proposals that have waited for its
/// election.
fn no_overfilling(cluster: Cluster) -> Box<dyn Invariant<Cluster>> {
    invariant("waiting proposals fit", move |view: &View<'_, Cluster>, step| {
        let appends = step.effects.iter().any(|effect| {
            matches!(effect, Effect::Persist { record: Record::Append { entries, .. }, .. }
                if entries.iter().any(|entry| entry.payload.data().is_some()))
        });
        let log = view.node(step.node).and_then(Node::machine);
        let leader = log.filter(|log| appends && step.kind == StepKind::Wake && log.role() == Role::Leader);
        let Some(log) = leader else { return Ok(()) };
        let (snapshot, config) =
            (log.status().snapshot.index, cluster.configure(step.node, view.plan(), Index::ZERO));
        let proposals =
            log.entries().filter(|(index, entry)| *index > snapshot && entry.payload.data().is_some());
        let bytes: usize = proposals.map(|(_, entry)| entry.bytes_bound()).sum();
        if bytes <= config.log_bytes_max {
            return Ok(());
        }
        Err(format!("{} extends its log to {bytes} bytes, more than {}", step.node, config.log_bytes_max))
    })
}

/// Whether `holds` returns true for the disks of a quorum.
pub(super) fn quorum_of_disks(
    view: &View<'_, Cluster>,
    voters: &Voters,
    holds: impl Fn(&Node<Cluster>) -> bool,
) -> bool {
    voters.has_quorum(|id| view.node(id).is_some_and(&holds))
}

/// All nodes deliver the same entries. Each delivered entry is on the disks of a quorum of its voters, and in
/// the log of every leader with a later ballot.
struct Committed {
    cluster: Cluster,
    /// Each entry, with a ballot that is not below the one that committed it.
    known: BTreeMap<Index, (Entry, Ballot)>,
    /// The voters for the entries after an index.
    voters: BTreeMap<Index, Voters>,
    settled: Settled,
}

impl Committed {
    fn new(cluster: Cluster) -> Self {
        Self { cluster, known: BTreeMap::new(), voters: BTreeMap::new(), settled: Settled::default() }
    }

    fn deliver(
        &mut self,
        view: &View<'_, Cluster>,
        node: NodeId,
        index: Index,
        entry: &Entry,
    ) -> Result<(), String> {
        if let Some((known, _)) = self.known.get(&index) {
            if known != entry {
                return Err(format!("{index:?} is {known:?}, and {entry:?} at {node}"));
            }
            return Ok(());
        }
        let highest = view.nodes().iter().map(|node| node.image().promised).max().unwrap_or_default();
        self.known.insert(index, (entry.clone(), highest));
        let decides = self.voters.range(..index).next_back().map(|(_, voters)| voters.clone());
        let voters = decides.unwrap_or_else(|| self.cluster.first_voters(view.plan()));
        if let Payload::Voters(voters) = &entry.payload {
            self.voters.insert(index, (**voters).clone());
        }
        if quorum_of_disks(view, &voters, |node| holds(node.image(), index, entry)) {
            return Ok(());
        }
        Err(format!("{node} delivers {index:?} {entry:?}, which no quorum of {voters:?} has on disk"))
    }

    /// A leader has all entries that were committed in lower ballots, up to the end of its epoch. Other
    /// voters decide the later ones.
    fn lead(&self, view: &View<'_, Cluster>, node: NodeId) -> Result<(), String> {
        let Some(log) = view.node(node).and_then(|node| node.machine()) else { return Ok(()) };
        let status = log.status();
        let end = self.voters.range(status.epoch.next()..).next().map_or(Index::END, |(since, _)| *since);
        let earlier =
            self.known.range(status.first.min(end)..=end).filter(|(_, (_, at))| *at < status.ballot);
        let mut held = log.entries().peekable();
        for (index, (entry, _)) in earlier {
            while held.next_if(|(at, _)| at < index).is_some() {}
            if held.peek() != Some(&(*index, entry)) {
                return Err(format!("{node} leads {} without {index:?} {entry:?}", status.ballot));
            }
        }
        Ok(())
    }
}

impl Invariant<Cluster> for Committed {
    fn name(&self) -> &'static str {
        "committed for ever"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        for event in events(step) {
            match event {
                Event::Committed { first, entries } => {
                    if entries.is_empty() {
                        return Err(format!("{} delivers nothing", step.node));
                    }
                    for (nth, entry) in entries.iter().enumerate() {
                        self.deliver(view, step.node, first.plus(nth as u64), entry)?;
                    }
                    let last = first.plus(entries.len() as u64).previous();
                    if view.node(step.node).is_some_and(|node| node.image().last() < last) {
                        return Err(format!("{} delivers {last:?} before it has it on disk", step.node));
                    }
                }
                Event::Role { role: Role::Leader, .. } => self.lead(view, step.node)?,
                _ => {}
            }
        }
        if let Some(upto) = self.settled.risen(view) {
            self.known = self.known.split_off(&upto);
        }
        Ok(())
    }
}
