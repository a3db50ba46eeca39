//! `Status`, and the other questions that a node answers.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::NodeId;

use super::Node;
use crate::{Key, Layout, Part, group::Group};

/// What one node knows of its cluster. It may be outdated.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// How the cluster divides its keys. `None` until this node has heard of it.
    pub layout: Option<Layout>,
    /// All nodes, also those that are being added or removed.
    pub nodes: Vec<u64>,
    /// Those of them that this node does not reach.
    pub unreachable: Vec<u64>,
    /// All parts, by number.
    pub parts: Vec<PartStatus>,
    /// Whether no node is being added or removed, and no part has to move or split.
    pub is_settled: bool,
    /// How many calls wait on this node.
    pub waiting: usize,
}

/// What a node knows of one part.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartStatus {
    /// Its number, from 1.
    pub id: u32,
    /// The bytes of its first key, if it is a range and has its keys.
    pub first: Option<Vec<u8>>,
    /// The nodes that have it, or will once it has moved.
    pub nodes: Vec<u64>,
    /// Whether it is moving.
    pub is_moving: bool,
    /// Its leader. Only nodes with a copy know it.
    pub leader: Option<u64>,
    /// How many entries of its log this node has applied; `None` if it has no copy.
    pub applied: Option<u64>,
    /// Whether this node's copy rests: it has nothing to do, and costs no messages.
    pub is_resting: bool,
    /// Whether a transaction holds a key in this node's copy.
    pub has_locks: bool,
}

impl Node {
    /// What this node knows of its cluster. Takes time in proportion to the number of parts.
    pub fn status(&self) -> Status {
        let table = &self.view.table;
        let firsts: BTreeMap<_, _> = table.ranges.iter().map(|(first, part)| (part, first)).collect();
        let parts = table.parts.iter().map(|(id, part)| {
            let copy = self.groups.get(id);
            PartStatus {
                id: *id,
                first: firsts.get(id).map(|first| first.to_vec()),
                nodes: part.nodes().map(|node| node.0).collect(),
                is_moving: part.outgoing.is_some(),
                leader: copy.and_then(Group::led_by).map(|node| node.0),
                applied: copy.map(|copy| copy.applied.0),
                is_resting: copy.is_some_and(Group::is_resting),
                has_locks: copy.is_some_and(|copy| !copy.content.locks.is_empty()),
            }
        });
        Status {
            layout: table.layout,
            nodes: table.nodes.keys().map(|node| node.0).collect(),
            unreachable: table
                .nodes
                .keys()
                .filter(|node| !self.view.reaches(**node))
                .map(|node| node.0)
                .collect(),
            parts: parts.collect(),
            is_settled: self.is_settled(),
            waiting: self.calls.len(),
        }
    }

    /// The number of the part that has this key, as far as this node knows.
    pub fn part_of(&self, key: &impl Key) -> Option<u32> {
        self.view.table.part_of(&key.to_bytes().into())
    }

    /// The state of this node's copy of a part. It may be outdated.
    pub fn state<S: Part>(&self, part: u32) -> Option<&S> {
        self.groups.get(&part)?.content.state.as_any().downcast_ref()
    }

    /// The nodes of the cluster with their addresses. Look at them again from time to time.
    pub fn addresses(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.view.table.nodes.iter().map(|(node, listed)| (*node, listed.address.as_str()))
    }

    /// Whether this node leads no group that another one can lead, after [`hand_over`](Self::hand_over).
    pub fn has_handed_over(&self) -> bool {
        let keeps =
            |(id, copy): (&u32, &Group)| copy.led_by() == Some(self.id) && self.view.leader_of(*id).is_some();
        self.is_broken || !self.groups.iter().any(keeps)
    }

    /// The nodes in the table, or those in the configuration while there is none.
    pub(crate) fn expected(&self) -> BTreeSet<NodeId> {
        let listed = self.view.config.nodes.keys().filter(|_| self.view.table.nodes.is_empty());
        self.view.table.nodes.keys().chain(listed).copied().collect()
    }

    pub(crate) fn is_settled(&self) -> bool {
        self.view.table.is_settled()
    }

    pub(crate) fn has_range_at(&self, first: &[u8]) -> bool {
        self.view.table.ranges.contains_key(first)
    }

    pub(crate) fn is_removed(&self) -> bool {
        self.view.table.is_drained(self.id)
    }

    /// Whether a node was removed, and nothing needs it any more.
    pub(crate) fn is_gone(&self, node: NodeId) -> bool {
        self.view.table.removed.contains(&node)
    }
}
