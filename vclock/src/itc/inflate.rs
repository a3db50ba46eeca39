//! Recording an event: increments the history somewhere within the id, where it keeps the tree smallest
//! (§5.3).
//!
//! The walks are depth-first, from left to right. `next` is the left half to visit now, and `pending` is the
//! stack of right halves. Keeping `next` off the stack means that a tree of one leaf needs no allocation.

use alloc::vec::Vec;
use core::iter;

use super::tree::{Builder, Cursor, Half, Node, Tree};

/// How an event changes a history.
#[derive(Clone, Copy, Debug)]
pub(super) enum Inflation {
    /// Fill gaps in the owned part, which makes the tree simpler.
    Fill,
    /// Increment a single leaf.
    Grow(Growth),
}

/// The leaf to increment, and what that costs.
#[derive(Clone, Copy, Debug)]
pub(super) struct Growth {
    /// How many times a leaf must be halved to get there. The paper gives this a large weight.
    expansions: usize,
    depth: usize,
    /// The index of the id's leaf that owns it.
    owner_index: usize,
    /// The value of the counter before it is incremented.
    pub(super) counter: u64,
}

impl Growth {
    /// The number of nodes that are added to the history.
    pub(super) const fn added(self) -> usize {
        2 * self.expansions
    }
}

/// The same part of the interval in an id and in a history.
struct Visit<'a> {
    id: Cursor<'a>,
    history: Cursor<'a>,
    /// How many times a leaf of the history must be halved to get here.
    expansions: usize,
    depth: usize,
}

/// How to record an event; `None` if the id owns nothing.
///
/// `fill` changes a history exactly where a fully owned part is not constant, or is below the minimum of its
/// sibling. If there is no such part, the cheapest leaf is incremented: the one with the fewest expansions,
/// then the least depth, then the rightmost.
pub(super) fn inflation(id: &Tree, history: &Tree) -> Option<Inflation> {
    let mut cheapest: Option<Growth> = None;
    let mut pending = Vec::new();
    let mut next = Some(Visit { id: id.cursor(), history: history.cursor(), expansions: 0, depth: 0 });
    while let Some(Visit { id, history, expansions, depth }) = next.take().or_else(|| pending.pop()) {
        match id.halves() {
            None if owns_nothing(id) => {}
            None if !history.is_leaf() => return Some(Inflation::Fill),
            None => {
                // Of two leaves with the same cost, the later one wins, which is further right.
                if cheapest.is_none_or(|best| (expansions, depth) <= (best.expansions, best.depth)) {
                    cheapest = Some(Growth { expansions, depth, owner_index: id.at, counter: history.low() });
                }
            }
            Some((id_left, id_right)) => {
                let (left, right) = history.split();
                if owns_all(id_left) && left.low() < right.low() {
                    return Some(Inflation::Fill);
                }
                if owns_all(id_right) && right.low() < left.low() {
                    return Some(Inflation::Fill);
                }

                let expansions = if history.is_leaf() { expansions + 1 } else { expansions };
                pending.push(Visit { id: id_right, history: right, expansions, depth: depth + 1 });
                next = Some(Visit { id: id_left, history: left, expansions, depth: depth + 1 });
            }
        }
    }
    cheapest.map(Inflation::Grow)
}

/// Fills gaps in the owned part: the rule `fill`.
pub(super) fn fill(id: &Tree, history: &Tree) -> Tree {
    let mut builder = Builder::with_capacity(history.nodes.len());
    let mut pending = Vec::new();
    let mut next = Some((id.cursor(), history.cursor()));
    while let Some((id, history)) = next.take().or_else(|| pending.pop()) {
        match (id.halves(), history.halves()) {
            (None, _) if owns_nothing(id) => builder.copy(history),
            (None, _) => builder.leaf(history.high()),
            (Some(_), None) => builder.leaf(history.low()),
            (Some((id_left, id_right)), Some((left, right))) => {
                let raise = if owns_all(id_left) {
                    Some(Half::Left)
                } else if owns_all(id_right) {
                    Some(Half::Right)
                } else {
                    None
                };
                builder.open(raise);
                pending.push((id_right, right));
                next = Some((id_left, left));
            }
        }
    }
    builder.finish()
}

/// Increments the leaf: the rule `grow`.
///
/// The tree stays in normal form, because this is called only if `fill` changes nothing. Then an owned leaf
/// is not below its sibling, so incrementing it cannot make the two equal.
pub(super) fn grow(id: &Tree, history: &mut Tree, growth: Growth) {
    // Descends to the leaf that grows, and adds the new nodes to the sizes of its ancestors. The nodes are in
    // preorder: a left child follows its parent, and a right child follows the left subtree.
    let mut id_subtree = id.cursor();
    let mut index = 0;
    while let Some(parent) = history.nodes.get_mut(index).filter(|node| !node.is_leaf()) {
        parent.size += growth.added();
        let (inner, half) = half_containing(id_subtree, growth.owner_index);
        id_subtree = inner;
        index += 1;
        if half == Half::Right {
            index += history.nodes[index].size;
        }
    }

    // Replaces that leaf by a path down to the owner. The sibling of each node on the path is a zero leaf.
    // In preorder, the right siblings come after the whole path.
    let mut chain = Vec::with_capacity(1 + growth.added());
    let mut base = history.nodes[index].base;
    let mut right_siblings = 0;
    for remaining in (1..=growth.expansions).rev() {
        chain.push(Node { base, size: 1 + 2 * remaining });
        base = 0;
        let (inner, half) = half_containing(id_subtree, growth.owner_index);
        id_subtree = inner;
        match half {
            Half::Left => right_siblings += 1,
            Half::Right => chain.push(Node::leaf(0)),
        }
    }

    chain.push(Node::leaf(base + 1));
    chain.extend(iter::repeat_n(Node::leaf(0), right_siblings));
    history.nodes.splice(index..=index, chain);
}

/// Whether this part of an id owns none of its interval.
fn owns_nothing(id: Cursor<'_>) -> bool {
    id.is(0)
}

/// Whether this part of an id owns all of its interval.
fn owns_all(id: Cursor<'_>) -> bool {
    id.is(1)
}

/// The half of the id that contains the leaf with this index.
fn half_containing(id: Cursor<'_>, leaf_index: usize) -> (Cursor<'_>, Half) {
    let (left, right) = id.split();
    if leaf_index < right.at { (left, Half::Left) } else { (right, Half::Right) }
}
