//! What a node knows about its cluster. All its groups share one view.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_machine::NodeId;
use quorate_raft::ClusterVersion;

use super::Config;
use crate::{
    directory::{Stage, Table},
    id::{DIRECTORY, GroupId},
};

/// All groups get a new view at least once in this many edits, which frees the old tables.
const EDITS_PER_BROADCAST: u64 = 256;

pub(crate) struct View {
    pub(crate) config: Arc<Config>,
    /// It may be outdated. After a restart it may be older than before.
    pub(crate) table: Arc<Table>,
    pub(super) health: Health,
    /// That of the directory, whose members are all nodes.
    pub(super) version: ClusterVersion,
    /// The preferred leaders of the shards whose first node is not healthy.
    substitutes: BTreeMap<GroupId, NodeId>,
}

#[derive(Clone, Default, PartialEq, Hash)]
pub(super) struct Health {
    /// This node, and those that it reaches directly or through one relay.
    pub(super) reachable: BTreeSet<NodeId>,
    pub(super) stopping: BTreeSet<NodeId>,
    /// The nodes that have restarted recently, and may be in a crash loop.
    pub(super) restarted: BTreeSet<NodeId>,
    /// The nodes to which this node's link is full, because they are catching up. Other nodes do not know
    /// that, so it must not affect the preferred leaders.
    pub(super) congested: BTreeSet<NodeId>,
}

impl Health {
    fn can_lead(&self, node: NodeId) -> bool {
        self.reachable.contains(&node) && !self.stopping.contains(&node)
    }

    fn is_healthy(&self, node: NodeId) -> bool {
        self.can_lead(node) && !self.restarted.contains(&node)
    }
}

impl View {
    pub(super) fn new(
        config: Arc<Config>,
        table: Arc<Table>,
        health: Health,
        version: ClusterVersion,
    ) -> Arc<Self> {
        let substitutes = substitutes(&table, &health);
        Arc::new(Self { config, table, health, version, substitutes })
    }

    /// The groups that need this view after `old`, or `None` for all. While the cluster rebalances, a shard
    /// is not shown the moves of other shards.
    pub(super) fn affected_since(&self, old: &Self) -> Option<Vec<GroupId>> {
        let round = |view: &Self| view.table.version / EDITS_PER_BROADCAST;
        let only_shards_moved = self.table.continues_rebalancing(&old.table) && self.health == old.health;
        if !only_shards_moved || round(self) != round(old) || self.version != old.version {
            return None;
        }

        let mut affected: Vec<_> =
            self.table.parts.changed_since(&old.table.parts).map(|(id, _)| *id).collect();
        for (id, leader) in &self.substitutes {
            if old.substitutes.get(id) != Some(leader) {
                affected.push(*id);
            }
        }
        affected.push(DIRECTORY);
        Some(affected)
    }

    pub(crate) fn is_upgraded(&self) -> bool {
        self.version == ClusterVersion::Upgraded
    }

    pub(crate) fn reaches(&self, node: NodeId) -> bool {
        self.health.reachable.contains(&node)
    }

    pub(crate) fn is_healthy(&self, node: NodeId) -> bool {
        self.health.is_healthy(node)
    }

    pub(crate) fn has_restarted(&self, node: NodeId) -> bool {
        self.health.restarted.contains(&node)
    }

    pub(crate) fn is_congested(&self, node: NodeId) -> bool {
        self.health.congested.contains(&node)
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.health.stopping.contains(&self.config.id)
    }

    /// The preferred leader of a group. For a shard, that is the first node of its placement, if it is
    /// healthy. Nodes that agree on the health of all nodes compute the same result without communication.
    pub(crate) fn leader_of(&self, group: GroupId) -> Option<NodeId> {
        if group == DIRECTORY {
            let candidates = self.table.nodes_in(Stage::Active).filter(|node| self.health.can_lead(*node));
            return candidates.min_by_key(|node| self.has_restarted(*node));
        }

        match self.table.parts.get(&group)?.nodes().next() {
            Some(first) if self.is_healthy(first) => Some(first),
            _ => self.substitutes.get(&group).copied(),
        }
    }
}

/// Gives each shard whose first node is not healthy to the node that leads the fewest.
fn substitutes(table: &Table, health: &Health) -> BTreeMap<GroupId, NodeId> {
    if table.nodes.keys().all(|node| health.is_healthy(*node)) {
        return BTreeMap::new();
    }

    let mut shards_led = BTreeMap::<NodeId, usize>::new();
    let mut leaderless = Vec::new();
    for (id, placement) in table.parts.iter() {
        match placement.nodes().next() {
            Some(first) if health.is_healthy(first) => *shards_led.entry(first).or_default() += 1,
            _ => leaderless.push((*id, placement)),
        }
    }

    let mut substitutes = BTreeMap::new();
    for (id, placement) in leaderless {
        // A node that has restarted recently is the last choice.
        let cost = |node: &NodeId| (!health.is_healthy(*node), shards_led.get(node).copied().unwrap_or(0));
        let candidates = placement.nodes().filter(|node| health.can_lead(*node));
        if let Some(node) = candidates.min_by_key(cost) {
            *shards_led.entry(node).or_default() += 1;
            substitutes.insert(id, node);
        }
    }
    substitutes
}
