//! Computes tokens that balance better than random ones.

use alloc::{collections::BinaryHeap, vec, vec::Vec};
use core::{
    cmp::{Ordering, Reverse},
    mem,
};

use super::Ring;
use crate::node::Weight;

impl Ring {
    /// Token allocation: computes tokens that give a new node about its share by weight, taken from the nodes
    /// that have the most relative to their weights. Pass them to [`Ring::add_at`]. The result is
    /// deterministic. It has `count` tokens, at most [`Ring::TOKENS_MAX`], or fewer if there are no free
    /// positions between the ring's tokens. Heavier nodes need more tokens; otherwise the arcs of other nodes
    /// are too short for their share.
    ///
    /// Random tokens must be numerous, because shares deviate by `1/√v` for `v` tokens per node. A few
    /// allocated tokens balance better than many random ones: see `testing/bench/docs/hashring.md`. The
    /// algorithm follows Lambov's allocator for Cassandra (CASSANDRA-7032). When a node is removed, its share
    /// goes to its neighbours on the ring, and shares stay uneven until other nodes are added.
    ///
    /// **It balances only the first replica.** With several replicas on few nodes, one node can hold nearly twice as
    /// many as another, which is worse than with random tokens. [`Slots`](crate::Slots) balances all replicas.
    ///
    /// Takes `O(T log T)` for a ring of `T` tokens, and about as much memory as the ring.
    ///
    /// ```
    /// use quorate_hashring::{Node, Ring, Weight};
    ///
    /// let mut ring = Ring::default();
    /// for name in ["a", "b", "c"] {
    ///     let tokens = ring.allocate(Weight::ONE, 16);
    ///     ring.add_at(Node::new(name), tokens)?;
    /// }
    /// let third = (1 << 64) / 3;
    /// assert!(ring.shares(1).iter().all(|share| share.abs_diff(third) < third / 50));
    /// # Ok::<(), quorate_hashring::PlaceTokensError>(())
    /// ```
    pub fn allocate(&self, weight: Weight, count: u32) -> Vec<u64> {
        let count = u64::from(count).min(Self::TOKENS_MAX);
        if self.nodes.is_empty() {
            return (1..=u128::from(count)).map(|end| end_of(end, count)).collect();
        }

        let mut owners = self.owners();
        let whole = u128::from(self.nodes.weight()) + u128::from(weight.get());
        let mut wanted = (u128::from(weight.get()) << 64) / whole;

        let mut tokens = Vec::new();
        for left in (1..=u128::from(count)).rev() {
            let Some((token, length)) = cut(&mut owners, wanted / left) else { break };
            tokens.push(token);
            wanted = wanted.saturating_sub(length);
        }
        tokens
    }

    fn owners(&self) -> BinaryHeap<Owner> {
        let mut arcs = vec![BinaryHeap::new(); self.nodes.span()];
        for arc in self.arcs() {
            if let Some(arcs) = arcs.get_mut(arc.owner.index()) {
                arcs.push(OwnedArc { length: arc.len(), after: Reverse(arc.after) });
            }
        }

        let mut owners = Vec::new();
        for (rank, (index, node)) in (0..).zip(self.nodes.by_name()) {
            let arcs = arcs.get_mut(index.index()).map_or_default(mem::take);
            let share = arcs.iter().map(|arc| arc.length).sum();
            owners.push(Owner { share, weight: node.weight(), rank: Reverse(rank), arcs });
        }
        owners.into()
    }
}

/// The last hash of a part, if the ring is divided into `count` parts.
fn end_of(part: u128, count: u64) -> u64 {
    u64::try_from((part << 64) / u128::from(count) - 1).unwrap_or(u64::MAX)
}

/// A node that can give away some of its share.
struct Owner {
    share: u128,
    weight: Weight,
    /// Among equal nodes, the first by name comes first.
    rank: Reverse<u32>,
    arcs: BinaryHeap<OwnedArc>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct OwnedArc {
    length: u128,
    /// The preceding token. Among arcs of equal length, the first comes first.
    after: Reverse<u64>,
}

/// Cuts off the front of the longest arc of the node with the largest share. Takes at most three quarters of
/// the arc, so that something remains for later nodes. Returns the new token and the length.
fn cut(owners: &mut BinaryHeap<Owner>, wanted: u128) -> Option<(u64, u128)> {
    while let Some(mut owner) = owners.pop() {
        let Some(OwnedArc { length, after: Reverse(after) }) = owner.arcs.pop() else { continue };
        if length < 2 {
            continue;
        }

        let cut = wanted.clamp(1, length * 3 / 4);
        let token = after.wrapping_add(u64::try_from(cut).unwrap_or(1));
        owner.arcs.push(OwnedArc { length: length - cut, after: Reverse(token) });
        owner.share = owner.share.saturating_sub(cut);
        owners.push(owner);
        return Some((token, cut));
    }
    None
}

impl Ord for Owner {
    /// By share divided by weight.
    fn cmp(&self, other: &Self) -> Ordering {
        let own = self.share * u128::from(other.weight.get());
        let others = other.share * u128::from(self.weight.get());
        let by_share = own.cmp(&others);
        by_share.then(self.rank.cmp(&other.rank))
    }
}

impl PartialOrd for Owner {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Owner {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Owner {}
