//! Directed graphs, and their strongly connected components.
//!
//! Nodes are plain numbers, because the checkers use these graphs for transactions, versions and moments.

use alloc::{vec, vec::Vec};
use core::ops::Range;

use crate::index::to_u32;

/// The set of all kinds of edges.
pub(super) const ALL_KINDS: u8 = u8::MAX;

/// Marks a table entry that has no value yet.
const UNSET: u32 = u32::MAX;

/// A dependency between two nodes, with its reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Edge {
    pub(super) from: u32,
    pub(super) to: u32,
    /// What the creator of the edge needs to explain it, such as the index of a write.
    pub(super) cause: u32,
    /// The kind, as a single bit. A graph that does not distinguish kinds uses [`ALL_KINDS`].
    pub(super) kind: u8,
}

/// A graph in compressed sparse row (CSR) form.
#[derive(Debug)]
pub(super) struct Graph {
    /// The edges, grouped by their source, and otherwise in their original order.
    pub(super) edges: Vec<Edge>,
    /// The index of each node's first edge, followed by the number of edges.
    starts: Vec<u32>,
}

impl Graph {
    /// Builds a graph by a counting sort of the edges. It drops self-loops, which have no meaning here.
    pub(super) fn new(node_count: usize, edges: &[Edge]) -> Self {
        let kept_edges = edges.iter().filter(|edge| edge.from != edge.to);

        let mut starts = vec![0; node_count + 1];
        for edge in kept_edges.clone() {
            starts[edge.from as usize + 1] += 1;
        }
        for node in 0..node_count {
            starts[node + 1] += starts[node];
        }

        let mut next_free = starts.clone();
        let mut sorted = vec![Edge { from: 0, to: 0, cause: 0, kind: 0 }; starts[node_count] as usize];
        for edge in kept_edges {
            let index = &mut next_free[edge.from as usize];
            sorted[*index as usize] = *edge;
            *index += 1;
        }
        Self { edges: sorted, starts }
    }

    pub(super) fn node_count(&self) -> usize {
        self.starts.len() - 1
    }

    /// The indexes of the edges that start at a node.
    pub(super) fn edge_range(&self, node: u32) -> Range<usize> {
        self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize
    }

    pub(super) fn edges_from(&self, node: u32) -> &[Edge] {
        &self.edges[self.edge_range(node)]
    }

    /// For each node, the number of edges that end there.
    pub(super) fn in_degrees(&self) -> Vec<u32> {
        let mut in_degrees = vec![0; self.node_count()];
        for edge in &self.edges {
            in_degrees[edge.to as usize] += 1;
        }
        in_degrees
    }
}

/// The strongly connected components of a graph, in reverse topological order.
#[derive(Debug)]
pub(super) struct Components {
    /// The component of each node.
    pub(super) component_of: Vec<u32>,
    /// The nodes, grouped by component.
    nodes: Vec<u32>,
    /// The offset of each component in `nodes`, followed by the number of nodes.
    starts: Vec<u32>,
}

impl Components {
    /// Finds the components that the edges of these `kinds` form (Tarjan, *Depth-first search and linear
    /// graph algorithms*, SIAM J. Comput. 1972). An explicit call stack takes the place of recursion.
    pub(super) fn new(graph: &Graph, kinds: u8) -> Self {
        let node_count = graph.node_count();
        let mut components = Self {
            component_of: vec![UNSET; node_count],
            nodes: Vec::with_capacity(node_count),
            starts: vec![0],
        };

        let mut preorder = vec![UNSET; node_count];
        let mut lowlink = vec![0; node_count];
        let mut visited_count = 0;
        // The visited nodes that have no component yet.
        let mut stack: Vec<u32> = Vec::new();
        // The nodes on the current path, each with the index of the edge at which it resumes.
        let mut calls: Vec<(u32, usize)> = Vec::new();

        for root in 0..to_u32(node_count) {
            if preorder[root as usize] != UNSET {
                continue;
            }

            calls.push((root, graph.edge_range(root).start));
            'calls: while let Some((node, first_edge)) = calls.pop() {
                let from = node as usize;
                if preorder[from] == UNSET {
                    preorder[from] = visited_count;
                    lowlink[from] = visited_count;
                    visited_count += 1;
                    stack.push(node);
                }

                for index in first_edge..graph.edge_range(node).end {
                    let edge = &graph.edges[index];
                    let to = edge.to as usize;
                    if edge.kind & kinds == 0 || components.component_of[to] != UNSET {
                        continue;
                    }
                    if preorder[to] == UNSET {
                        // Resume at this same edge, to take over the child's lowlink.
                        calls.push((node, index));
                        calls.push((edge.to, graph.edge_range(edge.to).start));
                        continue 'calls;
                    }
                    lowlink[from] = lowlink[from].min(lowlink[to]);
                }

                if lowlink[from] == preorder[from] {
                    components.pop_component(&mut stack, node);
                }
            }
        }
        components
    }

    /// Makes a component of `root` and of the nodes above it on the stack.
    fn pop_component(&mut self, stack: &mut Vec<u32>, root: u32) {
        let component = to_u32(self.starts.len() - 1);
        while let Some(node) = stack.pop() {
            self.component_of[node as usize] = component;
            self.nodes.push(node);
            if node == root {
                break;
            }
        }
        self.starts.push(to_u32(self.nodes.len()));
    }

    /// Whether both ends of an edge are in one component, so that it lies on a cycle.
    pub(super) fn is_on_cycle(&self, edge: &Edge) -> bool {
        self.component_of[edge.from as usize] == self.component_of[edge.to as usize]
    }

    /// All nodes, with their components in topological order.
    pub(super) fn topological_order(&self) -> impl Iterator<Item = u32> {
        self.nodes.iter().rev().copied()
    }

    /// The components with more than one node, in topological order.
    pub(super) fn cyclic(&self) -> impl Iterator<Item = &[u32]> {
        let nodes = |bounds: &[u32]| &self.nodes[bounds[0] as usize..bounds[1] as usize];
        self.starts.windows(2).rev().map(nodes).filter(|nodes| nodes.len() > 1)
    }
}

/// The nodes and edges of a graph that lie on cycles. The nodes are renumbered, so that a search needs little
/// memory.
#[derive(Debug)]
pub(super) struct CyclicSubgraph {
    pub(super) graph: Graph,
    /// For each node, its number in the original graph.
    original_nodes: Vec<u32>,
    /// For each node, its component in the original graph. These are renumbered from 0 too.
    pub(super) component_of: Vec<u32>,
}

impl CyclicSubgraph {
    pub(super) fn new(original: &Graph, components: &Components) -> Self {
        let mut original_nodes: Vec<u32> = components.cyclic().flatten().copied().collect();
        original_nodes.sort_unstable();
        let mut new_nodes = vec![UNSET; original.node_count()];
        for (new_node, node) in (0..).zip(&original_nodes) {
            new_nodes[*node as usize] = new_node;
        }

        let mut edges = Vec::new();
        for node in &original_nodes {
            for edge in original.edges_from(*node) {
                if components.is_on_cycle(edge) {
                    edges.push(Edge {
                        from: new_nodes[edge.from as usize],
                        to: new_nodes[edge.to as usize],
                        ..*edge
                    });
                }
            }
        }

        let mut new_components = vec![UNSET; original.node_count()];
        let mut component_count = 0;
        let mut component_of = Vec::with_capacity(original_nodes.len());
        for node in &original_nodes {
            let component = &mut new_components[components.component_of[*node as usize] as usize];
            if *component == UNSET {
                *component = component_count;
                component_count += 1;
            }
            component_of.push(*component);
        }

        Self { graph: Graph::new(original_nodes.len(), &edges), original_nodes, component_of }
    }

    /// The edge at this index, with the nodes of the original graph.
    pub(super) fn original_edge(&self, index: usize) -> Edge {
        let edge = self.graph.edges[index];
        Edge {
            from: self.original_nodes[edge.from as usize],
            to: self.original_nodes[edge.to as usize],
            ..edge
        }
    }
}
