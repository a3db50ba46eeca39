//! AnchorHash (Mendelson, Vargaftik, Barabash, Lorenz, Keslassy and Orda 2020): any node can be removed.

mod chains;
#[cfg(feature = "serde")]
mod history;

use alloc::vec::Vec;
use core::fmt;

use self::chains::{Chains, Holder, RemovedHolder};
use crate::{
    hash::{Hashing, KeyHash, mix},
    jumpback::jump_back,
    mod_n::{check_unweighted, unweighted},
    node::{Node, Weight},
    nodes::{NodeIx, Nodes},
    place::{AddError, AddReason, Elastic, Place, UnknownNode, WeightError},
};

/// AnchorHash: consistent hashing in which any node can be removed at any time. Its keys spread evenly over
/// the other nodes, and no other key moves. The next node that is added takes its place and its keys.
///
/// Each node occupies a numbered bucket. A hash that falls on a removed bucket is hashed again, to one of the
/// buckets that remained after that removal (section 3 of the paper). A lookup therefore needs about
/// `ln(buckets / nodes)` rehashes on average, and none if nothing is removed. By default [`jump_back`]
/// selects the first bucket, and the number of buckets is unlimited. With a capacity ([`Anchor::reserving`])
/// a single multiplication selects it, as in the paper, and unused capacity counts as removed.
///
/// - **Choose it** if nodes fail or leave in any order and all have the same weight. With different weights
///   use [`Hrw`](crate::Hrw) or [`Maglev`](crate::Maglev).
/// - **Balance** is that of random placement. **Disruption** is the exact minimum for every change.
/// - **Memory** is 16 bytes per bucket, 4 more per removed bucket, and 4 per node, plus the list of nodes.
/// - **A lookup** takes constant time while few nodes are removed. An attacker who chooses the order of
///   removals cannot make it slower than `ln(buckets / nodes)` rehashes, each with a search in
///   `log₂(buckets)` steps: see [`Anchor::steps`].
///
/// The placement depends on the table's history: a new node takes the bucket that was removed last, or else a
/// new bucket at the end. Two tables are equal if the same nodes were added and removed in the same order, or
/// if one was deserialized from the other. Adding a node directly after removing it reverts the removal
/// (except that it gets the lowest free index). If most nodes have left permanently, a new table of the
/// remaining ones is faster, but remaps most keys.
///
/// ```
/// use quorate_hashring::Anchor;
///
/// let mut table = Anchor::default();
/// for name in ["a", "b", "c", "d"] {
///     table.add_node(name)?;
/// }
/// let whole = table.clone();
/// table.remove_node("b")?;
/// for key in (0..1_000_u32).map(u32::to_le_bytes) {
///     let before = whole.node_for(key);
///     assert!(table.node_for(key) == before || before == Some("b"));
/// }
/// table.add_node("b")?;
/// assert_eq!(table, whole);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[doc(alias = "AnchorHash")]
#[derive(Clone, PartialEq, Eq)]
pub struct Anchor {
    hashing: Hashing,
    nodes: Nodes,
    /// The maximum number of buckets, if the first hash is scaled to it.
    capacity: Option<u32>,
    /// A and K of the paper, interleaved for the lookup.
    buckets: Vec<Bucket>,
    /// W of the paper: the bucket at each position. The first positions, one per node, are in use. The rest
    /// is left over from removals and serves to undo them.
    order: Vec<u32>,
    /// L of the paper: the position of each bucket, or its last position.
    positions: Vec<u32>,
    /// R of the paper: the removed buckets, the most recent last.
    removed: Vec<u32>,
    chains: Chains,
    /// The bucket of each node.
    bucket_of_node: Vec<u32>,
}

/// Omits the lookup table.
impl fmt::Debug for Anchor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Anchor")
            .field("hashing", &self.hashing)
            .field("capacity", &self.capacity)
            .field("nodes", &self.nodes)
            .field("buckets", &self.buckets.len())
            .finish_non_exhaustive()
    }
}

/// The part of a bucket that lookups read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Bucket {
    /// Number of buckets that remained after the removal of this one; 0 if it is in use.
    remaining: u32,
    /// If removed, the bucket that took over its position; otherwise its node.
    link: u32,
}

impl Bucket {
    const fn of(node: NodeIx) -> Self {
        Self { remaining: 0, link: node.get() }
    }
}

impl Anchor {
    /// An empty table with an unlimited number of nodes.
    pub fn new(hashing: Hashing) -> Self {
        Self::of_capacity(hashing, None)
    }

    pub(crate) fn of_capacity(hashing: Hashing, capacity: Option<u32>) -> Self {
        Self {
            hashing,
            nodes: Nodes::new(),
            capacity,
            buckets: Vec::new(),
            order: Vec::new(),
            positions: Vec::new(),
            removed: Vec::new(),
            chains: Chains::default(),
            bucket_of_node: Vec::new(),
        }
    }

    /// An empty table for at most `capacity` nodes.
    ///
    /// A full table is fastest: a lookup takes one multiplication and one read. Unused capacity takes no
    /// memory, but each doubling of the capacity adds 0.7 rehashes to the average lookup.
    pub fn reserving(hashing: Hashing, capacity: u32) -> Self {
        Self::of_capacity(hashing, Some(capacity))
    }

    /// Replaces the nodes and clears the history. Buckets are assigned in the order of the node indexes.
    ///
    /// # Errors
    ///
    /// Returns the first node whose weight is not 1, or the last node if there are more than the capacity.
    pub fn with_nodes(self, nodes: Nodes) -> Result<Self, AddError> {
        check_unweighted(&nodes)?;

        let mut table = Self::of_capacity(self.hashing, self.capacity);
        nodes.check_count(table.nodes_max())?;

        table.bucket_of_node.resize(nodes.span(), u32::MAX);
        for (index, _) in nodes.iter() {
            let bucket = table.append(index);
            table.set_bucket(index, bucket);
        }
        table.nodes = nodes;
        Ok(table)
    }

    /// The hash function for keys and nodes.
    pub const fn hashing(&self) -> &Hashing {
        &self.hashing
    }

    /// The maximum number of nodes, if one was set.
    pub const fn capacity(&self) -> Option<u32> {
        self.capacity
    }

    /// The number of buckets: one per node, and one per removed node whose place is still free.
    pub fn buckets(&self) -> usize {
        self.buckets.len()
    }

    /// The number of table entries that a lookup of this hash reads, not counting the search for a chain's
    /// list. Use it to check whether removals have made lookups slow.
    pub fn steps(&self, hash: KeyHash) -> usize {
        let mut steps = 0;
        self.lookup(hash, || steps += 1);
        steps
    }

    /// The lookup (algorithm 1 of the paper). Calls `read` for each entry that it reads.
    #[inline]
    fn lookup(&self, hash: KeyHash, mut read: impl FnMut()) -> Option<NodeIx> {
        // An empty table may still have buckets. The last removed one has `remaining == 0`, which looks like
        // a bucket in use.
        if self.removed.len() == self.buckets.len() {
            return None;
        }

        let bucket = self.entry(self.first(hash, &mut read)?)?;
        read();
        if bucket.entry.remaining == 0 {
            return Some(NodeIx::new(bucket.entry.link));
        }
        self.lookup_from_removed(hash, bucket, read)
    }

    /// Continues the lookup from a removed bucket. Kept out of line so that the common case stays short.
    #[inline(never)]
    fn lookup_from_removed(
        &self,
        hash: KeyHash,
        mut bucket: NumberedBucket,
        mut read: impl FnMut(),
    ) -> Option<NodeIx> {
        while bucket.entry.remaining != 0 {
            let position = rehash(hash, bucket.number).scaled(bucket.entry.remaining);
            // The holder of the position at that time was removed later, so it has a smaller `remaining`.
            bucket = self.holder(position, bucket.entry.remaining, &mut read)?;
        }
        Some(NodeIx::new(bucket.entry.link))
    }

    /// The first bucket of a hash, in use or removed.
    #[inline]
    fn first(&self, hash: KeyHash, mut read: impl FnMut()) -> Option<u32> {
        let count = u32::try_from(self.buckets.len()).ok()?;
        let Some(capacity) = self.capacity else { return jump_back(hash, count) };

        let mut bucket = hash.scaled(capacity);
        // Buckets that have never been used count as removed, the last one first. So `n` buckets remained
        // after the removal of bucket `n`, in their initial order.
        while bucket >= count {
            read();
            bucket = rehash(hash, bucket).scaled(bucket);
        }
        Some(bucket)
    }

    /// The bucket that held `position` when `remaining` buckets remained.
    #[inline]
    fn holder(&self, position: u32, remaining: u32, mut read: impl FnMut()) -> Option<NumberedBucket> {
        let mut holder = self.entry(position)?;
        for _ in 0..Chains::FOLLOWED {
            read();
            if holder.entry.remaining < remaining {
                return Some(holder);
            }
            holder = self.entry(holder.entry.link)?;
        }

        if holder.entry.remaining < remaining {
            read();
            return Some(holder);
        }

        match self.chains.holder(position, remaining, &mut read)? {
            Holder::Itself(number) => self.entry(number),
            Holder::SuccessorOf(number) => self.entry(self.entry(number)?.entry.link),
        }
    }

    #[inline]
    fn entry(&self, number: u32) -> Option<NumberedBucket> {
        self.buckets.get(number as usize).map(|&entry| NumberedBucket { number, entry })
    }

    /// All removed buckets that held a position, in the order of removal.
    fn removed_holders(&self, position: u32) -> impl Iterator<Item = RemovedHolder> {
        let is_removed = |number: &u32| self.entry(*number).is_some_and(|bucket| bucket.entry.remaining != 0);
        let held = move |number: u32| {
            Some(RemovedHolder { bucket: number, remaining: self.entry(number)?.entry.remaining })
        };
        let next = move |number: &u32| {
            let link = self.entry(*number)?.entry.link;
            // A bucket removed from the last position is linked to itself.
            (link != *number && is_removed(&link)).then_some(link)
        };
        core::iter::successors(Some(position).filter(is_removed), next).filter_map(held)
    }

    /// Removes a bucket that is in use (algorithm 3 of the paper).
    fn remove_bucket(&mut self, bucket: u32) -> Option<()> {
        let remaining = u32::try_from(self.buckets.len() - self.removed.len()).ok()?.checked_sub(1)?;
        let position = *self.positions.get(bucket as usize)?;
        let successor = *self.order.get(remaining as usize)?;

        *self.order.get_mut(position as usize)? = successor;
        *self.positions.get_mut(successor as usize)? = position;
        *self.buckets.get_mut(bucket as usize)? = Bucket { remaining, link: successor };
        self.removed.push(bucket);

        let mut chains = core::mem::take(&mut self.chains);
        chains.push(position, RemovedHolder { bucket, remaining }, self.removed_holders(position));
        self.chains = chains;
        Some(())
    }

    /// Restores the bucket that was removed last (algorithm 2 of the paper) for a node, and returns it.
    fn restore_bucket(&mut self, node: NodeIx) -> Option<u32> {
        let bucket = self.removed.pop()?;
        let used = self.buckets.len() - self.removed.len() - 1;
        let position = *self.positions.get(bucket as usize)?;
        let successor = *self.order.get(used)?;

        *self.positions.get_mut(successor as usize)? = u32::try_from(used).ok()?;
        *self.order.get_mut(position as usize)? = bucket;
        *self.positions.get_mut(bucket as usize)? = position;
        *self.buckets.get_mut(bucket as usize)? = Bucket::of(node);
        self.chains.pop(position);
        Some(bucket)
    }

    /// Adds a bucket at the end. Requires that no bucket is removed.
    fn append(&mut self, node: NodeIx) -> u32 {
        let bucket = u32::try_from(self.buckets.len()).unwrap_or(u32::MAX);
        self.buckets.push(Bucket::of(node));
        self.order.push(bucket);
        self.positions.push(bucket);
        bucket
    }

    /// Records the bucket of a node.
    fn set_bucket(&mut self, node: NodeIx, bucket: u32) {
        if let Some(bucket_of_node) = self.bucket_of_node.get_mut(node.index()) {
            *bucket_of_node = bucket;
        }
    }

    fn is_full(&self) -> bool {
        self.removed.is_empty() && self.buckets.len() >= self.nodes_max() as usize
    }

    /// The maximum number of nodes.
    fn nodes_max(&self) -> u32 {
        self.capacity.unwrap_or(u32::MAX)
    }
}

/// A bucket with its number.
#[derive(Clone, Copy, Debug)]
struct NumberedBucket {
    number: u32,
    entry: Bucket,
}

/// The hash that selects another bucket after a removed one. It must be independent of [`KeyHash::salted`]
/// and [`jump_back`]; otherwise keys of removed buckets would not spread randomly.
const fn rehash(hash: KeyHash, bucket: u32) -> KeyHash {
    /// The fraction of the square root of 2, an odd number.
    const STEP: u64 = 0x6a09_e667_f3bc_c909;
    KeyHash::new(mix(hash.get().wrapping_add((bucket as u64 + 1).wrapping_mul(STEP))))
}

impl Default for Anchor {
    /// An empty table with [`Hashing::default`] and no capacity limit.
    fn default() -> Self {
        Self::new(Hashing::default())
    }
}

impl Place for Anchor {
    fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    #[inline]
    fn hash(&self, key: &[u8]) -> KeyHash {
        self.hashing.key(key)
    }

    #[inline]
    fn locate(&self, hash: KeyHash) -> Option<NodeIx> {
        self.lookup(hash, || ())
    }

    fn table_bytes(&self) -> usize {
        size_of_val(self.buckets.as_slice()) + self.chains.bytes()
    }
}

impl Elastic for Anchor {
    /// The node takes the bucket that was removed last, or else a new one. Takes constant time.
    fn add(&mut self, node: Node) -> Result<NodeIx, AddError> {
        self.add_avoiding(node, &|_| false)
    }

    fn add_avoiding(&mut self, node: Node, is_reserved: &dyn Fn(NodeIx) -> bool) -> Result<NodeIx, AddError> {
        if node.weight() != Weight::ONE {
            let reason = AddReason::Weighted { weight: node.weight() };
            return Err(AddError { node, reason });
        }
        if self.is_full() && self.nodes.find(node.name()).is_none() {
            return Err(AddError { node, reason: AddReason::TooManyNodes { max: self.nodes_max() } });
        }

        let index = self.nodes.add_avoiding(node, is_reserved)?;
        let bucket = match self.restore_bucket(index) {
            Some(restored) => restored,
            None => self.append(index),
        };
        self.bucket_of_node.resize(self.nodes.span(), u32::MAX);
        self.set_bucket(index, bucket);
        Ok(index)
    }

    /// The node's bucket stays free for the next node. Takes constant time.
    fn remove(&mut self, name: &str) -> Result<Node, UnknownNode> {
        let (index, node) = self.nodes.remove(name)?;
        let bucket = self.bucket_of_node.get(index.index()).copied().ok_or(UnknownNode)?;

        let is_last = bucket as usize + 1 == self.buckets.len();
        if is_last && self.removed.is_empty() {
            self.buckets.pop();
            self.order.pop();
            self.positions.pop();
        } else {
            self.remove_bucket(bucket);
        }

        self.set_bucket(index, u32::MAX);
        self.bucket_of_node.truncate(self.nodes.span());
        Ok(node)
    }

    fn set_weight(&mut self, name: &str, weight: Weight) -> Result<Weight, WeightError> {
        unweighted(&self.nodes, name, weight)
    }
}
