//! A view of all edges that are known so far: the initial ones, and those that were derived or assumed.

use alloc::vec::Vec;

use super::{moments::MomentId, polygraph::Polygraph, reachability::Reachability};
use crate::index::IndexVec;

#[derive(Clone, Copy)]
pub(super) struct KnownGraph<'a> {
    pub(super) polygraph: &'a Polygraph,
    /// This is `None` before propagation begins.
    pub(super) closure: Option<&'a Reachability>,
}

impl KnownGraph<'_> {
    pub(super) fn for_each_successor(self, moment: MomentId, mut visit: impl FnMut(MomentId)) {
        for successor in self.polygraph.graph.successors(moment) {
            visit(successor);
        }

        if let Some(closure) = self.closure {
            for id in closure.added_from(moment) {
                visit(closure.added_edge(id).to);
            }
        }
    }

    pub(super) fn in_degrees(self) -> IndexVec<MomentId, u32> {
        let mut in_degrees = self.polygraph.graph.in_degrees();
        if let Some(closure) = self.closure {
            for edge in closure.added_edges() {
                in_degrees[edge.to] += 1;
            }
        }
        in_degrees
    }

    /// Sorts the moments topologically. The graph must have no cycle.
    pub(super) fn topological_order(self) -> Vec<MomentId> {
        let mut in_degrees = self.in_degrees();
        let mut order = sources(&in_degrees);

        let mut visited = 0;
        while let Some(moment) = order.get(visited).copied() {
            visited += 1;
            self.for_each_successor(moment, |successor| {
                in_degrees[successor] -= 1;
                if in_degrees[successor] == 0 {
                    order.push(successor);
                }
            });
        }
        order
    }

    /// For each moment, the number of moments on the longest path that ends there.
    pub(super) fn depths(self) -> IndexVec<MomentId, u32> {
        let mut in_degrees = self.in_degrees();
        let mut ready = sources(&in_degrees);

        let mut depths = IndexVec::filled(1, in_degrees.len());
        while let Some(moment) = ready.pop() {
            self.for_each_successor(moment, |successor| {
                depths[successor] = u32::max(depths[successor], depths[moment] + 1);
                in_degrees[successor] -= 1;
                if in_degrees[successor] == 0 {
                    ready.push(successor);
                }
            });
        }
        depths
    }
}

/// The moments without a predecessor.
pub(super) fn sources(in_degrees: &IndexVec<MomentId, u32>) -> Vec<MomentId> {
    in_degrees.indexes().filter(|moment| in_degrees[*moment] == 0).collect()
}
