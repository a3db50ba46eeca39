//! Consistent hashing with bounded loads: no node gets much more than its share, whatever the keys are.

use alloc::{collections::VecDeque, vec::Vec};

use crate::{
    hash::KeyHash,
    node::{Node, Weight},
    nodes::{NodeIx, Nodes},
    place::{AddError, Elastic, Place, UnknownNode, WeightError},
    walk::Walk,
};

/// The maximum load of a node relative to its fair share, in percent: `c` of consistent hashing with bounded
/// loads (Mirrokni, Thorup and Zadimoghaddam 2018).
///
/// A lower factor means more even loads, but more keys that are not on their first node: about `1 / (c − 1)²`
/// keys move with each change. 125 is a good value. At 100 every node takes exactly its share, rounded up.
#[doc(alias("hash_balance_factor", "BalanceFactor"))]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(try_from = "u32", into = "u32")
)]
pub struct LoadFactor(u32);

impl LoadFactor {
    /// A factor in percent of the fair share.
    ///
    /// # Errors
    ///
    /// The factor is below 100, so some load would fit on no node.
    pub const fn percent(percent: u32) -> Result<Self, LowLoadFactor> {
        if percent < 100 { Err(LowLoadFactor { percent }) } else { Ok(Self(percent)) }
    }

    /// In percent, at least 100.
    pub const fn get(self) -> u32 {
        self.0
    }

    /// The maximum load of a node when all nodes together have `total`: its share by weight, times the
    /// factor, rounded up.
    #[expect(clippy::cast_possible_truncation, reason = "the upper half is checked first")]
    pub const fn capacity(self, total: u64, weight: Weight, weights: u64) -> u64 {
        let share = self.0 as u128 * weight.get() as u128;
        let whole = 100 * weights as u128;
        if whole == 0 {
            return 0;
        }

        // 64 bits of total, 32 of factor and 32 of weight fit into 128.
        let Some(full) = (total as u128 / whole).checked_mul(share) else { return u64::MAX };
        let Some(rest) = (total as u128 % whole).checked_mul(share) else { return u64::MAX };
        let Some(capacity) = full.checked_add(rest.div_ceil(whole)) else { return u64::MAX };
        if capacity >> 64 == 0 { capacity as u64 } else { u64::MAX }
    }
}

impl TryFrom<u32> for LoadFactor {
    type Error = LowLoadFactor;

    fn try_from(percent: u32) -> Result<Self, LowLoadFactor> {
        Self::percent(percent)
    }
}

impl From<LoadFactor> for u32 {
    fn from(factor: LoadFactor) -> Self {
        factor.0
    }
}

/// A load factor must be at least 100 percent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a load factor must be at least 100 percent, not {percent}")]
pub struct LowLoadFactor {
    /// The rejected value.
    pub percent: u32,
}

/// Consistent hashing with bounded loads: wraps a table, and sends a key to the first node in its preference
/// list that has spare capacity. A *load* is one unit of work, such as a request or a connection.
///
/// With `m` loads in the table, a node of weight `w` out of a total weight `W` accepts another load only
/// while it has fewer than `⌈c · (m + 1) · w / W⌉`. These capacities add up to more than `m`, so some node
/// always has spare capacity. Assigned loads stay in place. After a load is released or a node is added, some
/// nodes may therefore be above their capacity; they accept nothing until they are below it.
///
/// The table decides where a *new* load goes. To find it again, remember the node, or query the nodes in the
/// order of [`preferences`](crate::PlaceExt::preferences). Use this table for load balancing, where any node
/// can serve any key and the owner is only preferable, for example because of its cache. A lookup takes one
/// extra step per full node. Memory is one number per node.
///
/// ```
/// use quorate_hashring::{Bounded, Elastic as _, Hashing, ModN, Node, bounded::LoadFactor};
///
/// let mut nodes = ModN::new(Hashing::default()); // or any other table
/// for name in ["a", "b", "c", "d"] {
///     nodes.add(Node::new(name))?;
/// }
/// let mut bounded = Bounded::new(nodes, LoadFactor::percent(125)?);
/// for _ in 0..100 {
///     bounded.assign(b"a hot key");
/// }
/// let most = bounded.loads().map(|(_, load)| load).max();
/// assert_eq!(most, Some(32)); // the average is 25
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[doc(alias("BoundedLoads", "CHBL"))]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bounded<P> {
    place: P,
    factor: LoadFactor,
    weights: u64,
    /// By index.
    loads: Vec<u64>,
    total: u64,
    /// The removed nodes with unreleased loads, oldest first. New nodes get other indexes.
    removed: VecDeque<Removed>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Removed {
    index: NodeIx,
    unreleased: u64,
}

/// How many removed nodes keep their indexes. Callers need not release the loads of a removed node, so there
/// must be a limit.
const REMOVED_MAX: usize = 1_024;

impl<P: Place> Bounded<P> {
    /// Wraps a table; all loads are 0.
    pub fn new(place: P, factor: LoadFactor) -> Self {
        let weights = place.nodes().weight();
        let loads = alloc::vec![0; place.nodes().span()];
        Self { place, factor, weights, loads, total: 0, removed: VecDeque::new() }
    }

    /// The underlying table.
    pub const fn place(&self) -> &P {
        &self.place
    }

    /// The load factor.
    pub const fn factor(&self) -> LoadFactor {
        self.factor
    }

    /// The sum of all loads.
    pub const fn total(&self) -> u64 {
        self.total
    }

    /// The load of a node; 0 if there is no such node.
    pub fn load(&self, node: NodeIx) -> u64 {
        self.loads.get(node.index()).copied().unwrap_or(0)
    }

    /// The load of each node.
    pub fn loads(&self) -> impl Iterator<Item = (NodeIx, u64)> {
        self.place.nodes().iter().map(|(index, _)| (index, self.load(index)))
    }

    /// The maximum load of a node if one more load is added to the table; 0 if there is no such node.
    pub fn capacity(&self, node: NodeIx) -> u64 {
        let next = self.total.saturating_add(1);
        let Some(node) = self.place.nodes().get(node) else { return 0 };
        self.factor.capacity(next, node.weight(), self.weights)
    }

    /// The node that a new load of this key would go to. `None` if there are no nodes, or if the table is a
    /// [`Slots`](crate::Slots) and all replicas of the key's slot are full.
    pub fn locate(&self, key: &[u8]) -> Option<NodeIx> {
        self.locate_hash(self.place.hash(key))
    }

    /// Like [`Bounded::locate`], for a hash.
    pub fn locate_hash(&self, hash: KeyHash) -> Option<NodeIx> {
        let mut walk = Walk::new();
        loop {
            let node = self.place.follow(hash, &mut walk)?;
            if self.load(node) < self.capacity(node) {
                return Some(node);
            }
        }
    }

    /// Assigns a load for this key and returns its node.
    pub fn assign(&mut self, key: &[u8]) -> Option<NodeIx> {
        self.assign_hash(self.place.hash(key))
    }

    /// Like [`Bounded::assign`], for a hash.
    pub fn assign_hash(&mut self, hash: KeyHash) -> Option<NodeIx> {
        let node = self.locate_hash(hash)?;
        *self.loads.get_mut(node.index())? += 1;
        self.total += 1;
        Some(node)
    }

    /// Removes one load from a node.
    ///
    /// # Errors
    ///
    /// The node has no load, or was [removed](Bounded::remove). No load has changed.
    pub fn release(&mut self, node: NodeIx) -> Result<(), NoLoad> {
        let Some(load) = self.loads.get_mut(node.index()).filter(|load| **load > 0) else {
            self.release_removed(node);
            return Err(NoLoad { node });
        };

        *load -= 1;
        self.total -= 1;
        Ok(())
    }

    /// Frees the index of a removed node with its last load.
    #[cold]
    fn release_removed(&mut self, node: NodeIx) {
        self.removed.retain_mut(|removed| {
            if removed.index == node {
                removed.unreleased -= 1;
            }
            removed.unreleased > 0
        });
    }
}

impl<P: Elastic> Bounded<P> {
    /// Adds a node with a load of 0.
    ///
    /// # Errors
    ///
    /// The error of the underlying table; nothing has changed.
    pub fn add(&mut self, node: Node) -> Result<NodeIx, AddError> {
        let is_reserved = |index| self.removed.iter().any(|removed| removed.index == index);
        let index = self.place.add_avoiding(node, &is_reserved)?;
        self.loads.resize(self.place.nodes().span(), 0);
        self.weights = self.place.nodes().weight();
        Ok(index)
    }

    /// Removes the node with this name and returns its load. Its loads are removed from the table; assign
    /// their keys again.
    ///
    /// Requests that are still in flight on it may be [released](Bounded::release) later, which changes no
    /// load. No new node gets its index until all of them are released. At most 1,024 indexes are reserved
    /// like this; beyond that, the oldest one is reused.
    ///
    /// # Errors
    ///
    /// No node has that name; nothing has changed.
    pub fn remove(&mut self, name: &str) -> Result<(Node, u64), UnknownNode> {
        let index = self.place.nodes().find(name).ok_or(UnknownNode)?;
        let node = self.place.remove(name)?;
        let load = self.loads.get_mut(index.index()).map_or(0, core::mem::take);
        self.total -= load;

        if load > 0 {
            self.removed.push_back(Removed { index, unreleased: load });
        }
        if self.removed.len() > REMOVED_MAX {
            self.removed.pop_front();
        }

        self.loads.truncate(self.place.nodes().span());
        self.weights = self.place.nodes().weight();
        Ok((node, load))
    }

    /// Changes the weight of a node and returns the old one. Assigned loads stay in place.
    ///
    /// # Errors
    ///
    /// The error of the underlying table; nothing has changed.
    pub fn set_weight(&mut self, name: &str, weight: Weight) -> Result<Weight, WeightError> {
        let before = self.place.set_weight(name, weight)?;
        self.weights = self.place.nodes().weight();
        Ok(before)
    }

    /// The nodes.
    pub fn nodes(&self) -> &Nodes {
        self.place.nodes()
    }
}

/// The node has no load to release; no load has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the node {node} has no load to release")]
pub struct NoLoad {
    /// The node.
    pub node: NodeIx,
}
