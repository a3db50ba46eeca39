//! Checks what the nodes of a simulated cluster write into their logs.

use quorate_machine::Effect;
use quorate_raft::{ClusterId, Index, RaftNode, Record};
use quorate_sim::{Invariant, Node, Subject, View, invariant};

use crate::lab::{EntryKind, kind_of};

/// A cluster with the id zero has only commands by position, whichever node has proposed them, and any other has none.
pub(crate) fn one_per_cluster<S>(raft: fn(&S::Machine) -> &RaftNode) -> Box<dyn Invariant<S>>
where
    S: Subject<Machine: quorate_machine::Machine<Record = Record>> + 'static,
{
    invariant("a cluster keeps its encoding", move |view: &View<'_, S>, step| {
        let Some(raft) = view.node(step.node).and_then(Node::machine).map(raft) else { return Ok(()) };
        let is_old = raft.identity().cluster == ClusterId::ZERO;

        for effect in step.effects {
            let Effect::Persist { record: Record::Append { entries, .. }, .. } = effect else { continue };
            let mut kinds = entries.iter().filter_map(kind_of);
            if kinds.any(|kind| (kind == EntryKind::Positions) != is_old) {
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
