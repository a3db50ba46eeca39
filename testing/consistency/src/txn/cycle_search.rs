//! Finds short closed walks whose edges match a pattern, such as "exactly one anti-dependency".
//!
//! A finite automaton describes the pattern. From each possible first edge, a breadth-first search runs in
//! the product of the graph and the automaton, whose vertices are pairs of a node and a state.

use alloc::{vec, vec::Vec};

use super::graph::{Components, Graph};
use crate::index::{IndexVec, index_type, to_u32};

/// An automaton with at most [`STATE_COUNT`] states. It reads the kinds of a walk's edges.
pub(super) trait Automaton {
    /// The state after the first edge, or `None` if a walk may not begin with it.
    fn start(&self, kind: u8) -> Option<u8>;
    /// The state after another edge, or `None` if that edge may not follow.
    fn next(&self, state: u8, kind: u8) -> Option<u8>;
    /// Whether a walk may end in this state.
    fn accepts(&self, state: u8) -> bool;
}

const STATE_COUNT: u32 = 8;

/// After the first walk is found, the search for a shorter one may visit each edge of the component this
/// often.
const IMPROVEMENT_PASSES: u64 = 16;
/// It may also visit this many more edges, so that a small component is searched thoroughly.
const IMPROVEMENT_EDGES_MIN: u64 = 4_096;

/// The automaton that accepts every walk.
pub(super) struct AnyWalk;

impl Automaton for AnyWalk {
    fn start(&self, _: u8) -> Option<u8> {
        Some(0)
    }

    fn next(&self, state: u8, _: u8) -> Option<u8> {
        Some(state)
    }

    fn accepts(&self, _: u8) -> bool {
        true
    }
}

/// A sequence of edges, as indexes into [`Graph::edges`].
pub(super) type Walk = Vec<usize>;

index_type! {
    /// A node of the graph with a state of the automaton.
    struct Vertex;
}

impl Vertex {
    const fn of(node: u32, state: u8) -> Self {
        Self(node * STATE_COUNT + state as u32)
    }

    const fn node(self) -> u32 {
        self.0 / STATE_COUNT
    }

    const fn state(self) -> u8 {
        (self.0 % STATE_COUNT) as u8
    }
}

/// The buffers and the budget that the searches in one graph share.
pub(super) struct CycleSearch<'a> {
    graph: &'a Graph,
    /// The number of the current breadth-first search.
    generation: u32,
    /// The last generation that has visited each vertex.
    visited_in: IndexVec<Vertex, u32>,
    /// The vertex from which each vertex was reached, and the index of that edge.
    parents: IndexVec<Vertex, (Vertex, u32)>,
    /// How many more edges the searches may visit.
    pub(super) edges_left: u64,
}

impl<'a> CycleSearch<'a> {
    pub(super) fn new(graph: &'a Graph, edges_max: u64) -> Self {
        let vertex_count = graph.node_count() * STATE_COUNT as usize;
        Self {
            graph,
            generation: 0,
            visited_in: IndexVec::filled(0, vertex_count),
            parents: IndexVec::filled((Vertex(0), 0), vertex_count),
            edges_left: edges_max,
        }
    }

    /// A cycle in the component with these `nodes`. It is short unless the budget runs out.
    pub(super) fn short_cycle(&mut self, nodes: &[u32], components: &Components) -> Walk {
        match self.shortest(nodes, components, &AnyWalk, |_| true) {
            Some(walk) => walk,
            None => any_cycle(self.graph, components, nodes[0]),
        }
    }

    /// The shortest closed walk that it finds in the component with these `nodes`, among those that both
    /// `automaton` and `is_wanted` accept.
    pub(super) fn shortest(
        &mut self,
        nodes: &[u32],
        components: &Components,
        automaton: &impl Automaton,
        is_wanted: impl Fn(&[usize]) -> bool,
    ) -> Option<Walk> {
        let edge_count: usize = nodes.iter().map(|node| self.graph.edge_range(*node).len()).sum();
        let mut improvement_budget = edge_count as u64 * IMPROVEMENT_PASSES + IMPROVEMENT_EDGES_MIN;

        let mut sorted_nodes = nodes.to_vec();
        sorted_nodes.sort_unstable();

        let mut best: Option<Walk> = None;
        for node in sorted_nodes {
            for first_edge in self.graph.edge_range(node) {
                let length_max = best.as_ref().map_or(usize::MAX, |best| best.len() - 1);
                // No closed walk has fewer than two edges.
                if length_max < 2 || improvement_budget == 0 || self.edges_left == 0 {
                    return best;
                }

                let edges_left_before = self.edges_left;
                let walk = self.shortest_from(first_edge, components, automaton, length_max);
                if best.is_some() {
                    improvement_budget =
                        improvement_budget.saturating_sub(edges_left_before - self.edges_left);
                }
                if walk.as_deref().is_some_and(&is_wanted) {
                    best = walk;
                }
            }
        }
        best
    }

    /// The shortest accepted closed walk that begins with this edge, and has at most `length_max` edges.
    fn shortest_from(
        &mut self,
        first_edge: usize,
        components: &Components,
        automaton: &impl Automaton,
        length_max: usize,
    ) -> Option<Walk> {
        let first = self.graph.edges[first_edge];
        let root = Vertex::of(first.to, automaton.start(first.kind)?);
        if !components.is_on_cycle(&first) {
            return None;
        }
        let component = components.component_of[first.from as usize];

        self.generation += 1;
        self.visited_in[root] = self.generation;
        let mut layer = vec![root];
        let mut length = 1;
        while !layer.is_empty() && length < length_max {
            length += 1;
            let mut next_layer = Vec::new();
            for vertex in layer {
                for index in self.graph.edge_range(vertex.node()) {
                    self.edges_left = self.edges_left.saturating_sub(1);
                    let edge = self.graph.edges[index];
                    if components.component_of[edge.to as usize] != component {
                        continue;
                    }
                    let Some(state) = automaton.next(vertex.state(), edge.kind) else { continue };

                    if edge.to == first.from && automaton.accepts(state) {
                        let mut walk = vec![first_edge];
                        walk.extend(self.path(root, vertex));
                        walk.push(index);
                        return Some(walk);
                    }

                    let next = Vertex::of(edge.to, state);
                    if self.visited_in[next] != self.generation {
                        self.visited_in[next] = self.generation;
                        self.parents[next] = (vertex, to_u32(index));
                        next_layer.push(next);
                    }
                }
            }

            if self.edges_left == 0 {
                return None;
            }
            layer = next_layer;
        }
        None
    }

    /// The edges by which the current search has reached a vertex from its root.
    fn path(&self, root: Vertex, mut vertex: Vertex) -> Walk {
        let mut path = Vec::new();
        while vertex != root {
            let (parent, edge) = self.parents[vertex];
            path.push(edge as usize);
            vertex = parent;
        }
        path.reverse();
        path
    }
}

/// Follows edges within the component of a node until some node occurs again.
fn any_cycle(graph: &Graph, components: &Components, mut node: u32) -> Walk {
    let mut walk = Walk::new();
    loop {
        if let Some(start) = walk.iter().position(|edge| graph.edges[*edge].from == node) {
            return walk.split_off(start);
        }

        let stays_in_component = |edge: &usize| components.is_on_cycle(&graph.edges[*edge]);
        let Some(edge) = graph.edge_range(node).find(stays_in_component) else { return walk };
        node = graph.edges[edge].to;
        walk.push(edge);
    }
}
