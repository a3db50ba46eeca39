//! Each step follows the specification, and each committed entry is durable on a quorum of the voters of its
//! *epoch*, the stretch of the log between two membership changes.

use std::collections::BTreeMap;

use litemap::LiteMap;
use quorate_machine::{Effect, NodeId};
use quorate_paxos::{
    log::{Entry, Index, Payload, Record, Role, Status},
    synod::Ballot,
};
use quorate_quorum::Voters;
use quorate_sim::{Invariant, Node, StepKind, View, invariant};

use super::{
    Cluster,
    cluster::{
        Protocol,
        committed::{self, CommitRule},
        holds,
    },
    durability::is_durable,
    spec::Refinement,
};

pub(super) fn all(cluster: Cluster) -> Vec<Box<dyn Invariant<Cluster>>> {
    let refinement = Refinement::new(|log| log, move |plan| cluster.first_voters(plan));
    let committed = committed::invariant(EpochsCommit { cluster, voters: BTreeMap::new() });
    vec![Box::new(refinement), committed, no_overfilling(cluster), messages_are_on_disk()]
}

/// A leader keeps its log after the snapshot within the limit, even with proposals that have waited for its
/// election.
fn no_overfilling(cluster: Cluster) -> Box<dyn Invariant<Cluster>> {
    invariant("waiting proposals fit", move |view: &View<'_, Cluster>, step| {
        let appends = step.effects.iter().any(|effect| {
            matches!(effect, Effect::Persist { record: Record::Append { entries, .. }, .. }
                if entries.iter().any(|entry| entry.payload.data().is_some()))
        });
        let Some(log) = view.node(step.node).and_then(Node::machine) else { return Ok(()) };
        if !appends || step.kind != StepKind::Wake || log.role() != Role::Leader {
            return Ok(());
        }

        let snapshot = log.status().snapshot.index;
        let config = cluster.configure(step.node, view.plan(), Index::ZERO);
        let proposals =
            log.entries().filter(|(index, entry)| *index > snapshot && entry.payload.data().is_some());
        let bytes: usize = proposals.map(|(_, entry)| entry.bytes_bound()).sum();
        if bytes <= config.log_bytes_max {
            return Ok(());
        }

        Err(format!("{} extends its log to {bytes} bytes, more than {}", step.node, config.log_bytes_max))
    })
}

fn messages_are_on_disk() -> Box<dyn Invariant<Cluster>> {
    // The application's own disk may contribute to the epoch in which a node starts.
    let mut first_epochs = LiteMap::<NodeId, Index>::new();
    invariant("messages are on disk", move |view: &View<'_, Cluster>, step| {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        let Some(log) = node.machine() else { return Ok(()) };
        if step.kind == StepKind::Started {
            first_epochs.insert(step.node, log.status().epoch);
        }

        let image = node.image();
        let first_epoch = first_epochs.get(&step.node).copied().unwrap_or_default();
        for effect in step.effects {
            let Effect::Send { message, .. } = effect else { continue };
            if !is_durable(message, log, image, first_epoch) {
                return Err(format!("{} says {message:?}; on disk there is {image:?}", step.node));
            }
        }
        Ok(())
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

/// Each delivered entry is on the disks of a quorum of the voters of its epoch.
struct EpochsCommit {
    cluster: Cluster,
    /// The voters for the entries after an index.
    voters: BTreeMap<Index, Voters>,
}

impl CommitRule for EpochsCommit {
    fn first_delivery(
        &mut self,
        view: &View<'_, Cluster>,
        node: NodeId,
        index: Index,
        entry: &Entry,
    ) -> Result<Ballot, String> {
        let latest_change = self.voters.range(..index).next_back().map(|(_, voters)| voters.clone());
        let voters = latest_change.unwrap_or_else(|| self.cluster.first_voters(view.plan()));
        if let Payload::Voters(voters) = &entry.payload {
            self.voters.insert(index, voters.voters().clone());
        }

        if !quorum_of_disks(view, &voters, |node| holds(node.image(), index, entry)) {
            return Err(format!(
                "{node} delivers {index:?} {entry:?}, which no quorum of {voters:?} has on disk"
            ));
        }

        // No ballot above the highest promise on any disk can have committed the entry.
        Ok(view.nodes().iter().map(|node| node.image().promised).max().unwrap_or_default())
    }

    /// The end of the leader's epoch.
    fn decides_upto(&self, status: &Status) -> Index {
        self.voters.range(status.epoch.next()..).next().map_or(Index::END, |(since, _)| *since)
    }
}
