//! Recording an event: increments the history somewhere within the id, where it keeps the tree smallest
//! (§5.3).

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
    owner: usize,
    /// The value of the counter before it is incremented.
    pub(super) counter: u64,
}

impl Growth {
    /// The number of nodes that are added to the history.
    pub(super) const fn added(self) -> usize {
        2 * self.expansions
    }
}

/// How to record an event; `None` if the id owns nothing.
///
/// `fill` changes a history exactly where a fully owned part is not constant, or is below the minimum of its
/// sibling. If there is no such part, the cheapest leaf is incremented: the one with the fewest expansions,
/// then the least depth, then the rightmost.
pub(super) fn inflation(id: &Tree, history: &Tree) -> Option<Inflation> {
    let mut cheapest: Option<Growth> = None;
    let mut pending = Vec::new();
    let mut next = Some((id.cursor(), history.cursor(), 0, 0));
    while let Some((id, history, expansions, depth)) = next.take().or_else(|| pending.pop()) {
        let Some((id_left, id_right)) = id.halves() else {
            if id.is(0) {
                continue;
            }
            if !history.is_leaf() {
                return Some(Inflation::Fill);
            }
            if cheapest.is_none_or(|held| (expansions, depth) <= (held.expansions, held.depth)) {
                cheapest = Some(Growth { expansions, depth, owner: id.at, counter: history.low() });
            }
            continue;
        };

        let (left, right) = history.split();
        let can_raise =
            |owner: Cursor<'_>, half: Cursor<'_>, other: Cursor<'_>| owner.is(1) && half.low() < other.low();
        if can_raise(id_left, left, right) || can_raise(id_right, right, left) {
            return Some(Inflation::Fill);
        }

        let expansions = if history.is_leaf() { expansions + 1 } else { expansions };
        pending.push((id_right, right, expansions, depth + 1));
        next = Some((id_left, left, expansions, depth + 1));
    }
    cheapest.map(Inflation::Grow)
}

/// Fills gaps in the owned part: the rule `fill`.
pub(super) fn fill(id: &Tree, history: &Tree) -> Tree {
    let mut built = Builder::with_capacity(history.nodes.len());
    let mut pending = Vec::new();
    let mut next = Some((id.cursor(), history.cursor()));
    while let Some((id, history)) = next.take().or_else(|| pending.pop()) {
        match (id.halves(), history.halves()) {
            (None, _) if id.is(0) => built.copy(history),
            (None, _) => built.leaf(history.high()),
            (Some(_), None) => built.leaf(history.low()),
            (Some((id_left, id_right)), Some((left, right))) => {
                let raise = if id_left.is(1) {
                    Some(Half::Left)
                } else if id_right.is(1) {
                    Some(Half::Right)
                } else {
                    None
                };
                built.open(raise);
                pending.push((id_right, right));
                next = Some((id_left, left));
            }
        }
    }
    built.finish()
}

/// Increments the leaf: the rule `grow`.
///
/// The tree stays in normal form. This relies on `fill` having nothing to do, so an owned leaf is above its
/// sibling, or is part of a chain that starts here.
pub(super) fn grow(id: &Tree, history: &mut Tree, growth: Growth) {
    // Descends to the leaf that grows. Its ancestors get the new nodes.
    let mut owner = id.cursor();
    let mut at = 0;
    while let Some(parent) = history.nodes.get_mut(at).filter(|node| !node.is_leaf()) {
        parent.size += growth.added();
        let (inner, half) = half_containing(owner, growth.owner);
        owner = inner;
        at += 1;
        if half == Half::Right {
            at += history.nodes[at].size;
        }
    }

    // Replaces that leaf by a path down to the owner, with zero leaves beside it.
    let mut chain = Vec::with_capacity(1 + growth.added());
    let mut base = history.nodes[at].base;
    let mut after = 0;
    for remaining in (1..=growth.expansions).rev() {
        chain.push(Node { base, size: 1 + 2 * remaining });
        base = 0;
        let (inner, half) = half_containing(owner, growth.owner);
        owner = inner;
        match half {
            Half::Left => after += 1,
            Half::Right => chain.push(Node::leaf(0)),
        }
    }

    chain.push(Node::leaf(base + 1));
    chain.extend(iter::repeat_n(Node::leaf(0), after));
    history.nodes.splice(at..=at, chain);
}

/// The half of the id that contains the leaf `owner`.
fn half_containing(id: Cursor<'_>, owner: usize) -> (Cursor<'_>, Half) {
    let (left, right) = id.split();
    if owner < right.at { (left, Half::Left) } else { (right, Half::Right) }
}
