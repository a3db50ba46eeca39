//! The traits that tables implement.

use alloc::{boxed::Box, sync::Arc};

use crate::{
    hash::KeyHash,
    node::{Node, Weight},
    nodes::{NodeIx, Nodes},
    spread::{Rule, RuleError},
    walk::{Preferences, Walk},
};

/// A placement algorithm with its nodes, called a table: maps keys to nodes. It is object-safe; [`PlaceExt`]
/// has the methods that are not.
#[doc(alias("Placement", "ConsistentHash"))]
pub trait Place {
    /// The nodes of the table.
    fn nodes(&self) -> &Nodes;

    /// Hashes a key with the hash function of this table.
    fn hash(&self, key: &[u8]) -> KeyHash;

    /// The node of a hash. `None` exactly if there are no nodes.
    fn locate(&self, hash: KeyHash) -> Option<NodeIx>;

    /// The next node in the preference list of a hash. Each node comes once, and the first is the result of
    /// [`Place::locate`]. Returns `None` after all [`Place::nodes`], or, in [`Slots`](crate::Slots), after
    /// the replicas of the slot.
    ///
    /// The default implementation rehashes the key, and skips nodes that it has already returned. For the
    /// first `k` of `n` nodes, adding a node then moves a fraction of `(k − 1) / 2n` more replicas than the
    /// minimum: the list takes more than `k` hashes, and a new node that gets two of them may displace two
    /// nodes. [`Ring`](crate::Ring) and [`Hrw`](crate::Hrw) rank all nodes for each key instead, and reach
    /// the minimum.
    fn follow(&self, hash: KeyHash, walk: &mut Walk) -> Option<NodeIx> {
        walk.salted(self.nodes(), hash, |hash| self.locate(hash))
    }

    /// The memory that lookups read besides the list of nodes, in bytes: tokens, tables and scores. Unused
    /// capacity does not count.
    fn table_bytes(&self) -> usize;

    /// Checks that the table can place replicas by a rule. The default accepts every rule, which is right if each
    /// preference list has all nodes.
    ///
    /// # Errors
    ///
    /// The preference lists may lack the nodes that the rule needs, as those of [`Slots`](crate::Slots) can.
    fn check_rule(&self, rule: &Rule) -> Result<(), RuleError> {
        let _ = rule;
        Ok(())
    }

    /// The node of a key. `None` exactly if there are no nodes.
    #[inline]
    fn owner(&self, key: &[u8]) -> Option<&Node> {
        self.nodes().get(self.locate(self.hash(key))?)
    }
}

/// Methods that every [`Place`] has.
pub trait PlaceExt: Place {
    /// The preference list of a key: all nodes in the order of preference, its owner first. Allocates from
    /// the ninth node on.
    #[doc(alias = "preference_list")]
    fn preferences(&self, key: &[u8]) -> Preferences<'_, Self> {
        self.preferences_of(self.hash(key))
    }

    /// Like [`PlaceExt::preferences`], for a hash.
    fn preferences_of(&self, hash: KeyHash) -> Preferences<'_, Self> {
        Preferences::new(self, hash)
    }
}

impl<P: Place + ?Sized> PlaceExt for P {}

/// A table that supports adding and removing any node.
pub trait Elastic: Place {
    /// Adds a node.
    ///
    /// # Errors
    ///
    /// Returns the node if the table cannot take it: see [`AddReason`]. Nothing has changed.
    fn add(&mut self, node: Node) -> Result<NodeIx, AddError>;

    /// Adds a node at an index that is not reserved. [`Bounded`](crate::Bounded) reserves those of removed
    /// nodes whose loads may still be released. [`NodeMap::set_nodes`](crate::NodeMap::set_nodes) needs it to keep
    /// the index of a node whose failure domains change.
    ///
    /// The default ignores reservations. For a table of your own, implement it with [`Nodes::add_avoiding`].
    ///
    /// # Errors
    ///
    /// As for [`Elastic::add`].
    fn add_avoiding(&mut self, node: Node, is_reserved: &dyn Fn(NodeIx) -> bool) -> Result<NodeIx, AddError> {
        let _ = is_reserved;
        self.add(node)
    }

    /// Removes the node with this name.
    ///
    /// # Errors
    ///
    /// No node has that name; nothing has changed.
    fn remove(&mut self, name: &str) -> Result<Node, UnknownNode>;

    /// Changes the weight of the node with this name and returns the old one.
    ///
    /// # Errors
    ///
    /// See [`WeightReason`]; nothing has changed.
    fn set_weight(&mut self, name: &str, weight: Weight) -> Result<Weight, WeightError>;

    /// Builds a table with the same settings and these nodes, at their indexes, for
    /// [`NodeMap::set_nodes`](crate::NodeMap::set_nodes). It must equal the result of making the changes one by
    /// one.
    ///
    /// Returns `None` if they should be made one by one: because that is faster, because the placement depends
    /// on their order, or because one of them would fail. The default always returns `None`.
    fn rebuilt_with(&self, nodes: Nodes) -> Option<Self>
    where
        Self: Sized,
    {
        let _ = nodes;
        None
    }
}

/// The node cannot be added; the table is unchanged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the node {:?} cannot be added: {reason}", .node.name())]
pub struct AddError {
    /// The rejected node.
    pub node: Node,
    /// The reason.
    pub reason: AddReason,
}

/// Why a node cannot be added.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AddReason {
    /// The name is taken.
    #[error("the name is taken")]
    Duplicate,
    /// The table does not support weights.
    #[error("this table takes nodes of weight 1 only, not {weight}")]
    Weighted {
        /// The weight of the node.
        weight: Weight,
    },
    /// The table is full.
    #[error("the table can have at most {max} nodes")]
    TooManyNodes {
        /// The maximum number of nodes.
        max: u32,
    },
    /// All nodes together would have too many tokens.
    #[error("the nodes would have {wanted} tokens; at most {max} are allowed")]
    TooManyTokens {
        /// The number of tokens that there would be.
        wanted: u64,
        /// The maximum number of tokens.
        max: u64,
    },
    /// The tokens are within the limit, but the memory for building the table cannot be allocated.
    #[error("there is not enough memory for {tokens} tokens")]
    OutOfMemory {
        /// The number of tokens that there would be.
        tokens: u64,
    },
}

/// No node has that name; nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("there is no node of that name")]
pub struct UnknownNode;

/// The weight cannot be changed; the table is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the weight cannot be {weight}: {reason}")]
pub struct WeightError {
    /// The rejected weight.
    pub weight: Weight,
    /// The reason.
    pub reason: WeightReason,
}

/// Why a weight cannot be changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum WeightReason {
    /// No node has that name.
    #[error("there is no node of that name")]
    Unknown,
    /// The table does not support weights.
    #[error("this table takes nodes of weight 1 only")]
    Weighted,
    /// The node has explicit tokens, which a weight does not affect.
    #[error("its tokens were given explicitly, so its weight has no effect")]
    Given,
    /// All nodes together would have too many tokens.
    #[error("the nodes would have {wanted} tokens; at most {max} are allowed")]
    TooManyTokens {
        /// The number of tokens that there would be.
        wanted: u64,
        /// The maximum number of tokens.
        max: u64,
    },
    /// The tokens are within the limit, but the memory for building the table cannot be allocated.
    #[error("there is not enough memory for {tokens} tokens")]
    OutOfMemory {
        /// The number of tokens that there would be.
        tokens: u64,
    },
}

macro_rules! through {
    ($($pointer:ty),*) => {$(
        impl<P: Place + ?Sized> Place for $pointer {
            fn nodes(&self) -> &Nodes {
                (**self).nodes()
            }

            fn hash(&self, key: &[u8]) -> KeyHash {
                (**self).hash(key)
            }

            #[inline]
            fn locate(&self, hash: KeyHash) -> Option<NodeIx> {
                (**self).locate(hash)
            }

            fn follow(&self, hash: KeyHash, walk: &mut Walk) -> Option<NodeIx> {
                (**self).follow(hash, walk)
            }

            fn table_bytes(&self) -> usize {
                (**self).table_bytes()
            }

            fn check_rule(&self, rule: &Rule) -> Result<(), RuleError> {
                (**self).check_rule(rule)
            }

            fn owner(&self, key: &[u8]) -> Option<&Node> {
                (**self).owner(key)
            }
        }
    )*};
}

through!(&P, Box<P>, Arc<P>);
