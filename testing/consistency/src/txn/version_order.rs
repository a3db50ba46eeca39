//! Infers the order of a register's versions (Elle, §5.2).
//!
//! The known facts form a graph of versions. Its cycles are anomalies, and give no order. The rest is
//! transitively reduced, because dependencies connect only versions that directly follow each other.

use alloc::vec::Vec;

use super::{
    cycle_search::{AnyWalk, CycleSearch},
    graph::{ALL_KINDS, Components, CyclicSubgraph, Edge, Graph},
    history::{History, Status, TxnId},
    intern::KeyId,
    register::{Registers, VersionId},
    report::Options,
};
use crate::index::{Idx as _, IndexVec, indexes};

/// How many ancestors of a version to visit in search of redundant edges.
const ANCESTORS_MAX: usize = 1 << 10;

#[derive(Debug)]
pub(super) struct VersionOrder {
    /// Pairs of a version and one of its direct successors.
    pub(super) successors: Vec<(VersionId, VersionId)>,
    /// Cycles of versions that would have to come before one another. The order of these versions is unknown.
    pub(super) cycles: Vec<Vec<VersionId>>,
}

impl VersionOrder {
    pub(super) fn new<K, V, O>(
        registers: &Registers<'_, K, V>,
        history: &History<O>,
        options: Options,
    ) -> Self {
        let graph = Graph::new(registers.version_count(), &known_edges(registers, history, options));
        Self::from_graph(&graph, registers.versions.len(), options)
    }

    /// The nodes from `written_count` on are the initial versions.
    fn from_graph(graph: &Graph, written_count: usize, options: Options) -> Self {
        let components = Components::new(graph, ALL_KINDS);
        let acyclic = graph.edges.iter().filter(|edge| !components.is_on_cycle(edge));
        let reversed: Vec<Edge> =
            acyclic.map(|edge| Edge { from: edge.to, to: edge.from, ..*edge }).collect();
        let mut reduction =
            TransitiveReduction::new(Graph::new(graph.node_count(), &reversed), &components, written_count);

        let mut successors = Vec::with_capacity(written_count);
        for version in indexes(graph.node_count()) {
            let mut predecessors: Vec<VersionId> = predecessors(&reduction.reversed, version).collect();
            predecessors.sort_unstable();
            predecessors.dedup();
            if predecessors.len() > 1 {
                reduction.remove_indirect(version, &mut predecessors);
            }
            successors.extend(predecessors.into_iter().map(|predecessor| (predecessor, version)));
        }

        Self { successors, cycles: short_cycles(graph, &components, options) }
    }
}

/// A short cycle in each strongly connected component.
fn short_cycles(graph: &Graph, components: &Components, options: Options) -> Vec<Vec<VersionId>> {
    let subgraph = CyclicSubgraph::new(graph, components);
    let components = Components::new(&subgraph.graph, ALL_KINDS);
    let mut search = CycleSearch::new(&subgraph.graph, options.edges_max);

    let mut cycles = Vec::new();
    for nodes in components.cyclic() {
        if let Some(walk) = search.shortest(nodes, &components, &AnyWalk, |_| true) {
            cycles.push(walk.iter().map(|edge| VersionId(subgraph.original_edge(*edge).from)).collect());
        }
    }
    cycles
}

/// All known edges between versions. Many of them follow from others.
fn known_edges<K, V, O>(
    registers: &Registers<'_, K, V>,
    history: &History<O>,
    options: Options,
) -> Vec<Edge> {
    let mut edges = Vec::with_capacity(registers.versions.len() * 2);
    let mut add = |from: VersionId, to: VersionId| {
        if from != to {
            edges.push(Edge { from: from.0, to: to.0, cause: 0, kind: ALL_KINDS });
        }
    };

    // A version follows the initial one, and the one that its writer has read.
    for (id, version) in registers.versions.enumerate() {
        if !registers.is_committed[version.txn] {
            continue;
        }
        add(registers.initial_version(version.key), id);
        if let Some(base) = registers.base_of(version) {
            add(base, id);
        }
    }

    if options.linearizable_keys && history.has_real_time() {
        let mut accesses = collect_accesses(registers, history);
        accesses.sort_unstable_by_key(|access| (access.key, access.txn));
        for of_key in accesses.chunk_by(|one, other| one.key == other.key) {
            order_by_real_time(of_key, history, &mut add);
        }
    } else if options.linearizable_keys || options.sequential_keys {
        let mut accesses = collect_accesses(registers, history);
        accesses.sort_unstable_by_key(|access| (access.key, access.process, access.txn));
        for pair in accesses.windows(2) {
            if pair[0].key == pair[1].key && pair[0].process == pair[1].process {
                add(pair[0].last, pair[1].first);
            }
        }
    }
    edges
}

/// The first and the last version of a key that one transaction read or wrote.
#[derive(Clone, Copy)]
struct Access {
    key: KeyId,
    process: u64,
    txn: TxnId,
    first: VersionId,
    last: VersionId,
}

/// The accesses of all committed transactions. Versions whose writers have not committed are skipped.
fn collect_accesses<K, V, O>(registers: &Registers<'_, K, V>, history: &History<O>) -> Vec<Access> {
    let is_committed = |id: &VersionId| {
        registers.versions.get(*id).is_none_or(|version| registers.is_committed[version.txn])
    };
    let mut accesses = Vec::with_capacity(registers.reads.len());

    let mut is_followed_by_write = IndexVec::filled(false, registers.reads.len());
    for (id, version) in registers.versions.enumerate() {
        if !registers.is_committed[version.txn] {
            continue;
        }
        if let Some(read) = version.base_read {
            is_followed_by_write[read] = true;
        }

        let first = registers.base_of(version).filter(is_committed).unwrap_or(id);
        let process = history.txn(version.txn).process;
        accesses.push(Access { key: version.key, process, txn: version.txn, first, last: id });
    }

    for (id, read) in registers.reads.enumerate() {
        if !read.is_external() || is_followed_by_write[id] {
            continue;
        }
        if let Some(version) = registers.version_of(read).filter(is_committed) {
            let process = history.txn(read.txn).process;
            accesses.push(Access { key: read.key, process, txn: read.txn, first: version, last: version });
        }
    }
    accesses
}

/// If one transaction begins after another has ended, it uses the same version of the key or a later one. It
/// is enough to compare it with the frontier, as in [`realtime_edges`](super::order::realtime_edges).
fn order_by_real_time<O>(
    accesses: &[Access],
    history: &History<O>,
    add: &mut impl FnMut(VersionId, VersionId),
) {
    let mut events = Vec::with_capacity(accesses.len() * 2);
    for (index, access) in accesses.iter().enumerate() {
        let transaction = history.txn(access.txn);
        events.push((transaction.invoked, index));
        if transaction.status == Status::Committed {
            events.push((transaction.ended, index));
        }
    }
    events.sort_unstable();

    let mut frontier: Vec<&Access> = Vec::new();
    for (time, index) in events {
        let access = &accesses[index];
        let invoked = history.txn(access.txn).invoked;
        if time == invoked {
            for earlier in &frontier {
                add(earlier.last, access.first);
            }
        } else {
            frontier.retain(|earlier| history.txn(earlier.txn).ended >= invoked);
            frontier.push(access);
        }
    }
}

/// Removes edges that follow from others, with a bounded amount of work per version.
struct TransitiveReduction {
    /// The edges from each version to its predecessors.
    reversed: Graph,
    /// The versions from this number on are the initial ones.
    written_count: usize,
    /// For each version, the number of written versions on the longest path that leads to it.
    depths: IndexVec<VersionId, u32>,
    /// For each version, the last version of which it was found to be an indirect predecessor.
    ancestor_of: IndexVec<VersionId, Option<VersionId>>,
}

impl TransitiveReduction {
    fn new(reversed: Graph, components: &Components, written_count: usize) -> Self {
        let mut depths = IndexVec::filled(0, reversed.node_count());
        for version in components.topological_order().map(VersionId) {
            let written =
                predecessors(&reversed, version).filter(|predecessor| predecessor.index() < written_count);
            depths[version] = written.map(|predecessor| depths[predecessor] + 1).max().unwrap_or(0);
        }

        let ancestor_of = IndexVec::filled(None, reversed.node_count());
        Self { reversed, written_count, depths, ancestor_of }
    }

    /// Removes those `candidates`, which are predecessors of `version`, that also precede another candidate.
    fn remove_indirect(&mut self, version: VersionId, candidates: &mut Vec<VersionId>) {
        let is_written = |id: &VersionId| id.index() < self.written_count;
        let mut stack: Vec<VersionId> = candidates.iter().copied().filter(is_written).collect();
        // No path to a candidate leads through a version with a smaller depth than all candidates.
        let depth_min = stack.iter().map(|candidate| self.depths[*candidate]).min().unwrap_or(0);

        let mut budget = ANCESTORS_MAX;
        while let Some(descendant) = stack.pop() {
            for ancestor in predecessors(&self.reversed, descendant) {
                let is_visited = self.ancestor_of[ancestor] == Some(version);
                let is_too_shallow = || is_written(&ancestor) && self.depths[ancestor] < depth_min;
                if budget == 0 || is_visited || is_too_shallow() {
                    continue;
                }

                budget -= 1;
                self.ancestor_of[ancestor] = Some(version);
                if is_written(&ancestor) {
                    stack.push(ancestor);
                }
            }
        }
        candidates.retain(|candidate| self.ancestor_of[*candidate] != Some(version));
    }
}

fn predecessors(reversed: &Graph, version: VersionId) -> impl Iterator<Item = VersionId> {
    reversed.edges_from(version.0).iter().map(|edge| VersionId(edge.to))
}
