//! Checks what the nodes of a simulated cluster write into their logs.

use quorate_machine::{Durable, Effect};
use quorate_raft::{ClusterId, Image, Index, RaftNode, Record};
use quorate_replica::{Encoding, checks::encoding_of_snapshot};
use quorate_sim::{Invariant, Node, Subject, View, invariant};

use crate::lab::{EntryKind, kind_of};

/// Whether a checkpoint of this node has an entry or a state by position.
pub(crate) fn checkpoint_has_positions(node: &impl Durable<Record = Record>) -> bool {
    let mut image = Image::default();
    node.checkpoint(&mut |record| RaftNode::absorb(&mut image, record).unwrap());

    let in_snapshot = image.snapshot.is_some_and(|snapshot| {
        let is_marker = snapshot.parts().concat().ends_with(b"in a database\n");
        !is_marker && encoding_of_snapshot(snapshot.parts()) == Encoding::Positions
    });
    in_snapshot || image.entries.iter().any(|entry| kind_of(entry) == Some(EntryKind::Positions))
}

/// If all members of an upgraded cluster are healthy, none keeps a value by position. A removed node may still be in the
/// membership of its own log.
pub(crate) fn have_migrated<S>(view: &View<'_, S>, raft: fn(&S::Machine) -> &RaftNode) -> Result<(), String>
where
    S: Subject<Machine: Durable<Record = Record>>,
{
    for id in view.core().iter() {
        let Some(machine) = view.node(id).and_then(Node::machine) else { continue };
        if raft(machine).knows_own_removal() {
            continue;
        }

        let members = raft(machine).members().addresses();
        let has_leader = raft(machine).status().leader.is_some();
        let are_healthy = members.contains_key(&id) && members.keys().all(|id| view.core().contains(*id));
        if raft(machine).is_upgraded() && has_leader && are_healthy && checkpoint_has_positions(machine) {
            return Err(format!("{id} has not migrated"));
        }
    }
    Ok(())
}

/// A cluster with the id zero has commands by position, and migrated ones once it is upgraded. Any other has neither.
pub(crate) fn one_per_cluster<S>(raft: fn(&S::Machine) -> &RaftNode) -> Box<dyn Invariant<S>>
where
    S: Subject<Machine: quorate_machine::Machine<Record = Record>> + 'static,
{
    let mut is_upgraded = false;
    invariant("a cluster keeps its encoding", move |view: &View<'_, S>, step| {
        let Some(raft) = view.node(step.node).and_then(Node::machine).map(raft) else { return Ok(()) };
        let is_old = raft.identity().cluster == ClusterId::ZERO;
        is_upgraded |= raft.is_upgraded();
        let is_allowed = |kind| match kind {
            EntryKind::Positions => is_old,
            EntryKind::Migrated => is_old && is_upgraded,
            EntryKind::Names | EntryKind::NamesAndInitialState => !is_old,
        };

        for effect in step.effects {
            let Effect::Persist { record: Record::Append { entries, .. }, .. } = effect else { continue };
            let mut kinds = entries.iter().filter_map(kind_of);
            if !kinds.all(is_allowed) {
                return Err(format!("{} has recorded a command in the other encoding", step.node));
            }
        }
        Ok(())
    })
}

/// The first command with names carries the initial state, unless a snapshot has replaced that.
pub(crate) fn initial_state_comes_first<S: Subject + 'static>(
    raft: fn(&S::Machine) -> &RaftNode,
) -> Box<dyn Invariant<S>> {
    let mut has_snapshots = false;
    invariant("the first command carries the initial state", move |view: &View<'_, S>, step| {
        let Some(raft) = view.node(step.node).and_then(Node::machine).map(raft) else { return Ok(()) };
        has_snapshots |= raft.status().snapshot.index > Index::ZERO;

        let mut committed = raft.entries().take_while(|(index, _)| *index <= raft.status().committed);
        if !has_snapshots && committed.find_map(|(_, entry)| kind_of(entry)) == Some(EntryKind::Names) {
            return Err(format!("{} has committed a first command without it", step.node));
        }
        Ok(())
    })
}
