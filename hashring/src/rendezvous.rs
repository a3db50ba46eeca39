//! Rendezvous hashing, also called highest random weight (Thaler and Ravishankar 1998), with exact weights.

mod score;

use alloc::{vec, vec::Vec};
use core::{
    cmp::{Ordering, Reverse},
    fmt,
};

pub(crate) use self::score::Score;
use crate::{
    hash::{Hashing, KeyHash, mix},
    node::{Node, Weight},
    nodes::{NodeIx, Nodes},
    place::{AddError, Elastic, Place, UnknownNode, WeightError, WeightReason},
    walk::Walk,
};

/// Rendezvous hashing, or highest random weight (HRW): computes a score for every node, and places the key on
/// the node with the highest score.
///
/// - **Choose it** for up to a few hundred nodes, if weights differ or change, if you need replicas, or if
///   processes must agree without a common history. The scores of a key order all nodes, so adding or
///   removing a node leaves the order of the others in each preference list unchanged.
/// - **A lookup** computes `n` scores, each in about a dozen instructions, and at most one logarithm per
///   distinct weight. The first eight entries of a preference list are found four at a time, each batch at
///   the cost of a few lookups. After that, the remaining nodes are sorted.
/// - **Balance** is that of random placement in proportion to the weights. **Disruption** is the exact
///   minimum, even when a weight changes: keys move only to or from that node.
/// - **Memory** is 12 bytes per node and 8 per distinct weight, plus the list of nodes.
///
/// The placement depends only on the hash function and the set of nodes. Weights are compared in integers,
/// with logarithms accurate to 1.4 · 10⁻⁹, so all platforms agree. If two nodes have the same score, the
/// first by name wins.
///
/// ```
/// use quorate_hashring::{Hrw, Node, Weight};
///
/// let mut table = Hrw::default();
/// for (name, weight) in [("small", 1), ("large", 8), ("middle", 3)] {
///     table.add_node(Node::new(name).weighing(Weight::new(weight)?))?;
/// }
/// assert_eq!(table.nodes_for("user/2", 3), ["large", "middle", "small"]);
/// // If the first node is removed, the second gets the key.
/// table.remove_node("large")?;
/// assert_eq!(table.node_for("user/2"), Some("middle"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[doc(alias("Rendezvous", "HighestRandomWeight"))]
#[derive(Clone, PartialEq, Eq)]
pub struct Hrw {
    hashing: Hashing,
    nodes: Nodes,
    /// Groups of nodes with equal weights, the heaviest first. Within a group the greatest raw score wins,
    /// so only the winners need logarithms to be compared.
    groups: Vec<Group>,
    /// A seed per node, ordered by weight and then by name, so that ties go to the first node by name. (Nodes
    /// of different weights never have equal scores.)
    seeds: Vec<u64>,
    /// The node of each seed. A node's *position* is its index in these two lists.
    order: Vec<NodeIx>,
}

/// Omits the seeds of the nodes, which are derived from the secret key.
impl fmt::Debug for Hrw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Hrw")
            .field("hashing", &self.hashing)
            .field("nodes", &self.nodes)
            .finish_non_exhaustive()
    }
}

/// The nodes of one weight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Group {
    weight: u32,
    /// Number of nodes up to and including the last of this group.
    end: u32,
}

impl Hrw {
    /// An empty table.
    pub fn new(hashing: Hashing) -> Self {
        Self { hashing, nodes: Nodes::new(), groups: vec![], seeds: vec![], order: vec![] }
    }

    /// Replaces the nodes. Faster than adding them one by one.
    ///
    /// # Errors
    ///
    /// Never fails: any set of nodes is valid.
    pub fn with_nodes(self, nodes: Nodes) -> Result<Self, AddError> {
        let mut table = Self { nodes, ..Self::new(self.hashing) };
        let mut order: Vec<_> = table.nodes.by_name().collect();
        order.sort_by_key(|(_, node)| Reverse(node.weight()));
        for (index, node) in order {
            table.seeds.push(self.hashing.seed(node));
            table.order.push(index);
        }
        table.regroup();
        Ok(table)
    }

    /// The hash function for keys and nodes.
    pub const fn hashing(&self) -> &Hashing {
        &self.hashing
    }

    fn regroup(&mut self) {
        self.groups.clear();
        for (&index, end) in self.order.iter().zip(1..) {
            let weight = self.nodes.get(index).map_or(1, |node| node.weight().get());
            match self.groups.last_mut() {
                Some(group) if group.weight == weight => group.end = end,
                _ => self.groups.push(Group { weight, end }),
            }
        }
    }

    /// The position of the node with this name and weight, or the position at which to insert it.
    fn search(&self, name: &str, weight: Weight) -> Result<usize, usize> {
        self.order.binary_search_by(|&index| {
            let Some(node) = self.nodes.get(index) else { return Ordering::Less };
            weight.cmp(&node.weight()).then_with(|| node.name().cmp(name))
        })
    }

    /// Inserts a node at its position.
    fn insert_node(&mut self, index: NodeIx, node: &Node) {
        let (Ok(position) | Err(position)) = self.search(node.name(), node.weight());
        self.seeds.insert(position, self.hashing.seed(node));
        self.order.insert(position, index);
    }

    /// Removes a node from its position.
    fn remove_node_at(&mut self, index: NodeIx) {
        if let Some(position) = self.order.iter().position(|&other| other == index) {
            self.seeds.remove(position);
            self.order.remove(position);
        }
    }

    /// For each group, its weight and the raw score and position of each of its nodes.
    #[inline]
    fn raw_scores(&self, hash: KeyHash) -> impl Iterator<Item = (u32, impl Iterator<Item = (u64, usize)>)> {
        let mut start = 0;
        self.groups.iter().map(move |group| {
            let from = start;
            let end = group.end as usize;
            start = end;

            let seeds = self.seeds.get(from..end).unwrap_or_default();
            (group.weight, seeds.iter().map(move |&seed| raw_score(seed, hash)).zip(from..))
        })
    }

    /// The position of the node with the highest score.
    #[inline]
    fn best(&self, hash: KeyHash) -> Option<usize> {
        // The best node of each weight.
        let mut candidates = self.raw_scores(hash).filter_map(|(weight, mut nodes)| {
            let (mut most, mut best) = nodes.next()?;
            for (raw, position) in nodes {
                if raw > most {
                    most = raw;
                    best = position;
                }
            }
            Some((most, best, weight))
        });

        // Weighted scores are needed only if there are several weights.
        let (raw, mut best, weight) = candidates.next()?;
        if let Some(second) = candidates.next() {
            let mut best_score = Score::new(raw, weight);
            for (raw, position, weight) in core::iter::once(second).chain(candidates) {
                if best_score.surely_beats(raw, weight) {
                    continue;
                }
                let score = Score::new(raw, weight);
                if score > best_score {
                    best = position;
                    best_score = score;
                }
            }
        }
        Some(best)
    }

    /// The positions of the `BATCH` best nodes among those that `is_eligible` accepts, in order, padded with
    /// [`NO_NODE`].
    fn best_batch(&self, hash: KeyHash, is_eligible: impl Fn(usize) -> bool) -> [usize; BATCH] {
        let mut of_weights =
            self.raw_scores(hash).map(|(weight, nodes)| (weight, top_scores(nodes, &is_eligible)));
        let Some((weight, first)) = of_weights.next() else { return [NO_NODE; BATCH] };
        let Some(second) = of_weights.next() else { return first.map(|(_, position)| position) };

        // Merge the best nodes of each weight by their weighted scores.
        let mut best = [(Score::NONE, NO_NODE); BATCH];
        for (weight, top) in [(weight, first), second].into_iter().chain(of_weights) {
            for (raw, position) in top {
                let (worst_kept, _) = &best[BATCH - 1];
                if position == NO_NODE || worst_kept.surely_beats(raw, weight) {
                    break;
                }
                insert(&mut best, (Score::new(raw, weight), position));
            }
        }
        best.map(|(_, position)| position)
    }

    fn scores(&self, hash: KeyHash) -> impl Iterator<Item = Score> {
        self.raw_scores(hash).flat_map(|(weight, nodes)| nodes.map(move |(raw, _)| Score::new(raw, weight)))
    }
}

/// The number of preferences to find in one pass.
const BATCH: usize = Walk::BATCH;

/// Marks an unused entry.
const NO_NODE: usize = usize::MAX;

/// The `BATCH` greatest scores with their positions, in descending order, among those that `is_eligible`
/// accepts. (A score of 0 is never included; that node is found when the rest is sorted.)
fn top_scores(
    nodes: impl Iterator<Item = (u64, usize)>,
    is_eligible: impl Fn(usize) -> bool,
) -> [(u64, usize); BATCH] {
    let mut top = [(0, NO_NODE); BATCH];
    for (raw, position) in nodes {
        let (worst_kept, _) = top[BATCH - 1];
        if raw > worst_kept && is_eligible(position) {
            insert(&mut top, (raw, position));
        }
    }
    top
}

/// Inserts a score with its position behind all scores that are at least as good, and drops the last entry.
/// From the insertion point on, each slot swaps with `carried`, which shifts the rest by one.
fn insert<S: Ord + Copy>(top: &mut [(S, usize); BATCH], mut carried: (S, usize)) {
    let mut is_placed = false;
    for slot in top {
        is_placed |= carried.0 > slot.0;
        if is_placed {
            core::mem::swap(slot, &mut carried);
        }
    }
}

/// The score of a node for a hash, before its weight is applied.
#[inline]
fn raw_score(seed: u64, hash: KeyHash) -> u64 {
    mix(seed ^ hash.get())
}

impl Default for Hrw {
    /// An empty table with [`Hashing::default`].
    fn default() -> Self {
        Self::new(Hashing::default())
    }
}

impl Place for Hrw {
    fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    #[inline]
    fn hash(&self, key: &[u8]) -> KeyHash {
        self.hashing.key(key)
    }

    #[inline]
    fn locate(&self, hash: KeyHash) -> Option<NodeIx> {
        self.order.get(self.best(hash)?).copied()
    }

    /// The node with the next lower score.
    fn follow(&self, hash: KeyHash, walk: &mut Walk) -> Option<NodeIx> {
        /// The number of preferences that are found in batches. Beyond that it is cheaper to sort the rest,
        /// which allocates.
        const BATCHED_MAX: usize = 2 * BATCH;

        if walk.len() >= self.nodes.len() {
            return None;
        }
        if let Some(node) = walk.next_in_batch() {
            return Some(node);
        }

        if walk.len() < BATCHED_MAX && walk.ranked.is_empty() {
            let node_at = |position: usize| self.order.get(position).copied();
            let is_unseen = |position| node_at(position).is_some_and(|node| !walk.has_seen(node));
            let top = self.best_batch(hash, is_unseen);
            walk.set_batch(top.into_iter().map_while(node_at));
            if let Some(node) = walk.next_in_batch() {
                return Some(node);
            }
        }

        if walk.ranked.is_empty() {
            walk.rank_scored(&self.nodes, self.scores(hash).zip(self.order.iter().copied()));
        }
        walk.next_ranked()
    }

    fn table_bytes(&self) -> usize {
        size_of_val(self.seeds.as_slice())
            + size_of_val(self.order.as_slice())
            + size_of_val(self.groups.as_slice())
    }
}

impl Elastic for Hrw {
    /// Takes time linear in the number of nodes.
    fn add(&mut self, node: Node) -> Result<NodeIx, AddError> {
        self.add_avoiding(node, &|_| false)
    }

    fn add_avoiding(&mut self, node: Node, is_reserved: &dyn Fn(NodeIx) -> bool) -> Result<NodeIx, AddError> {
        let index = self.nodes.add_avoiding(node.clone(), is_reserved)?;
        self.insert_node(index, &node);
        self.regroup();
        Ok(index)
    }

    /// Takes time linear in the number of nodes.
    fn remove(&mut self, name: &str) -> Result<Node, UnknownNode> {
        let (index, node) = self.nodes.remove(name)?;
        self.remove_node_at(index);
        self.regroup();
        Ok(node)
    }

    /// Takes time linear in the number of nodes, or constant time if the weight is unchanged.
    fn set_weight(&mut self, name: &str, weight: Weight) -> Result<Weight, WeightError> {
        let unknown = WeightError { weight, reason: WeightReason::Unknown };
        let index = self.nodes.find(name).ok_or(unknown)?;
        let before = self.nodes.set_weight(index, weight).ok_or(unknown)?;
        if before == weight {
            return Ok(before);
        }

        self.remove_node_at(index);
        if let Some(node) = self.nodes.get(index).cloned() {
            self.insert_node(index, &node);
        }
        self.regroup();
        Ok(before)
    }

    fn rebuilt_with(&self, nodes: Nodes) -> Option<Self> {
        Self::new(self.hashing).with_nodes(nodes).ok()
    }
}
