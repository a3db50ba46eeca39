//! A directed graph of operations, with a topological sort.

use alloc::{collections::VecDeque, vec, vec::Vec};

use super::accesses::Node;
use crate::index::{Idx as _, IndexVec};

/// A graph in compressed sparse row (CSR) form. An edge means that one node must precede another.
pub(super) struct Graph {
    /// The targets of all edges, grouped by their source.
    targets: Vec<Node>,
    /// The offset of each node's group in `targets`, followed by the number of edges.
    starts: Vec<u32>,
}

impl Graph {
    pub(super) fn new(node_count: usize, edges: &[(Node, Node)]) -> Self {
        let mut starts = vec![0_u32; node_count + 1];
        for (from, _) in edges {
            starts[from.index() + 1] += 1;
        }
        for node in 0..node_count {
            starts[node + 1] += starts[node];
        }

        let mut next_free = starts.clone();
        let mut targets = vec![Node(0); edges.len()];
        for (from, to) in edges {
            let offset = &mut next_free[from.index()];
            targets[*offset as usize] = *to;
            *offset += 1;
        }
        Self { targets, starts }
    }

    pub(super) fn successors(&self, node: Node) -> &[Node] {
        &self.targets[self.starts[node.index()] as usize..self.starts[node.index() + 1] as usize]
    }

    fn node_count(&self) -> usize {
        self.starts.len() - 1
    }

    /// Returns all nodes in topological order, or else a short cycle.
    pub(super) fn sort(&self) -> Result<Vec<Node>, Vec<Node>> {
        let mut in_degrees = IndexVec::filled(0, self.node_count());
        for target in &self.targets {
            in_degrees[*target] += 1;
        }

        let mut order: Vec<Node> = in_degrees.indexes().filter(|node| in_degrees[*node] == 0).collect();
        let mut visited = 0;
        while let Some(node) = order.get(visited).copied() {
            visited += 1;
            for &successor in self.successors(node) {
                in_degrees[successor] -= 1;
                if in_degrees[successor] == 0 {
                    order.push(successor);
                }
            }
        }

        if order.len() < self.node_count() {
            return Err(self.shortest_cycle(self.node_on_cycle(&in_degrees)));
        }
        Ok(order)
    }

    /// Each node that the sort has left over has a predecessor that is left over too. So a long enough walk
    /// backwards ends on a cycle.
    fn node_on_cycle(&self, in_degrees: &IndexVec<Node, u32>) -> Node {
        let mut left_over = in_degrees.indexes().filter(|node| in_degrees[*node] > 0);
        let mut predecessors = IndexVec::filled(Node(0), self.node_count());
        for node in left_over.clone() {
            for successor in self.successors(node) {
                predecessors[*successor] = node;
            }
        }

        let mut node = left_over.next().unwrap_or(Node(0));
        for _ in 0..self.node_count() {
            node = predecessors[node];
        }
        node
    }

    /// Finds a shortest cycle through a node by breadth-first search.
    fn shortest_cycle(&self, start: Node) -> Vec<Node> {
        let mut parents = IndexVec::filled(None, self.node_count());
        let mut queue = VecDeque::from([start]);
        while let Some(node) = queue.pop_front() {
            for &successor in self.successors(node) {
                if successor == start {
                    let mut cycle: Vec<Node> =
                        core::iter::successors(Some(node), |node| parents[*node]).collect();
                    cycle.reverse();
                    return cycle;
                }
                if parents[successor].is_none() {
                    parents[successor] = Some(node);
                    queue.push_back(successor);
                }
            }
        }
        Vec::new()
    }

    /// The nodes to which a path of at least one edge leads from `start`.
    pub(super) fn reachable_from(&self, start: Node) -> Vec<Node> {
        let mut is_reached = IndexVec::filled(false, self.node_count());
        let mut reached = Vec::new();
        let mut stack = vec![start];
        while let Some(node) = stack.pop() {
            for &successor in self.successors(node) {
                if !is_reached[successor] {
                    is_reached[successor] = true;
                    reached.push(successor);
                    stack.push(successor);
                }
            }
        }
        reached
    }
}
