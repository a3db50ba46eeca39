//! Restores an `Anchor` from its history.

use super::Anchor;
use crate::{
    mod_n::check_unweighted,
    node::Node,
    nodes::{NodeIx, Nodes},
    place::AddError,
};

impl Anchor {
    /// The node of each bucket that is in use, and `None` for removed ones.
    pub(crate) fn in_use(&self) -> impl Iterator<Item = Option<NodeIx>> {
        let mut nodes = alloc::vec![None; self.buckets.len()];
        for (index, _) in self.nodes.iter() {
            let bucket =
                self.bucket_of_node.get(index.index()).and_then(|&bucket| nodes.get_mut(bucket as usize));
            if let Some(bucket) = bucket {
                *bucket = Some(index);
            }
        }
        nodes.into_iter()
    }

    /// The removed buckets, in the order of removal.
    pub(crate) fn removed(&self) -> alloc::vec::Vec<u32> {
        self.removed.clone()
    }

    /// Restores an empty table by adding all buckets and removing some.
    pub(crate) fn restored(
        mut self,
        nodes: Nodes,
        buckets: &[Option<NodeIx>],
        removed: &[u32],
    ) -> Result<Self, InvalidAnchor> {
        check_unweighted(&nodes)?;
        if buckets.len() > self.nodes_max() as usize {
            return Err(InvalidAnchor::TooManyBuckets { max: self.nodes_max() });
        }

        self.bucket_of_node.resize(nodes.span(), u32::MAX);
        for (bucket, &node) in (0..).zip(buckets) {
            // A removed bucket gets its entry when it is removed below.
            self.append(node.unwrap_or(NodeIx::new(u32::MAX)));
            let Some(node) = node else { continue };
            let is_unplaced = self.bucket_of_node.get(node.index()) == Some(&u32::MAX);
            if !is_unplaced || nodes.get(node).is_none() {
                return Err(InvalidAnchor::NotItsNode { bucket });
            }
            self.set_bucket(node, bucket);
        }

        let unplaced =
            nodes.iter().find(|(index, _)| self.bucket_of_node.get(index.index()) == Some(&u32::MAX));
        if let Some((_, node)) = unplaced {
            return Err(InvalidAnchor::Nowhere { node: node.clone() });
        }

        // If the last bucket had been removed first, it would no longer exist.
        let is_last = |bucket: u32| u64::from(bucket) + 1 == buckets.len() as u64;
        if let Some(&last) = removed.first().filter(|&&first| is_last(first)) {
            return Err(InvalidAnchor::NotRemoved { bucket: last });
        }
        for &bucket in removed {
            let is_vacant = buckets.get(bucket as usize).is_some_and(Option::is_none);
            let is_there = self.buckets.get(bucket as usize).is_some_and(|bucket| bucket.remaining == 0);
            if !is_vacant || !is_there {
                return Err(InvalidAnchor::NotRemoved { bucket });
            }
            self.remove_bucket(bucket).ok_or(InvalidAnchor::NotRemoved { bucket })?;
        }
        if self.buckets.len() - self.removed.len() != nodes.len() {
            return Err(InvalidAnchor::Unaccounted);
        }

        self.nodes = nodes;
        Ok(self)
    }
}

/// Why a serialized history is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InvalidAnchor {
    #[error(transparent)]
    Weighted(#[from] AddError),
    #[error("there can be at most {max} buckets")]
    TooManyBuckets { max: u32 },
    #[error("bucket {bucket} has no node, or one that has another bucket")]
    NotItsNode { bucket: u32 },
    #[error("the node {:?} has no bucket", .node.name())]
    Nowhere { node: Node },
    #[error("bucket {bucket} cannot have been removed at this point")]
    NotRemoved { bucket: u32 },
    #[error("some buckets have no node and were not removed")]
    Unaccounted,
}
