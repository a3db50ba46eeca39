//! Hash modulo the number of nodes: the baseline that the other tables improve on.

use alloc::vec::Vec;

use crate::{
    hash::{Hashing, KeyHash},
    node::{Node, Weight},
    nodes::{NodeIx, Nodes},
    place::{AddError, AddReason, Elastic, Place, UnknownNode, WeightError, WeightReason},
};

/// Modulo hashing: places a hash on node `hash mod n`, where the `n` nodes are numbered in the order of their
/// names.
///
/// Balance is that of random placement, memory is a list of the nodes, and a lookup is one division. But
/// adding a node moves `n / (n + 1)` of all keys, where `1 / (n + 1)` would be enough, and removing one moves
/// as many. Use it only if the nodes never change, or if nothing is stored on them.
///
/// Four hash functions of the feature `compat` fill only the top 32 or 14 bits of a [`KeyHash`]. If `n` is even, the
/// remainder is that of those bits alone.
///
/// ```
/// use quorate_hashring::{Elastic as _, Hashing, KeyHash, ModN, Node, Place as _};
///
/// let mut table = ModN::new(Hashing::default());
/// for name in ["a", "b", "c", "d"] {
///     table.add(Node::new(name))?;
/// }
/// let before = table.clone();
/// table.add(Node::new("e"))?;
///
/// let hashes = (0..10_000).map(KeyHash::mixed);
/// let moved = hashes.filter(|&hash| table.locate(hash) != before.locate(hash)).count();
/// assert!((7_900..8_100).contains(&moved)); // four of five
/// # Ok::<(), quorate_hashring::AddError>(())
/// ```
#[doc(alias = "Modulo")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModN {
    hashing: Hashing,
    nodes: Nodes,
    /// In the order of their names.
    order: Vec<NodeIx>,
}

impl ModN {
    /// An empty table.
    pub fn new(hashing: Hashing) -> Self {
        Self { hashing, nodes: Nodes::new(), order: Vec::new() }
    }

    /// Replaces the nodes.
    ///
    /// # Errors
    ///
    /// Returns the first node whose weight is not 1.
    pub fn with_nodes(self, nodes: Nodes) -> Result<Self, AddError> {
        check_unweighted(&nodes)?;
        let mut table = Self { nodes, ..self };
        table.rebuild();
        Ok(table)
    }

    /// The hash function for keys and nodes.
    pub const fn hashing(&self) -> &Hashing {
        &self.hashing
    }

    /// The number whose remainder selects the node. A short hash ends in zeros, with which an even number of nodes
    /// would not all get keys. With an odd number, the zeros only permute the nodes, so they stay.
    #[inline]
    fn dividend(&self, hash: KeyHash) -> u64 {
        let unused_bits = self.hashing.unused_bits();
        let is_short = hash.get().trailing_zeros() >= unused_bits; // unlike a salted hash, or the caller's own
        let is_even = self.order.len().is_multiple_of(2);
        if is_short && is_even { hash.get() >> unused_bits } else { hash.get() }
    }

    fn rebuild(&mut self) {
        self.order = self.nodes.by_name().map(|(index, _)| index).collect();
    }
}

impl Place for ModN {
    fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    #[inline]
    fn hash(&self, key: &[u8]) -> KeyHash {
        self.hashing.key(key)
    }

    #[inline]
    fn locate(&self, hash: KeyHash) -> Option<NodeIx> {
        let place = self.dividend(hash).checked_rem(self.order.len() as u64)?;
        self.order.get(usize::try_from(place).ok()?).copied()
    }

    fn table_bytes(&self) -> usize {
        size_of_val(self.order.as_slice())
    }
}

impl Elastic for ModN {
    fn add(&mut self, node: Node) -> Result<NodeIx, AddError> {
        self.add_avoiding(node, &|_| false)
    }

    fn add_avoiding(&mut self, node: Node, is_reserved: &dyn Fn(NodeIx) -> bool) -> Result<NodeIx, AddError> {
        if node.weight() != Weight::ONE {
            let reason = AddReason::Weighted { weight: node.weight() };
            return Err(AddError { node, reason });
        }

        let index = self.nodes.add_avoiding(node, is_reserved)?;
        self.rebuild();
        Ok(index)
    }

    fn remove(&mut self, name: &str) -> Result<Node, UnknownNode> {
        let (_, node) = self.nodes.remove(name)?;
        self.rebuild();
        Ok(node)
    }

    fn set_weight(&mut self, name: &str, weight: Weight) -> Result<Weight, WeightError> {
        unweighted(&self.nodes, name, weight)
    }

    fn rebuilt_with(&self, nodes: Nodes) -> Option<Self> {
        Self::new(self.hashing).with_nodes(nodes).ok()
    }
}

/// `set_weight` for tables without weights: accepts only weight 1 for an existing node.
pub(crate) fn unweighted(nodes: &Nodes, name: &str, weight: Weight) -> Result<Weight, WeightError> {
    let reason = match nodes.find(name) {
        None => WeightReason::Unknown,
        Some(_) if weight == Weight::ONE => return Ok(weight),
        Some(_) => WeightReason::Weighted,
    };
    Err(WeightError { weight, reason })
}

/// Checks that all nodes have weight 1, for tables without weights.
pub(crate) fn check_unweighted(nodes: &Nodes) -> Result<(), AddError> {
    for (_, node) in nodes.iter() {
        let weight = node.weight();
        if weight != Weight::ONE {
            return Err(AddError { node: node.clone(), reason: AddReason::Weighted { weight } });
        }
    }
    Ok(())
}
