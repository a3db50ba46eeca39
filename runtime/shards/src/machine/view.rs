//! What a node knows about its cluster. All its groups share one view.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_machine::NodeId;

use super::Config;
use crate::{
    directory::{Stage, Table},
    id::{DIRECTORY, GroupId},
};

pub(crate) struct View {
    pub(crate) config: Arc<Config>,
    /// It may be outdated. After a restart it may be older than before.
    pub(crate) table: Arc<Table>,
    pub(super) health: Health,
    /// The preferred leader of each group.
    leaders: BTreeMap<GroupId, NodeId>,
}

#[derive(Clone, Default, PartialEq, Hash)]
pub(super) struct Health {
    /// This node, and those that it reaches directly or through one relay.
    pub(super) reachable: BTreeSet<NodeId>,
    pub(super) stopping: BTreeSet<NodeId>,
}

impl View {
    pub(super) fn new(config: Arc<Config>, table: Arc<Table>, health: Health) -> Arc<Self> {
        let leaders =
            leaders(&table, |node| health.reachable.contains(node) && !health.stopping.contains(node));
        Arc::new(Self { config, table, health, leaders })
    }

    pub(crate) fn reaches(&self, node: NodeId) -> bool {
        self.health.reachable.contains(&node)
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.health.stopping.contains(&self.config.id)
    }

    pub(crate) fn leader_of(&self, group: GroupId) -> Option<NodeId> {
        self.leaders.get(&group).copied()
    }
}

/// A shard's preferred leader is its first node, which the plan has balanced. If that node cannot lead, it is
/// the one that leads the fewest shards. Nodes that agree on which nodes are alive compute the same result
/// without communication.
fn leaders(table: &Table, can_lead: impl Fn(&NodeId) -> bool) -> BTreeMap<GroupId, NodeId> {
    let (mut leaders, mut counts) = (BTreeMap::new(), BTreeMap::<NodeId, usize>::new());
    for choices in [1, usize::MAX] {
        for (id, part) in &table.parts {
            let best =
                part.nodes().take(choices).filter(&can_lead).min_by_key(|node| counts.get(node).copied());
            if let Some(node) = best.filter(|_| !leaders.contains_key(id)) {
                leaders.insert(*id, node);
                *counts.entry(node).or_default() += 1;
            }
        }
    }
    leaders.extend(table.nodes_in(Stage::Active).find(can_lead).map(|node| (DIRECTORY, node)));
    leaders
}
