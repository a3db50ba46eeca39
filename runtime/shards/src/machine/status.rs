//! `Status`, and the other read-only methods of a node.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::NodeId;

use super::Node;
use crate::{
    Encoding, Key, Layout, Part, Pending, Unreadable, directory::Stage, group::Group, id::DIRECTORY,
};

/// One node's view of its cluster. It may be stale.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// How the cluster partitions its keys. `None` until this node has received the directory.
    pub layout: Option<Layout>,
    /// How the cluster stores changes, replies and snapshots. `None` until this node has received the directory.
    pub encoding: Option<Encoding>,
    /// All nodes, including those that are being added or removed.
    pub nodes: Vec<u64>,
    /// The nodes that this node cannot reach.
    pub unreachable: Vec<u64>,
    /// Whether this node knows that all nodes run this release of quorate. Until then, it stores nothing that the previous
    /// release cannot read.
    #[doc(alias = "cluster_version")]
    pub is_upgraded: bool,
    /// The nodes that have not reported this release. Only the directory's leader knows them, so this is empty on the others.
    pub nodes_to_upgrade: Vec<u64>,
    /// All shards, ordered by id.
    pub parts: Vec<PartStatus>,
    /// Whether no node is being added or removed, and no shard has to move or split.
    pub is_settled: bool,
    /// The changes that are not complete, and the nodes that they wait for. Look here if
    /// [`remove`](crate::Shards::remove), [`split`](crate::Shards::split) or
    /// [`settled`](crate::Shards::settled) does not return.
    pub pending: Vec<Pending>,
    /// How many calls are pending on this node.
    pub waiting: usize,
}

/// One node's view of a shard.
#[doc(alias = "ShardStatus")]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartStatus {
    /// The shard's id, from 1.
    pub id: u32,
    /// The bytes of its first key. `None` if keys are hashed, or the split that creates the shard is not
    /// complete.
    pub first: Option<Vec<u8>>,
    /// The nodes that have its replicas, or will have them once it has moved.
    pub nodes: Vec<u64>,
    /// Whether it is moving.
    pub is_moving: bool,
    /// Its leader. Only nodes with a replica know it; [`part_status`](crate::Shards::part_status) works on
    /// any.
    pub leader: Option<u64>,
    /// The index of the last log entry that this node has applied; `None` if it has no replica.
    pub applied: Option<u64>,
    /// The size of this node's replica: its latest snapshot and the log after it. `None` if it has no
    /// replica.
    pub bytes: Option<u64>,
    /// Whether this node's replica is quiescent: it is idle, and sends no messages.
    #[doc(alias = "is_quiescent")]
    pub is_resting: bool,
    /// Whether a transaction has locked a key in this node's replica.
    pub has_locks: bool,
    /// Why this node's replica cannot be stored, with the value's [path](Unreadable::path). Until a write removes that value,
    /// the log grows, a split waits, and a backup fails.
    pub snapshot_error: Option<Unreadable>,
}

impl Node {
    /// This node's view of its cluster. Takes time proportional to the number of shards.
    pub fn status(&self) -> Status {
        let table = &self.view.table;
        let first_keys: BTreeMap<_, _> = table.ranges.iter().map(|(first, id)| (id, first)).collect();
        let shards = table.parts.iter().map(|(id, placement)| {
            let replica = self.groups.get(id);
            PartStatus {
                id: *id,
                first: first_keys.get(id).map(|first| first.to_vec()),
                nodes: placement.nodes().map(|node| node.0).collect(),
                is_moving: placement.outgoing.is_some(),
                leader: replica.and_then(Group::leader_node).map(|node| node.0),
                applied: replica.map(|replica| replica.applied.0),
                bytes: replica.map(Group::bytes),
                is_resting: replica.is_some_and(Group::is_quiescent),
                has_locks: replica.is_some_and(|replica| !replica.replicated.locks.is_empty()),
                snapshot_error: replica.and_then(Group::snapshot_error).cloned(),
            }
        });
        let unreachable = table.nodes.keys().filter(|node| !self.view.reaches(**node));
        let directory = self.groups.get(&DIRECTORY);
        let to_upgrade = directory.iter().flat_map(|directory| directory.raft.members_to_upgrade());

        Status {
            layout: table.layout,
            encoding: table.encoding(),
            nodes: table.nodes.keys().map(|node| node.0).collect(),
            unreachable: unreachable.map(|node| node.0).collect(),
            is_upgraded: self.view.is_upgraded(),
            nodes_to_upgrade: to_upgrade.map(|node| node.0).collect(),
            parts: shards.collect(),
            is_settled: self.is_settled(),
            pending: self.pending(),
            waiting: self.calls.len(),
        }
    }

    fn pending(&self) -> Vec<Pending> {
        let mut members = self.known_members();
        if members.contains(&self.id) && !self.is_admitted() {
            members.retain(|node| !self.view.reaches(*node));
            return vec![Pending::first_start(members)];
        }
        self.view.table.pending(&Vec::from_iter(members), &|node| self.view.reaches(node))
    }

    /// The id of the shard that owns this key, as far as this node knows.
    #[doc(alias = "shard_of")]
    pub fn part_of(&self, key: &impl Key) -> Option<u32> {
        self.view.table.part_of(&key.to_bytes())
    }

    /// The state of this node's replica of a shard. It may be stale, and show half of a change that panicked.
    pub fn state<S: Part>(&self, part: u32) -> Option<&S> {
        self.groups.get(&part)?.replicated.state.as_any().downcast_ref()
    }

    /// The nodes of the cluster with their addresses. Poll this regularly, since it changes with the
    /// membership.
    pub fn addresses(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.view.table.nodes.iter().map(|(node, record)| (*node, record.address.as_str()))
    }

    /// Whether adding `id` at this address would move a node that has joined. Until then, its address may be corrected
    /// before it runs.
    pub(crate) fn moves_node(&self, id: NodeId, address: &str) -> bool {
        let record = self.view.table.nodes.get(&id);
        record.is_some_and(|record| record.stage == Stage::Active && record.address != address)
    }

    /// Whether the leadership transfers that [`hand_over`](Self::hand_over) started are complete: this node
    /// leads no group that another node can lead.
    pub fn has_handed_over(&self) -> bool {
        let must_transfer = |(id, replica): (&u32, &Group)| {
            replica.leader_node() == Some(self.id) && self.view.leader_of(*id).is_some()
        };
        self.is_broken || !self.groups.iter().any(must_transfer)
    }

    /// The nodes in the directory, or those in the configuration while the directory is empty.
    pub(crate) fn known_members(&self) -> BTreeSet<NodeId> {
        if self.view.table.nodes.is_empty() {
            self.view.config.nodes.keys().copied().collect()
        } else {
            self.view.table.nodes.keys().copied().collect()
        }
    }

    /// Whether the shards' type asks for names, but the cluster stores positions, or a replica on this node was restored
    /// from a snapshot that has them. Not part of the public API.
    #[doc(hidden)]
    pub fn needs_conversion(&self) -> bool {
        if self.view.config.encoding != Encoding::Names {
            return false;
        }

        self.view.table.encoding() == Some(Encoding::Positions)
            || self.groups.iter().any(|(_, replica)| replica.replicated.state.is_from_positions())
    }

    pub(crate) fn is_settled(&self) -> bool {
        self.view.table.is_settled()
    }

    pub(crate) fn has_part(&self, part: u32) -> bool {
        self.view.table.parts.get(&part).is_some()
    }

    pub(crate) fn has_range_at(&self, first: &[u8]) -> bool {
        self.view.table.ranges.contains_key(first)
    }

    pub(crate) fn is_removed(&self) -> bool {
        self.removal.is_notified || self.view.table.is_drained(self.id)
    }

    /// Whether the removal of a node is complete.
    pub(crate) fn is_gone(&self, node: NodeId) -> bool {
        self.view.table.removed.contains(&node)
    }
}
