//! Two segment trees over a fixed number of positions. Each is a complete binary tree in an array: the root
//! is node 1, the children of node `n` are `2n` and `2n + 1`, and the second half of the array has the
//! leaves.

use alloc::{vec, vec::Vec};
use core::ops::Range;

/// Finds the highest score in a range in O(log n). A position without a score has the score 0.
pub(super) struct MaxTree {
    /// The highest score below each node, with its position.
    best: Vec<(u64, usize)>,
    leaf_count: usize,
}

impl MaxTree {
    pub(super) fn new(len: usize) -> Self {
        let leaf_count = len.next_power_of_two();
        Self { best: vec![(0, 0); leaf_count * 2], leaf_count }
    }

    pub(super) fn set(&mut self, position: usize, score: u64) {
        let mut node = self.leaf_count + position;
        self.best[node] = (score, position);
        while node > 1 {
            node /= 2;
            self.best[node] = self.best[node * 2].max(self.best[node * 2 + 1]);
        }
    }

    pub(super) fn clear(&mut self, position: usize) {
        self.set(position, 0);
    }

    /// The highest score in a range with its position, or `None` if there is no score.
    pub(super) fn max_in(&self, range: &Range<usize>) -> Option<(u64, usize)> {
        let mut from = self.leaf_count + range.start;
        let mut to = self.leaf_count + range.end;
        let mut best = (0, 0);
        while from < to {
            if from % 2 == 1 {
                best = best.max(self.best[from]);
                from += 1;
            }
            if to % 2 == 1 {
                to -= 1;
                best = best.max(self.best[to]);
            }
            from /= 2;
            to /= 2;
        }
        let (score, _) = best;
        (score > 0).then_some(best)
    }
}

/// Counts how many spans cover each position. Finds the next position that is covered, or is not, in O(log
/// n).
pub(super) struct CoverageTree {
    nodes: Vec<Node>,
    leaf_count: usize,
}

#[derive(Clone, Copy, Debug, Default)]
struct Node {
    /// How many spans are stored at this node. They cover its whole range.
    span_count: i32,
    /// The smallest and the largest count that the spans stored below this node give a position.
    min_below: i32,
    max_below: i32,
}

impl CoverageTree {
    pub(super) fn new(len: usize) -> Self {
        let leaf_count = len.next_power_of_two();
        Self { nodes: vec![Node::default(); leaf_count * 2], leaf_count }
    }

    /// Adds `count` spans that cover this range. A negative count removes them.
    pub(super) fn add(&mut self, range: &Range<usize>, count: i32) {
        let mut left = self.leaf_count + range.start;
        let mut right = self.leaf_count + range.end;
        while left < right {
            if left % 2 == 1 {
                self.nodes[left].span_count += count;
                left += 1;
            }
            if right % 2 == 1 {
                right -= 1;
                self.nodes[right].span_count += count;
            }
            left /= 2;
            right /= 2;
        }

        self.update_ancestors(self.leaf_count + range.start);
        self.update_ancestors(self.leaf_count + range.end - 1);
    }

    /// Updates the nodes above this one.
    fn update_ancestors(&mut self, mut node: usize) {
        while node > 1 {
            node /= 2;
            let left = self.nodes[node * 2];
            let right = self.nodes[node * 2 + 1];
            self.nodes[node].min_below =
                (left.span_count + left.min_below).min(right.span_count + right.min_below);
            self.nodes[node].max_below =
                (left.span_count + left.max_below).max(right.span_count + right.max_below);
        }
    }

    pub(super) fn next_covered(&self, from: usize) -> Option<usize> {
        self.next(from, true)
    }

    pub(super) fn next_uncovered(&self, from: usize) -> Option<usize> {
        self.next(from, false)
    }

    /// The first position from here on that is covered, or that is not.
    fn next(&self, from: usize, is_covered: bool) -> Option<usize> {
        if from >= self.leaf_count {
            return None;
        }

        // Go up and to the right until there is such a position, then down to it.
        let mut node = self.leaf_count + from;
        let mut above: i32 = self.count_above(node);
        while !self.has_match(node, above, is_covered) {
            while node % 2 == 1 {
                node /= 2;
                above -= self.nodes[node].span_count;
                if node <= 1 {
                    return None;
                }
            }
            node += 1;
        }

        while node < self.leaf_count {
            above += self.nodes[node].span_count;
            node *= 2;
            if !self.has_match(node, above, is_covered) {
                node += 1;
            }
        }
        Some(node - self.leaf_count)
    }

    /// How many spans cover the whole range of some node above this one.
    fn count_above(&self, mut node: usize) -> i32 {
        let mut count = 0;
        while node > 1 {
            node /= 2;
            count += self.nodes[node].span_count;
        }
        count
    }

    /// Whether a position below this node is covered, or is not. `above` is its
    /// [`count_above`](Self::count_above).
    fn has_match(&self, node: usize, above: i32, is_covered: bool) -> bool {
        let Node { span_count, min_below, max_below } = self.nodes[node];
        if is_covered { above + span_count + max_below > 0 } else { above + span_count + min_below == 0 }
    }
}
