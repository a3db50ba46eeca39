//! The tree behind ids and histories: a step function over the interval from 0 to 1, in prefix order.
//!
//! An id is a function to 0 and 1, a history is a function to counters. All nodes are in one allocation, each
//! parent before its halves. So a clone copies one piece of memory, and no walk is recursive.

use alloc::{vec, vec::Vec};

/// A node: the value that its halves have in common, and the number of nodes of the subtree, including
/// itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Node {
    pub(super) base: u64,
    pub(super) size: usize,
}

impl Node {
    pub(super) const fn leaf(base: u64) -> Self {
        Self { base, size: 1 }
    }

    pub(super) const fn is_leaf(self) -> bool {
        self.size == 1
    }
}

/// A tree in normal form (Almeida, Baquero, Fonte 2008, §5.2): one half of each parent has the minimum 0, and
/// two equal leaves are merged into one. So equal functions have equal trees. Never empty.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Tree {
    pub(super) nodes: Vec<Node>,
}

impl Tree {
    /// The function that has this value everywhere.
    pub(super) fn constant(value: u64) -> Self {
        Self { nodes: vec![Node::leaf(value)] }
    }

    pub(super) fn cursor(&self) -> Cursor<'_> {
        Cursor { nodes: &self.nodes, at: 0, lifted: 0 }
    }

    /// The number of halvings between the root and the deepest leaf.
    pub(super) fn depth(&self) -> usize {
        let mut pending = Vec::new();
        let mut deepest = 0;
        let mut next = Some((self.cursor(), 0));
        while let Some((tree, depth)) = next.take().or_else(|| pending.pop()) {
            deepest = deepest.max(depth);
            if let Some((left, right)) = tree.halves() {
                pending.push((right, depth + 1));
                next = Some((left, depth + 1));
            }
        }
        deepest
    }
}

/// A subtree, with the sum of the values of the nodes above it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cursor<'a> {
    nodes: &'a [Node],
    /// The index of the subtree's root.
    pub(super) at: usize,
    lifted: u64,
}

impl<'a> Cursor<'a> {
    fn root(self) -> Node {
        self.nodes[self.at]
    }

    /// The minimum, which is the root's value in normal form.
    pub(super) fn low(self) -> u64 {
        self.lifted + self.root().base
    }

    pub(super) fn is_leaf(self) -> bool {
        self.root().is_leaf()
    }

    /// Whether the value is the same everywhere.
    pub(super) fn is(self, value: u64) -> bool {
        self.is_leaf() && self.low() == value
    }

    /// The two halves; `None` for a leaf.
    pub(super) fn halves(self) -> Option<(Self, Self)> {
        if self.is_leaf() {
            return None;
        }
        let lifted = self.low();
        let left = Self { at: self.at + 1, lifted, ..self };
        let right = Self { at: left.at + left.root().size, ..left };
        Some((left, right))
    }

    /// The two halves. Those of a leaf are the leaf itself.
    pub(super) fn split(self) -> (Self, Self) {
        self.halves().unwrap_or((self, self))
    }

    /// The maximum.
    pub(super) fn high(self) -> u64 {
        let mut pending = Vec::new();
        let mut high = 0;
        let mut next = Some(self);
        while let Some(tree) = next.take().or_else(|| pending.pop()) {
            match tree.halves() {
                None => high = high.max(tree.low()),
                Some((left, right)) => {
                    pending.push(right);
                    next = Some(left);
                }
            }
        }
        high
    }

    /// The nodes of the subtree, with the root's value as stored in the tree.
    pub(super) fn nodes(self) -> &'a [Node] {
        &self.nodes[self.at..self.at + self.root().size]
    }
}

/// Builds a tree in normal form from the values of a function, in prefix order: each `open` is followed by
/// two halves, and each half is a `leaf`, a `copy` or another `open`.
///
/// Values are absolute. When a parent is complete, the part that its halves have in common moves up, so no
/// sum ever exceeds a given value.
#[derive(Default)]
pub(super) struct Builder {
    nodes: Vec<Node>,
    open: Vec<Open>,
}

/// A parent whose halves are not complete.
struct Open {
    at: usize,
    /// The index of the right half, once the left one is complete.
    right: Option<usize>,
    raise: Option<Half>,
}

/// The left or the right half.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Half {
    Left,
    Right,
}

impl Builder {
    pub(super) fn with_capacity(nodes: usize) -> Self {
        Self { nodes: Vec::with_capacity(nodes), open: Vec::new() }
    }

    /// The number of parents that are not complete.
    pub(super) fn depth(&self) -> usize {
        self.open.len()
    }

    /// The number of nodes so far.
    pub(super) fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Starts a parent; its two halves follow. The half named in `raise`, which must be a leaf, is raised to
    /// the minimum of the other half.
    pub(super) fn open(&mut self, raise: Option<Half>) {
        self.open.push(Open { at: self.nodes.len(), right: None, raise });
        self.nodes.push(Node::leaf(0));
    }

    pub(super) fn leaf(&mut self, value: u64) {
        self.nodes.push(Node::leaf(value));
        self.complete();
    }

    pub(super) fn copy(&mut self, tree: Cursor<'_>) {
        let at = self.nodes.len();
        self.nodes.extend_from_slice(tree.nodes());
        self.nodes[at].base = tree.low();
        self.complete();
    }

    pub(super) fn finish(self) -> Tree {
        debug_assert!(self.open.is_empty() && !self.nodes.is_empty(), "every parent has two halves");
        Tree { nodes: self.nodes }
    }

    /// Completes a half, and its parents if they are complete now.
    fn complete(&mut self) {
        while let Some(parent) = self.open.last_mut() {
            let Some(right) = parent.right else {
                parent.right = Some(self.nodes.len());
                return;
            };
            let Open { at, raise, .. } = *parent;
            self.open.pop();
            self.normalize(at, right, raise);
        }
    }

    /// The rule `norm` of §5.2 for the parent at `at`, whose right half starts at `right` and ends the list.
    fn normalize(&mut self, at: usize, right: usize, raise: Option<Half>) {
        let mut left_root = self.nodes[at + 1];
        let mut right_root = self.nodes[right];
        let high = left_root.base.max(right_root.base);
        match raise {
            None => {}
            Some(Half::Left) => left_root.base = high,
            Some(Half::Right) => right_root.base = high,
        }

        if left_root == right_root && left_root.is_leaf() {
            self.nodes.truncate(at);
            self.nodes.push(left_root);
            return;
        }

        let low = left_root.base.min(right_root.base);
        self.nodes[at + 1].base = left_root.base - low;
        self.nodes[right].base = right_root.base - low;
        self.nodes[at] = Node { base: low, size: self.nodes.len() - at };
    }
}
