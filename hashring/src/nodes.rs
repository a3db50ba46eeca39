//! The nodes of a table.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec::Vec,
};
use core::fmt;

use crate::{
    node::{Node, Weight},
    place::{AddError, AddReason, UnknownNode},
};

/// The index of a node within one table. It does not change while the node is in the table. A new node gets
/// the lowest free index. In a [`Bounded`](crate::Bounded), the index of a removed node is not free until its
/// loads are released.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeIx(u32);

impl NodeIx {
    /// The index with this number.
    pub const fn new(index: u32) -> Self {
        Self(index)
    }

    /// The number.
    pub const fn get(self) -> u32 {
        self.0
    }

    /// The number as a `usize`, to index arrays.
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

impl fmt::Display for NodeIx {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", self.0)
    }
}

/// The nodes of a table, each with a unique name and a [`NodeIx`].
///
/// Two lists are equal if the same nodes have the same indexes.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Nodes {
    /// By index. The last entry is never vacant.
    slots: Vec<Option<Node>>,
    vacant: BTreeSet<u32>,
    by_name: BTreeMap<Arc<str>, NodeIx>,
}

impl fmt::Debug for Nodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter().map(|(index, node)| (index.get(), node))).finish()
    }
}

impl Nodes {
    /// The maximum number of nodes.
    pub const COUNT_MAX: usize = u32::MAX as usize;

    /// An empty list.
    pub fn new() -> Self {
        Self::default()
    }

    /// A list of these nodes, with consecutive indexes.
    ///
    /// # Errors
    ///
    /// Returns the first node whose name is taken.
    pub fn of(nodes: impl IntoIterator<Item = Node>) -> Result<Self, AddError> {
        let mut all = Self::new();
        for node in nodes {
            all.add(node)?;
        }
        Ok(all)
    }

    /// The number of nodes.
    pub fn len(&self) -> usize {
        self.by_name.len()
    }

    /// Whether the list is empty.
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// The highest index plus one: the length of an array that has an entry for each node.
    pub fn span(&self) -> usize {
        self.slots.len()
    }

    /// The node at an index.
    #[inline]
    pub fn get(&self, index: NodeIx) -> Option<&Node> {
        self.slots.get(index.index())?.as_ref()
    }

    /// The index of the node with this name.
    pub fn find(&self, name: &str) -> Option<NodeIx> {
        self.by_name.get(name).copied()
    }

    /// All nodes, ordered by index.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (NodeIx, &Node)> {
        self.slots.iter().enumerate().filter_map(|(position, slot)| {
            let index = NodeIx(u32::try_from(position).unwrap_or(u32::MAX));
            Some((index, slot.as_ref()?))
        })
    }

    /// All nodes, ordered by name. This order does not depend on the order of insertion.
    pub fn by_name(&self) -> impl DoubleEndedIterator<Item = (NodeIx, &Node)> {
        self.by_name.values().filter_map(|&index| Some((index, self.get(index)?)))
    }

    /// The sum of all weights.
    pub fn weight(&self) -> u64 {
        self.iter().map(|(_, node)| u64::from(node.weight().get())).sum()
    }

    /// Compares two nodes by name. Indexes without a node come last, in numeric order.
    pub fn cmp_names(&self, a: NodeIx, b: NodeIx) -> core::cmp::Ordering {
        // The flag says that there is no node; `false` sorts first.
        let sort_key = |index| match self.get(index) {
            Some(node) => (false, node.name()),
            None => (true, ""),
        };
        sort_key(a).cmp(&sort_key(b)).then(a.cmp(&b))
    }

    /// Adds a node at the lowest free index.
    ///
    /// # Errors
    ///
    /// Returns the node if its name is taken or there is no free index; nothing has changed.
    pub fn add(&mut self, node: Node) -> Result<NodeIx, AddError> {
        self.add_avoiding(node, &|_| false)
    }

    /// Adds a node at the lowest free index that is not reserved. Reserve only a few indexes, because each
    /// one that is skipped takes memory.
    ///
    /// # Errors
    ///
    /// As for [`Nodes::add`].
    pub fn add_avoiding(
        &mut self,
        node: Node,
        is_reserved: &dyn Fn(NodeIx) -> bool,
    ) -> Result<NodeIx, AddError> {
        if self.by_name.contains_key(node.name()) {
            return Err(AddError { node, reason: AddReason::Duplicate });
        }

        let span = u32::try_from(self.slots.len()).unwrap_or(u32::MAX);
        let mut free = self.vacant.iter().copied().chain(span..u32::MAX).map(NodeIx);
        let Some(index) = free.find(|index| !is_reserved(*index)) else {
            return Err(AddError { node, reason: AddReason::TooManyNodes { max: u32::MAX } });
        };

        self.by_name.insert(node.shared_name(), index);
        self.vacant.remove(&index.0);
        if let Some(slot) = self.slots.get_mut(index.index()) {
            *slot = Some(node);
        } else {
            self.vacant.extend(span..index.0);
            self.slots.resize(index.index(), None);
            self.slots.push(Some(node));
        }
        Ok(index)
    }

    /// Removes the node with this name and frees its index.
    ///
    /// # Errors
    ///
    /// No node has that name; nothing has changed.
    pub fn remove(&mut self, name: &str) -> Result<(NodeIx, Node), UnknownNode> {
        let index = self.by_name.remove(name).ok_or(UnknownNode)?;
        let node = self.slots.get_mut(index.index()).and_then(Option::take).ok_or(UnknownNode)?;

        self.vacant.insert(index.0);
        while let Some(None) = self.slots.last() {
            self.slots.pop();
            self.vacant.pop_last();
        }
        Ok((index, node))
    }

    /// Changes the weight of a node and returns the old one; `None` if there is no such node.
    pub fn set_weight(&mut self, index: NodeIx, weight: Weight) -> Option<Weight> {
        let node = self.slots.get_mut(index.index())?.as_mut()?;
        Some(node.set_weight(weight))
    }

    /// Replaces the node at an index by one with the same name.
    pub(crate) fn replace(&mut self, index: NodeIx, node: Node) {
        if let Some(slot) = self.slots.get_mut(index.index()) {
            *slot = Some(node);
        }
    }

    /// Rejects the last node if there are more than `max`.
    #[cfg(feature = "tables")]
    pub(crate) fn check_count(&self, max: u32) -> Result<(), AddError> {
        match self.iter().next_back() {
            Some((_, last)) if self.len() > max as usize => {
                Err(AddError { node: last.clone(), reason: AddReason::TooManyNodes { max } })
            }
            _ => Ok(()),
        }
    }

    /// The entry of each index, from 0 on. The last one is a node.
    #[cfg(feature = "serde")]
    pub(crate) fn slots(&self) -> &[Option<Node>] {
        &self.slots
    }

    /// Restores a list from the entry of each index.
    #[cfg(feature = "serde")]
    pub(crate) fn from_slots(slots: Vec<Option<Node>>) -> Result<Self, InvalidNodes> {
        if slots.len() > Self::COUNT_MAX {
            return Err(InvalidNodes::TooMany);
        }
        if let Some(None) = slots.last() {
            return Err(InvalidNodes::VacantEnd);
        }

        let mut nodes = Self { slots, ..Self::default() };
        for (slot, index) in nodes.slots.iter().zip(0..) {
            let Some(node) = slot else {
                nodes.vacant.insert(index);
                continue;
            };
            let previous = nodes.by_name.insert(node.shared_name(), NodeIx(index));
            if previous.is_some() {
                return Err(InvalidNodes::Duplicate(node.shared_name()));
            }
        }
        Ok(nodes)
    }
}

/// Why a serialized list of nodes is invalid.
#[cfg(feature = "serde")]
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InvalidNodes {
    /// Two nodes have the same name.
    #[error("two nodes are named {0:?}")]
    Duplicate(Arc<str>),
    /// The last index has no node.
    #[error("the last index has no node")]
    VacantEnd,
    /// There are more than [`Nodes::COUNT_MAX`] indexes.
    #[error("there are more than 4294967295 nodes")]
    TooMany,
}
