//! Finds cycles of dependencies, and classifies them by Adya's names: *Weak Consistency* (MIT, 1999), §3.2
//! and §4.1 to §4.3.
//!
//! Each kind of cycle is a small automaton over the kinds of edges, for which [`CycleSearch`] finds a short
//! example in each strongly connected component.

use alloc::{vec, vec::Vec};

use super::{
    anomaly::Anomaly,
    cycle_search::{Automaton, CycleSearch},
    graph::{ALL_KINDS, Components, CyclicSubgraph, Edge, Graph},
    history::{History, TxnId},
    order::{process_edges, realtime_edges},
    report::{Dependency, Evidence, Finding, Options, Step},
};
use crate::index::IndexVec;

// The kinds of edges. The cause of a data dependency (ww, wr or rw) is the `WriteId` that explains it.
pub(super) const WW: u8 = 1;
pub(super) const WR: u8 = 2;
pub(super) const RW: u8 = 4;
const PROCESS: u8 = 8;
const REALTIME: u8 = 16;
/// An edge from an [auxiliary node](super::fan). It continues the dependency of the edge before it.
pub(super) const AUXILIARY: u8 = 32;

/// The dependencies between transactions. The nodes from `txn_count` on are auxiliary.
pub(super) struct DependencyGraph {
    pub(super) edges: Vec<Edge>,
    pub(super) txn_count: usize,
    pub(super) node_count: usize,
}

impl DependencyGraph {
    /// Adds the session order and the real-time order of the committed transactions.
    pub(super) fn add_order_edges(&mut self, history: &History<()>, is_committed: &IndexVec<TxnId, bool>) {
        process_edges(history, is_committed, PROCESS, &mut self.edges);
        realtime_edges(history, is_committed, REALTIME, &mut self.edges);
    }
}

/// The data dependencies of a cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Class {
    /// All are ww.
    G0,
    /// At least one is wr, and none is rw.
    G1c,
    /// Exactly one is rw.
    Single,
    /// Several are rw, and no two of these are adjacent.
    Nonadjacent,
    /// Two adjacent ones are rw.
    Item,
}

/// A kind of cycle.
#[derive(Clone, Copy, Debug)]
struct CycleKind {
    anomaly: Anomaly,
    class: Class,
    /// The cycle needs an edge of this kind, which is `PROCESS`, `REALTIME` or [`NO_ORDER_EDGE`].
    order_edge: u8,
}

/// The cycle has neither process nor real-time edges.
const NO_ORDER_EDGE: u8 = 0;

/// Each class has a plain, a process and a real-time variant.
const VARIANTS_PER_CLASS: usize = 3;

/// The variants of each class, with the most severe anomaly first.
const KINDS: [CycleKind; 15] = {
    use Anomaly as A;
    const fn kind(anomaly: Anomaly, class: Class, order_edge: u8) -> CycleKind {
        CycleKind { anomaly, class, order_edge }
    }
    [
        kind(A::G0, Class::G0, NO_ORDER_EDGE),
        kind(A::G0Process, Class::G0, PROCESS),
        kind(A::G0Realtime, Class::G0, REALTIME),
        kind(A::G1c, Class::G1c, NO_ORDER_EDGE),
        kind(A::G1cProcess, Class::G1c, PROCESS),
        kind(A::G1cRealtime, Class::G1c, REALTIME),
        kind(A::GSingle, Class::Single, NO_ORDER_EDGE),
        kind(A::GSingleProcess, Class::Single, PROCESS),
        kind(A::GSingleRealtime, Class::Single, REALTIME),
        kind(A::GNonadjacent, Class::Nonadjacent, NO_ORDER_EDGE),
        kind(A::GNonadjacentProcess, Class::Nonadjacent, PROCESS),
        kind(A::GNonadjacentRealtime, Class::Nonadjacent, REALTIME),
        kind(A::G2Item, Class::Item, NO_ORDER_EDGE),
        kind(A::G2ItemProcess, Class::Item, PROCESS),
        kind(A::G2ItemRealtime, Class::Item, REALTIME),
    ]
};

impl CycleKind {
    /// The kind of edge that every such cycle has. The search begins with it.
    const fn first_edge(self) -> u8 {
        match self.class {
            Class::G0 => WW,
            Class::G1c => WR,
            Class::Single | Class::Nonadjacent | Class::Item => RW,
        }
    }

    /// The kinds of edges that such a cycle may have.
    const fn allowed_edges(self) -> u8 {
        let data = match self.class {
            Class::G0 => WW,
            Class::G1c => WW | WR,
            Class::Single | Class::Nonadjacent | Class::Item => WW | WR | RW,
        };
        let order = match self.order_edge {
            REALTIME => PROCESS | REALTIME,
            order_edge => order_edge,
        };
        data | order | AUXILIARY
    }
}

// The bits of the automaton's state.
/// The last edge was rw.
const AFTER_RW: u8 = 1;
/// The walk has its `order_edge`, or needs none.
const HAS_ORDER_EDGE: u8 = 2;
/// The walk has the data dependencies that its class requires.
const HAS_DATA_EDGES: u8 = 4;

impl Automaton for CycleKind {
    fn start(&self, kind: u8) -> Option<u8> {
        if kind != self.first_edge() {
            return None;
        }

        let mut state = match self.class {
            Class::G0 | Class::G1c | Class::Single => HAS_DATA_EDGES,
            Class::Nonadjacent | Class::Item => 0,
        };
        if kind == RW {
            state |= AFTER_RW;
        }
        if self.order_edge == NO_ORDER_EDGE {
            state |= HAS_ORDER_EDGE;
        }
        Some(state)
    }

    fn next(&self, state: u8, kind: u8) -> Option<u8> {
        if kind & self.allowed_edges() == 0 {
            return None;
        }
        if kind == AUXILIARY {
            return Some(state);
        }
        if kind == self.order_edge {
            return Some((state & !AFTER_RW) | HAS_ORDER_EDGE);
        }
        if kind != RW {
            return Some(state & !AFTER_RW);
        }

        let is_adjacent = state & AFTER_RW != 0;
        match (self.class, is_adjacent) {
            (Class::G0 | Class::G1c | Class::Single, _) | (Class::Nonadjacent, true) => None,
            (Class::Nonadjacent, false) | (Class::Item, true) => Some(state | AFTER_RW | HAS_DATA_EDGES),
            (Class::Item, false) => Some(state | AFTER_RW),
        }
    }

    fn accepts(&self, state: u8) -> bool {
        if state & HAS_ORDER_EDGE == 0 {
            return false;
        }

        let has_data_edges = state & HAS_DATA_EDGES != 0;
        // Where it matters, the first edge is rw, so another rw edge at the end is adjacent to it.
        let ends_with_rw = state & AFTER_RW != 0;
        match self.class {
            Class::G0 | Class::G1c | Class::Single => has_data_edges,
            Class::Nonadjacent => has_data_edges && !ends_with_rw,
            Class::Item => has_data_edges || ends_with_rw,
        }
    }
}

/// The cycles that were found.
#[derive(Debug)]
pub(super) struct Cycles {
    /// The edges of each cycle, without auxiliary nodes.
    found: Vec<(Anomaly, Vec<Edge>)>,
    /// Whether the search stopped early.
    pub(super) is_truncated: bool,
}

/// Finds a cycle of each kind in each strongly connected component. It skips a variant if the component has a
/// cycle of the same class that needs fewer kinds of edges.
pub(super) fn find(dependencies: &DependencyGraph, options: Options) -> Cycles {
    let txn_count = dependencies.txn_count;
    let graph = Graph::new(dependencies.node_count, &dependencies.edges);
    let subgraph = CyclicSubgraph::new(&graph, &Components::new(&graph, ALL_KINDS));
    let mut search = CycleSearch::new(&subgraph.graph, options.edges_max);

    let mut cycles = Cycles { found: Vec::new(), is_truncated: false };
    // For each component, the kinds that were found there, with one bit per entry of `KINDS`.
    let mut found_kinds: Vec<u16> = vec![0; subgraph.graph.node_count()];
    for (index, kind) in KINDS.into_iter().enumerate() {
        // A mask with the bits of this variant and of the earlier ones, within the three bits of a class.
        let variants_so_far = (2 << (index % VARIANTS_PER_CLASS)) - 1;
        let components = Components::new(&subgraph.graph, kind.allowed_edges());
        for nodes in components.cyclic() {
            let found = &mut found_kinds[subgraph.component_of[nodes[0] as usize] as usize];
            let has_found =
                |class: Class| (*found >> (class as usize * VARIANTS_PER_CLASS)) & variants_so_far != 0;
            if has_found(kind.class) {
                continue;
            }

            // Snapshot isolation also forbids closed walks that pass a transaction twice (Cerone and Gotsman,
            // JACM 2018, §4). But a walk that goes twice around a cycle with one rw edge adds no information.
            let may_repeat_txns = kind.class == Class::Nonadjacent && !has_found(Class::Single);
            let is_wanted = |walk: &[usize]| may_repeat_txns || is_simple(&subgraph, txn_count, walk);
            match search.shortest(nodes, &components, &kind, is_wanted) {
                Some(walk) => {
                    *found |= 1 << index;
                    cycles.found.push((kind.anomaly, without_auxiliary_nodes(&subgraph, txn_count, &walk)));
                }
                None => cycles.is_truncated |= search.edges_left == 0,
            }
        }
    }
    cycles
}

impl Cycles {
    /// Converts the cycles to their public form. `explain` describes a data dependency.
    pub(super) fn into_findings<K, V>(
        self,
        explain: impl Fn(Edge) -> Dependency<K, V>,
    ) -> impl Iterator<Item = Finding<K, V>> {
        self.found.into_iter().map(move |(anomaly, edges)| {
            let step = |edge: Edge| Step {
                from: TxnId(edge.from),
                to: TxnId(edge.to),
                why: match edge.kind {
                    PROCESS => Dependency::Process,
                    REALTIME => Dependency::Realtime,
                    _ => explain(edge),
                },
            };
            Finding { anomaly, evidence: Evidence::Cycle(edges.into_iter().map(step).collect()) }
        })
    }
}

/// The edges of a walk, with one edge in the place of each path through auxiliary nodes.
fn without_auxiliary_nodes(subgraph: &CyclicSubgraph, txn_count: usize, walk: &[usize]) -> Vec<Edge> {
    let mut edges = Vec::new();
    let mut entering_edge: Option<Edge> = None;
    for index in walk {
        let edge = subgraph.original_edge(*index);
        let first = entering_edge.take().unwrap_or(edge);
        if edge.to as usize >= txn_count {
            entering_edge = Some(first);
        } else {
            edges.push(Edge { to: edge.to, cause: edge.cause, ..first });
        }
    }
    edges
}

/// Whether a walk passes no transaction twice.
fn is_simple(subgraph: &CyclicSubgraph, txn_count: usize, walk: &[usize]) -> bool {
    let mut nodes: Vec<u32> = walk.iter().map(|index| subgraph.original_edge(*index).from).collect();
    nodes.retain(|node| (*node as usize) < txn_count);
    nodes.sort_unstable();
    nodes.windows(2).all(|pair| pair[0] != pair[1])
}
