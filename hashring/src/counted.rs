//! Tables with numbered nodes: nodes are added and removed only at the end.

use crate::{
    hash::Hashing,
    node::{Node, Weight},
    nodes::{NodeIx, Nodes},
    place::{AddError, AddReason},
};

/// The common part of tables without removal in the middle. A node's index is its number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Counted {
    pub(crate) hashing: Hashing,
    pub(crate) nodes: Nodes,
}

impl Counted {
    pub(crate) fn new(hashing: Hashing) -> Self {
        Self { hashing, nodes: Nodes::new() }
    }

    pub(crate) fn push(&mut self, node: Node) -> Result<NodeIx, AddError> {
        if node.weight() != Weight::ONE {
            let reason = AddReason::Weighted { weight: node.weight() };
            return Err(AddError { node, reason });
        }
        self.nodes.add(node)
    }

    pub(crate) fn pop(&mut self) -> Option<Node> {
        let (_, last) = self.nodes.iter().next_back()?;
        let name = last.shared_name();
        self.nodes.remove(&name).ok().map(|(_, node)| node)
    }

    /// The number of nodes. There are no gaps, so this is also the highest index plus one.
    #[inline]
    pub(crate) fn count(&self) -> u32 {
        u32::try_from(self.nodes.span()).unwrap_or(u32::MAX)
    }
}

/// Defines a table over [`Counted`], given the function that maps a hash to a node's number.
macro_rules! counted_table {
    ($(#[$doc:meta])* $name:ident by $bucket:ident) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct $name(crate::counted::Counted);

        impl $name {
            /// An empty table.
            pub fn new(hashing: crate::Hashing) -> Self {
                Self(crate::counted::Counted::new(hashing))
            }

            /// Replaces the nodes. They are numbered in the order of their indexes.
            ///
            /// # Errors
            ///
            /// Returns the first node whose weight is not 1.
            pub fn with_nodes(self, nodes: crate::Nodes) -> Result<Self, crate::AddError> {
                let mut table = Self::new(self.0.hashing);
                for (_, node) in nodes.iter() {
                    table.push(node.clone())?;
                }
                Ok(table)
            }

            /// The hash function for keys.
            pub const fn hashing(&self) -> &crate::Hashing {
                &self.0.hashing
            }

            /// Adds a node at the end. Of the keys of `n` nodes, `1 / (n + 1)` move to it, and no others.
            ///
            /// # Errors
            ///
            /// Returns the node if its name is taken or its weight is not 1; nothing has changed.
            pub fn push(&mut self, node: crate::Node) -> Result<crate::NodeIx, crate::AddError> {
                self.0.push(node)
            }

            /// Removes the last node. Its keys spread evenly over the others, and no others move. `None` if
            /// the table is empty.
            pub fn pop(&mut self) -> Option<crate::Node> {
                self.0.pop()
            }
        }

        impl crate::Place for $name {
            fn nodes(&self) -> &crate::Nodes {
                &self.0.nodes
            }

            #[inline]
            fn hash(&self, key: &[u8]) -> crate::KeyHash {
                self.0.hashing.key(key)
            }

            #[inline]
            fn locate(&self, hash: crate::KeyHash) -> Option<crate::NodeIx> {
                $bucket(hash, self.0.count()).map(crate::NodeIx::new)
            }

            fn table_bytes(&self) -> usize {
                0
            }
        }
    };
}

pub(crate) use counted_table;
