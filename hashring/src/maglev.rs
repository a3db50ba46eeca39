//! Maglev hashing (Eisenbud et al. 2016, section 3.4): a table of slots with a lookup of one read.

mod fill;
mod size;

use alloc::{boxed::Box, vec::Vec};
use core::fmt;

use self::fill::{Permutation, fill};
pub use self::size::{MaglevSize, MaglevSizeError};
use crate::{
    hash::{Hashing, KeyHash},
    node::{Node, Weight},
    nodes::{NodeIx, Nodes},
    place::{AddError, AddReason, Elastic, Place, UnknownNode, WeightError, WeightReason},
};

/// Maglev hashing: a lookup table of many slots. Each node has its own permutation of the slots, and the
/// nodes take turns claiming their next free one.
///
/// - **Choose it** to spread load over servers that keep little state per key, as in load balancers and
///   caches in front of other caches. Nodes may have weights. If every unnecessary move is expensive, use
///   [`Anchor`](crate::Anchor) or [`Hrw`](crate::Hrw).
/// - **A lookup** takes a multiplication and a read, whatever the nodes and weights. **Memory** is 2 bytes
///   per slot, or 4 with more than 65,536 nodes. Each change of a node rebuilds the table in about
///   `slots · ln slots` steps.
/// - **Balance**: nodes of equal weight have the same number of slots to within one. Every node has at least
///   one slot. With a hundred slots per node, the shares of weighted nodes are accurate to one slot plus one
///   percent.
/// - **Disruption** is above the minimum: some slots also move between nodes that stay. With a hundred slots
///   per node, that affects a few slots in a thousand.
///
/// The placement depends only on the hash function, the size and the set of nodes, not on their order or
/// history.
///
/// ```
/// use quorate_hashring::{Maglev, Node, Weight};
///
/// let mut table = Maglev::default();
/// table.add_node("small")?;
/// let large = table.add_node(Node::new("large").weighing(Weight::new(3)?))?;
/// assert_eq!(table.slots_of(large), 49_152); // of 65,537
/// assert_eq!(table.node_for("10.0.0.8:51324"), Some("large"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, PartialEq, Eq)]
pub struct Maglev {
    dialect: Dialect,
    hashing: Hashing,
    size: MaglevSize,
    nodes: Nodes,
    slots: Slots,
}

/// Omits the lookup table.
impl fmt::Debug for Maglev {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Maglev")
            .field("dialect", &self.dialect)
            .field("hashing", &self.hashing)
            .field("size", &self.size)
            .field("nodes", &self.nodes)
            .finish_non_exhaustive()
    }
}

/// How a 64-bit hash selects a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(rename_all = "lowercase"))]
pub(crate) enum Dialect {
    /// By its upper bits.
    Native,
    /// By the remainder, with a separate hash of the name for each number.
    #[cfg(feature = "compat")]
    Envoy,
}

/// The node index of each slot; empty if there are no nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Slots {
    Narrow(Box<[u16]>),
    Wide(Box<[u32]>),
}

impl Slots {
    fn none() -> Self {
        Self::Narrow(Box::default())
    }

    fn new(slots: Vec<u32>) -> Self {
        match slots.iter().map(|&node| u16::try_from(node)).collect() {
            Ok(narrow) => Self::Narrow(narrow),
            Err(_) => Self::Wide(slots.into_boxed_slice()),
        }
    }

    #[inline]
    fn get(&self, slot: usize) -> Option<NodeIx> {
        match self {
            Self::Narrow(slots) => slots.get(slot).map(|&node| NodeIx::new(node.into())),
            Self::Wide(slots) => slots.get(slot).map(|&node| NodeIx::new(node)),
        }
    }
}

impl Maglev {
    /// An empty table.
    pub fn new(hashing: Hashing, size: MaglevSize) -> Self {
        Self { dialect: Dialect::Native, hashing, size, nodes: Nodes::new(), slots: Slots::none() }
    }

    /// An empty table that places keys like Envoy's Maglev load balancer. Name the nodes as Envoy hashes
    /// them; by default that is the address of the host (`127.0.0.1:80`). Like Envoy, it uses XXH64, selects
    /// slots by remainder, and adds weights as floats.
    #[cfg(feature = "compat")]
    pub fn envoy(size: MaglevSize) -> Self {
        let hashing = Hashing::Xxh64 { seed: 0 };
        Self { dialect: Dialect::Envoy, ..Self::new(hashing, size) }
    }

    /// Replaces the nodes. This builds the lookup table once, whereas adding nodes one by one rebuilds it
    /// each time.
    ///
    /// # Errors
    ///
    /// Returns the last node if there are more nodes than slots.
    pub fn with_nodes(self, nodes: Nodes) -> Result<Self, AddError> {
        nodes.check_count(self.size.get())?;

        let mut table = Self { nodes, ..self };
        table.refill();
        Ok(table)
    }

    /// The hash function for keys and nodes.
    pub const fn hashing(&self) -> &Hashing {
        &self.hashing
    }

    /// The number of slots.
    pub const fn size(&self) -> MaglevSize {
        self.size
    }

    /// The number of slots of a node. Takes time linear in the number of slots.
    pub fn slots_of(&self, node: NodeIx) -> usize {
        (0..self.size.get() as usize).filter(|&slot| self.slots.get(slot) == Some(node)).count()
    }

    #[cfg(feature = "serde")]
    pub(crate) const fn dialect(&self) -> Dialect {
        self.dialect
    }

    fn refill(&mut self) {
        if self.nodes.is_empty() {
            self.slots = Slots::none();
            return;
        }

        // Nodes take turns in the order of their names, so that the result does not depend on their indexes.
        let permutations = self.nodes.by_name().map(|(index, node)| self.permutation(index, node)).collect();
        self.slots = Slots::new(match self.dialect {
            Dialect::Native => fill(self.size, permutations),
            #[cfg(feature = "compat")]
            Dialect::Envoy => fill::fill_as_envoy(self.size, permutations),
        });
    }

    fn permutation(&self, index: NodeIx, node: &Node) -> Permutation {
        let size = self.size.get();
        let (offset, skip) = match self.dialect {
            Dialect::Native => {
                let first = KeyHash::new(self.hashing.token(node.name(), 0));
                let second = KeyHash::new(self.hashing.token(node.name(), 1));
                (first.scaled(size), second.scaled(size - 1) + 1)
            }
            #[cfg(feature = "compat")]
            Dialect::Envoy => {
                let [first, second] = [0, 1].map(|seed| Hashing::Xxh64 { seed }.key(node.name().as_bytes()));
                (remainder(first, size), remainder(second, size - 1) + 1)
            }
        };
        Permutation { node: index.get(), offset, skip, weight: node.weight().get() }
    }
}

/// The remainder of a hash; 0 if `by` is 0.
#[cfg(feature = "compat")]
#[inline]
fn remainder(hash: KeyHash, by: u32) -> u32 {
    let remainder = hash.get().checked_rem(by.into()).unwrap_or(0);
    u32::try_from(remainder).unwrap_or(0)
}

impl Default for Maglev {
    /// An empty table with [`Hashing::default`] and [`MaglevSize::SMALL`].
    fn default() -> Self {
        Self::new(Hashing::default(), MaglevSize::SMALL)
    }
}

impl Place for Maglev {
    fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    #[inline]
    fn hash(&self, key: &[u8]) -> KeyHash {
        self.hashing.key(key)
    }

    #[inline]
    fn locate(&self, hash: KeyHash) -> Option<NodeIx> {
        let slot = match self.dialect {
            Dialect::Native => hash.scaled(self.size.get()),
            #[cfg(feature = "compat")]
            Dialect::Envoy => remainder(hash, self.size.get()),
        };
        self.slots.get(slot as usize)
    }

    fn table_bytes(&self) -> usize {
        match &self.slots {
            Slots::Narrow(slots) => size_of_val(&**slots),
            Slots::Wide(slots) => size_of_val(&**slots),
        }
    }
}

/// Each change rebuilds the lookup table. Setting an unchanged weight does not.
impl Elastic for Maglev {
    fn add(&mut self, node: Node) -> Result<NodeIx, AddError> {
        self.add_avoiding(node, &|_| false)
    }

    fn add_avoiding(&mut self, node: Node, is_reserved: &dyn Fn(NodeIx) -> bool) -> Result<NodeIx, AddError> {
        let max = self.size.get();
        if self.nodes.len() >= max as usize && self.nodes.find(node.name()).is_none() {
            return Err(AddError { node, reason: AddReason::TooManyNodes { max } });
        }

        let index = self.nodes.add_avoiding(node, is_reserved)?;
        self.refill();
        Ok(index)
    }

    fn remove(&mut self, name: &str) -> Result<Node, UnknownNode> {
        let (_, node) = self.nodes.remove(name)?;
        self.refill();
        Ok(node)
    }

    fn set_weight(&mut self, name: &str, weight: Weight) -> Result<Weight, WeightError> {
        let unknown = WeightError { weight, reason: WeightReason::Unknown };
        let index = self.nodes.find(name).ok_or(unknown)?;
        let before = self.nodes.set_weight(index, weight).ok_or(unknown)?;
        if before != weight {
            self.refill();
        }
        Ok(before)
    }

    fn rebuilt_with(&self, nodes: Nodes) -> Option<Self> {
        let empty = Self { dialect: self.dialect, ..Self::new(self.hashing, self.size) };
        empty.with_nodes(nodes).ok()
    }
}
