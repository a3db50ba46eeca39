//! The edges of the solver's graph. An edge says that one moment must precede another, and why.
//!
//! The algorithms of [`graph`] work on plain numbers. This file converts between those and moments.

use alloc::vec::Vec;

use super::moments::{MomentId, TxnIndex};
use crate::{
    index::{IndexVec, to_u32},
    txn::{
        cycle_search::CycleSearch,
        graph::{self, ALL_KINDS, Components, Graph},
        intern::KeyId,
    },
};

/// The moment `from` must precede the moment `to`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) from: MomentId,
    pub(super) to: MomentId,
    pub(super) cause: Cause,
}

/// Why the transaction of an edge's `from` precedes that of its `to`. Each cause has a public
/// [`Reason`](super::Reason).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// Both moments belong to one transaction.
    StartBeforeCommit,
    /// `from` precedes `to` in their session.
    Session,
    /// `from` had completed when `to` was invoked.
    RealTime,
    /// `to` reads the key from `from` (a write-read dependency).
    ReadsFrom { key: KeyId },
    /// `from` reads the initial value of the key, and `to` writes the key.
    InitialRead { key: KeyId },
    /// Both write the key. `reader` comes after `from`, and reads the key from `to` (a write-write
    /// dependency).
    VersionOrder { key: KeyId, reader: TxnIndex },
    /// `from` reads the key from `writer`, and `to` writes a later version (a read-write dependency).
    AntiDependency { key: KeyId, writer: TxnIndex },
    /// Both write the key, so they may not overlap, and `from` has started when `to` commits.
    WriteConflict { key: KeyId },
    /// The search assumes this order.
    Assumed,
}

/// Collects the edges of a [`MomentGraph`].
#[derive(Debug, Default)]
pub(super) struct EdgeList {
    /// The `cause` of each edge is an index into `causes`.
    edges: Vec<graph::Edge>,
    causes: Vec<Cause>,
}

impl EdgeList {
    pub(super) fn push(&mut self, edge: Edge) {
        let cause = to_u32(self.causes.len());
        self.causes.push(edge.cause);
        self.edges.push(graph::Edge { from: edge.from.0, to: edge.to.0, cause, kind: ALL_KINDS });
    }

    pub(super) fn into_graph(self, moment_count: usize) -> MomentGraph {
        MomentGraph { graph: Graph::new(moment_count, &self.edges), causes: self.causes }
    }

    /// A graph of the edges so far.
    pub(super) fn to_adjacency(&self, moment_count: usize) -> Adjacency {
        Adjacency(Graph::new(moment_count, &self.edges))
    }
}

/// A graph of moments whose edges have no causes.
#[derive(Debug)]
pub(super) struct Adjacency(Graph);

impl Adjacency {
    pub(super) fn successors(&self, moment: MomentId) -> impl Iterator<Item = MomentId> {
        successors(&self.0, moment)
    }

    pub(super) fn in_degrees(&self) -> IndexVec<MomentId, u32> {
        self.0.in_degrees().into()
    }
}

/// A graph of moments whose edges have causes.
#[derive(Debug)]
pub(super) struct MomentGraph {
    graph: Graph,
    causes: Vec<Cause>,
}

impl MomentGraph {
    pub(super) fn successors(&self, moment: MomentId) -> impl Iterator<Item = MomentId> {
        successors(&self.graph, moment)
    }

    pub(super) fn edges_from(&self, moment: MomentId) -> impl Iterator<Item = Edge> {
        self.graph.edges_from(moment.0).iter().map(|edge| self.with_cause(*edge))
    }

    pub(super) fn in_degrees(&self) -> IndexVec<MomentId, u32> {
        self.graph.in_degrees().into()
    }

    pub(super) fn to_edge_list(&self) -> EdgeList {
        EdgeList { edges: self.graph.edges.clone(), causes: self.causes.clone() }
    }

    /// Sorts the moments topologically, or returns a cycle. To find a short cycle, it visits at most
    /// `edges_max` edges.
    pub(super) fn sort(&self, edges_max: u64) -> Result<Vec<MomentId>, Vec<Edge>> {
        let components = Components::new(&self.graph, ALL_KINDS);
        let Some(nodes) = components.cyclic().next() else {
            return Ok(components.topological_order().map(MomentId).collect());
        };

        let cycle = CycleSearch::new(&self.graph, edges_max).short_cycle(nodes, &components);
        Err(cycle.into_iter().map(|edge| self.with_cause(self.graph.edges[edge])).collect())
    }

    /// The strongly connected component of each moment, if the graph also had these edges.
    pub(super) fn components_with(&self, extra_edges: &[(MomentId, MomentId)]) -> IndexVec<MomentId, u32> {
        let mut edges = self.graph.edges.clone();
        edges.extend(extra_edges.iter().map(|(from, to)| graph::Edge {
            from: from.0,
            to: to.0,
            cause: 0,
            kind: ALL_KINDS,
        }));

        let graph = Graph::new(self.graph.node_count(), &edges);
        Components::new(&graph, ALL_KINDS).component_of.into()
    }

    fn with_cause(&self, edge: graph::Edge) -> Edge {
        Edge { from: MomentId(edge.from), to: MomentId(edge.to), cause: self.causes[edge.cause as usize] }
    }
}

fn successors(graph: &Graph, moment: MomentId) -> impl Iterator<Item = MomentId> {
    graph.edges_from(moment.0).iter().map(|edge| MomentId(edge.to))
}
