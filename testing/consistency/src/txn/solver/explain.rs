//! Turns a cycle into a [`Proof`].
//!
//! An initial edge can be checked against the history. A derived edge has a *premise*, which is a path that
//! existed when the edge was derived. So each derived edge of the cycle gets a lemma with a shortest such
//! path, and so does each derived edge on those paths.

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    vec::Vec,
};

use super::{
    edges::{Cause, Edge},
    moments::{MomentId, TxnIndex},
    polygraph::Polygraph,
    proof::{Lemma, Moment, Point, Proof, ProofStep, Reason},
    reachability::{AddedEdgeId, Conflict, Reachability},
};
use crate::txn::intern::KeyId;

/// How many edges to visit in search of a short cycle of initial edges.
const EDGES_MAX: u64 = 1 << 24;

#[derive(Clone, Copy, Debug)]
struct PathEdge {
    edge: Edge,
    /// This is `None` for an initial edge.
    id: Option<AddedEdgeId>,
}

/// Proves that the initial edges have a cycle, if they do.
pub(super) fn prove_initial_cycle(polygraph: &Polygraph) -> Option<Proof<KeyId>> {
    let cycle = polygraph.graph.sort(EDGES_MAX).err()?;
    Some(Proof { lemmas: Vec::new(), cycle: proof_steps(polygraph, cycle) })
}

/// Proves that there is a cycle through the moment of a conflict.
pub(super) fn prove_conflict(
    polygraph: &Polygraph,
    closure: &Reachability,
    conflict: Conflict,
) -> Proof<KeyId> {
    let steps = |path: &[PathEdge]| proof_steps(polygraph, path.iter().map(|step| step.edge));
    let cycle = shortest_path(polygraph, closure, conflict.moment, conflict.moment, None);

    // A premise uses only earlier edges. So if the latest edge is proved first, none is proved twice.
    let mut unproved: BTreeSet<AddedEdgeId> = cycle.iter().filter_map(|step| step.id).collect();
    let mut lemmas = Vec::new();
    while let Some(id) = unproved.pop_last() {
        let edge = closure.added_edge(id);
        let Some((from, to)) = premise(polygraph, edge) else { continue };

        let path = shortest_path(polygraph, closure, from, to, Some(id));
        unproved.extend(path.iter().filter_map(|step| step.id));
        lemmas.push(Lemma { step: proof_step(polygraph, edge), since: steps(&path) });
    }
    lemmas.reverse();

    Proof { lemmas, cycle: steps(&cycle) }
}

/// The ends of the path from which an edge was derived. An initial or assumed edge has none.
fn premise(polygraph: &Polygraph, edge: Edge) -> Option<(MomentId, MomentId)> {
    let moments = polygraph.moments;
    match edge.cause {
        Cause::VersionOrder { reader, .. } => Some((edge.from, moments.start(reader))),
        Cause::AntiDependency { writer, .. } => Some((moments.commit(writer), edge.to)),
        Cause::WriteConflict { .. } => {
            Some((moments.start(moments.txn(edge.from)), moments.commit(moments.txn(edge.to))))
        }
        Cause::StartBeforeCommit
        | Cause::Session
        | Cause::RealTime
        | Cause::ReadsFrom { .. }
        | Cause::InitialRead { .. }
        | Cause::Assumed => None,
    }
}

/// Finds a shortest path by breadth-first search. With a `limit`, it uses only edges that were added before
/// that one.
fn shortest_path(
    polygraph: &Polygraph,
    closure: &Reachability,
    from: MomentId,
    to: MomentId,
    limit: Option<AddedEdgeId>,
) -> Vec<PathEdge> {
    let mut reached_by: BTreeMap<MomentId, PathEdge> = BTreeMap::new();
    let mut queue = VecDeque::from([from]);
    while let Some(moment) = queue.pop_front() {
        let initial = polygraph.graph.edges_from(moment).map(|edge| PathEdge { edge, id: None });
        let added = closure
            .added_from(moment)
            .filter(|id| limit.is_none_or(|limit| *id < limit))
            .map(|id| PathEdge { edge: closure.added_edge(id), id: Some(id) });

        for step in initial.chain(added) {
            let next = step.edge.to;
            let leads_to_target = next == to || closure.precedes(next, to);
            if !leads_to_target || reached_by.contains_key(&next) {
                continue;
            }

            reached_by.insert(next, step);
            if next == to {
                return trace_back(&reached_by, from, to);
            }
            queue.push_back(next);
        }
    }
    Vec::new()
}

fn trace_back(reached_by: &BTreeMap<MomentId, PathEdge>, from: MomentId, to: MomentId) -> Vec<PathEdge> {
    let mut path = Vec::new();
    let mut moment = to;
    while let Some(step) = reached_by.get(&moment) {
        path.push(*step);
        moment = step.edge.from;
        if moment == from {
            break;
        }
    }
    path.reverse();
    path
}

/// Converts an edge to its public form.
pub(super) fn proof_step(polygraph: &Polygraph, edge: Edge) -> ProofStep<KeyId> {
    let id = |txn: TxnIndex| polygraph.txns[txn].id;
    let reason = match edge.cause {
        Cause::StartBeforeCommit => Reason::Within,
        Cause::Session => Reason::Session,
        Cause::RealTime => Reason::RealTime,
        Cause::ReadsFrom { key } => Reason::Read(key),
        Cause::InitialRead { key } => Reason::Initial(key),
        Cause::VersionOrder { key, reader } => Reason::Version { key, reader: id(reader) },
        Cause::AntiDependency { key, writer } => Reason::Unseen { key, writer: id(writer) },
        Cause::WriteConflict { key } => Reason::Conflict(key),
        Cause::Assumed => Reason::Supposed,
    };
    ProofStep { from: public_moment(polygraph, edge.from), to: public_moment(polygraph, edge.to), reason }
}

fn public_moment(polygraph: &Polygraph, moment: MomentId) -> Moment {
    let moments = polygraph.moments;
    let point = if !moments.is_split {
        Point::Whole
    } else if moments.is_start(moment) {
        Point::Start
    } else {
        Point::Commit
    };
    Moment { txn: polygraph.txns[moments.txn(moment)].id, point }
}

/// Converts a path to its public form. The session order and real time are transitive, so successive edges
/// of either become one step, even if the edge from a start to its commit lies between them.
pub(super) fn proof_steps(
    polygraph: &Polygraph,
    path: impl IntoIterator<Item = Edge>,
) -> Vec<ProofStep<KeyId>> {
    let mut steps: Vec<ProofStep<KeyId>> = Vec::new();
    for edge in path {
        let step = proof_step(polygraph, edge);
        let is_transitive = matches!(step.reason, Reason::Session | Reason::RealTime);
        let previous = steps.iter().rposition(|earlier| earlier.reason != Reason::Within);
        match previous {
            Some(previous) if is_transitive && steps[previous].reason == step.reason => {
                steps[previous].to = step.to;
                steps.truncate(previous + 1);
            }
            _ => steps.push(step),
        }
    }
    steps
}
