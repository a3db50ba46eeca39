//! The directory: the cluster's nodes, and the placement of each shard. It is the state of a Raft group in
//! which all nodes vote.
//!
//! It holds the desired placement. The shards carry that out and report back, so reads and writes never wait
//! for the directory.

mod edit;
pub(crate) mod pending;
mod plan;
mod shard_map;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

use bytes::Bytes;
use quorate_hashring::Hashing;
use quorate_machine::NodeId;
use quorate_replica::Encoding;
use serde::{Deserialize, Serialize};

pub(crate) use self::edit::{Directory, Edit};
use self::shard_map::ShardMap;
use crate::{
    Layout,
    id::{FIRST_SHARD, GroupId, Member},
};

/// Maps keys to shards. Stored data depends on it, so it must never change.
pub(crate) const HASHING: Hashing = Hashing::Sip13 { key: [0, 0] };

/// One version of the directory.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Table {
    /// The number of edits so far.
    pub(crate) version: u64,
    /// `None` until the cluster is bootstrapped.
    pub(crate) layout: Option<Layout>,
    /// The replication factor.
    copies: u32,
    /// How many shards may move concurrently.
    moves_max: u32,
    pub(crate) nodes: BTreeMap<NodeId, NodeRecord>,
    /// The ids of removed nodes. They are never reused, since a node may have voted under them.
    pub(crate) removed: BTreeSet<NodeId>,
    /// The placement of each shard.
    pub(crate) parts: ShardMap<Placement>,
    /// The shards that have loaded their keys, by first key. Empty if keys are hashed.
    pub(crate) ranges: Arc<BTreeMap<Bytes, GroupId>>,
    /// The keys of the splits that are requested but not complete.
    splits: BTreeSet<Bytes>,
    /// The moves that have not started.
    planned: ShardMap<Vec<NodeId>>,
    /// The nodes that were unreachable for the leader when moves were last pending.
    silent: BTreeSet<NodeId>,
    /// Whether nodes or shards have changed since the latest plan.
    needs_plan: bool,
    /// Whether the shards store the user's values with names. It is fixed at the bootstrap, and has its own place in a
    /// snapshot.
    #[serde(skip)]
    has_names: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NodeRecord {
    pub(crate) address: String,
    pub(crate) stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stage {
    /// The node gets no shards until it has responded, so that a wrong address blocks nothing.
    Joining,
    Active,
    /// The node's replicas are moving to other nodes.
    Leaving,
    /// The node has no shards any more, but may still vote in the directory.
    Drained,
}

/// The replicas of a shard.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Placement {
    /// The initial voters of its Raft group.
    pub(crate) founders: Vec<NodeId>,
    /// The number of its moves so far.
    pub(crate) generation: u32,
    /// The replicas after the latest move. The first is the preferred leader.
    pub(crate) target: Vec<Member>,
    /// The other replicas, which are needed until the move is complete. `None` once it is.
    pub(crate) outgoing: Option<Vec<Member>>,
    /// Set until a new shard has loaded its keys: the shard that it splits from, and its first key.
    pub(crate) source: Option<(GroupId, Bytes)>,
}

impl Table {
    /// The encoding of the user's values. `None` until the cluster is bootstrapped.
    pub(crate) fn encoding(&self) -> Option<Encoding> {
        self.layout?;
        Some(if self.has_names { Encoding::Names } else { Encoding::Positions })
    }

    /// The shard that owns a key. `None` until the cluster is bootstrapped.
    pub(crate) fn part_of(&self, key: &[u8]) -> Option<GroupId> {
        match self.layout? {
            Layout::Hash(shards) => Some(FIRST_SHARD + HASHING.key(key).scaled(shards)),
            Layout::Ranges => {
                let mut up_to_key = self.ranges.range::<[u8], _>((Bound::Unbounded, Bound::Included(key)));
                up_to_key.next_back().map(|(_, shard)| *shard)
            }
        }
    }

    pub(crate) fn nodes_in(&self, stage: Stage) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().filter(move |(_, record)| record.stage == stage).map(|(id, _)| *id)
    }

    fn is_leaving(&self, node: NodeId) -> bool {
        self.stage_of(node) == Some(Stage::Leaving) || self.is_drained(node)
    }

    /// Whether a node was removed, or only has its vote in the directory left.
    pub(crate) fn is_drained(&self, node: NodeId) -> bool {
        self.stage_of(node) == Some(Stage::Drained) || self.removed.contains(&node)
    }

    /// Whether more moves will follow, and only placements have changed since `old`.
    pub(crate) fn continues_rebalancing(&self, old: &Self) -> bool {
        !self.planned.is_empty()
            && self.nodes == old.nodes
            && self.removed == old.removed
            && self.ranges.len() == old.ranges.len()
    }

    /// Whether all requested changes are complete.
    pub(crate) fn is_settled(&self) -> bool {
        self.layout.is_some()
            && self.nodes_in(Stage::Active).count() == self.nodes.len()
            && !self.needs_plan
            && self.splits.is_empty()
            && self.planned.is_empty()
            && self.parts.values().all(|placement| placement.outgoing.is_none())
    }
}

impl Placement {
    fn new(founders: Vec<NodeId>, source: Option<(GroupId, Bytes)>) -> Self {
        let target = founders.iter().copied().map(Member::founder).collect();
        Self { founders, generation: 0, target, outgoing: None, source }
    }

    /// All replicas: the target, and those that are outgoing.
    pub(crate) fn replicas(&self) -> impl Iterator<Item = Member> + Clone {
        self.target.iter().chain(self.outgoing.iter().flatten()).copied()
    }

    pub(crate) fn replica_on(&self, node: NodeId) -> Option<Member> {
        self.replicas().find(|replica| replica.node == node)
    }

    /// The nodes of the target.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + Clone {
        self.target.iter().map(|replica| replica.node)
    }

    /// Whether the target consists of these nodes, in any order.
    fn is_on(&self, nodes: &[NodeId]) -> bool {
        self.target.len() == nodes.len() && self.nodes().all(|node| nodes.contains(&node))
    }

    /// Whether a move is in progress that can complete without the `unreachable` nodes. It needs all its
    /// new replicas, a majority of the old ones, and a majority of the target.
    fn is_advancing(&self, unreachable: &BTreeSet<NodeId>) -> bool {
        if self.outgoing.is_none() {
            return false;
        }

        let (new, old): (Vec<_>, _) =
            self.replicas().partition(|replica| replica.generation == self.generation);
        let live = |replicas: &[Member]| {
            replicas.iter().filter(|replica| !unreachable.contains(&replica.node)).count()
        };
        let has_majority = |replicas: &[Member]| 2 * live(replicas) > replicas.len();
        live(&new) == new.len() && has_majority(&old) && has_majority(&self.target)
    }

    /// The nodes of the target, with outgoing replicas in place of those on unhealthy nodes. `None` if that
    /// changes nothing.
    fn reverted(&self, is_healthy: impl Fn(NodeId) -> bool) -> Option<Vec<NodeId>> {
        let mut outgoing = self.outgoing.clone()?;
        outgoing.sort_by_key(|replica| (!is_healthy(replica.node), replica.generation));
        // The healthy nodes come first, and among them the oldest replicas.
        let mut substitutes = outgoing.into_iter().map(|replica| replica.node).peekable();

        let mut nodes = Vec::new();
        for replica in &self.target {
            if is_healthy(replica.node) {
                nodes.push(replica.node);
            } else if replica.generation == self.generation {
                // This move is adding the replica, so it is dropped even if there is no substitute.
                nodes.extend(substitutes.next());
            } else {
                // The replica may have data, so only a healthy node replaces it.
                let substitute = substitutes.next_if(|node| is_healthy(*node));
                nodes.push(substitute.unwrap_or(replica.node));
            }
        }

        if nodes.is_empty() || self.is_on(&nodes) {
            return None;
        }
        Some(nodes)
    }

    /// Starts a move, or redirects the one in progress. Reordering the same nodes only changes the preferred
    /// leader.
    fn retarget(&mut self, nodes: &[NodeId]) {
        let generation = self.generation + 1;
        let replica = |node: &NodeId| self.replica_on(*node).unwrap_or(Member { node: *node, generation });
        let target: Vec<_> = nodes.iter().map(replica).collect();
        if !self.is_on(nodes) {
            self.outgoing = Some(self.replicas().filter(|replica| !target.contains(replica)).collect());
            self.generation = generation;
        }
        self.target = target;
    }
}
