//! Lists the changes that are not complete, and the nodes that each of them waits for.

use std::{collections::BTreeSet, fmt};

use quorate_machine::NodeId;

use super::{Placement, Stage, Table};
use crate::id::GroupId;

/// A change that is not complete. [`Shards::settled`](crate::Shards::settled) waits for all of them.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Pending {
    /// The change.
    pub operation: Operation,
    /// If it [is blocked](Self::is_blocked), the unreachable nodes that it needs. Otherwise the nodes that
    /// are receiving its data, if there are any.
    pub waits_for: Vec<u64>,
    /// Whether it needs a node that is unreachable. Restart that node, or remove it.
    pub is_blocked: bool,
}

/// What a [`Pending`] change does.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Operation {
    /// The cluster has not been created, its directory has no first leader, or this node waits to receive it.
    Bootstrap,
    /// The node with this id is being added.
    Add(u64),
    /// The node with this id is being removed.
    Remove(u64),
    /// A range is being split at the key with these bytes.
    Split(Vec<u8>),
    /// The directory's leader has yet to plan the moves that balance the cluster.
    Rebalance,
    /// The shard with this id is moving, or waits for its turn to move.
    Move(u32),
}

/// The nodes that a change waits for.
#[derive(Clone, Default)]
struct Needs {
    unreachable: BTreeSet<NodeId>,
    receivers: BTreeSet<NodeId>,
}

/// A move that is planned or in progress.
struct PendingMove {
    shard: GroupId,
    /// The shard's placement during the move.
    placement: Placement,
    needs: Needs,
}

impl Pending {
    /// A new cluster needs all its initial members.
    pub(crate) fn first_start(unreachable: BTreeSet<NodeId>) -> Self {
        Needs { unreachable, ..Needs::default() }.into_pending(Operation::Bootstrap)
    }
}

impl Table {
    /// The changes that are not complete. `configured` are the nodes of the configuration, which count until
    /// the cluster is bootstrapped. `reaches` returns whether a node is reachable.
    pub(crate) fn pending(&self, configured: &[NodeId], reaches: &dyn Fn(NodeId) -> bool) -> Vec<Pending> {
        if self.layout.is_none() {
            return vec![Needs::for_quorum(configured, reaches).into_pending(Operation::Bootstrap)];
        }

        // Every change needs a quorum of the directory.
        let voters = self.nodes.iter().filter(|(_, record)| record.stage != Stage::Joining);
        let voters: Vec<_> = voters.map(|(node, _)| *node).collect();
        let directory = Needs::for_quorum(&voters, reaches);

        let moves = self.pending_moves(reaches);
        let mut changes = Vec::new();
        let mut add = |operation, needs: Needs| changes.push(needs.union(&directory).into_pending(operation));
        for node in self.nodes_in(Stage::Joining) {
            add(Operation::Add(node.0), Needs::for_receivers([node], reaches));
        }

        for node in self.nodes_in(Stage::Leaving).chain(self.nodes_in(Stage::Drained)) {
            let mut needs = Needs::default();
            for pending in &moves {
                if pending.placement.replica_on(node).is_some() {
                    needs = needs.union(&pending.needs);
                }
            }
            add(Operation::Remove(node.0), needs);
        }

        for split_key in &self.splits {
            let source = self.part_of(split_key).and_then(|id| self.parts.get(&id));
            let needs = source.map(|placement| Needs::for_move(placement, reaches));
            add(Operation::Split(split_key.to_vec()), needs.unwrap_or_default());
        }

        if self.needs_plan {
            add(Operation::Rebalance, Needs::default());
        }

        for PendingMove { shard, needs, .. } in moves {
            add(Operation::Move(shard), needs);
        }
        changes
    }

    fn pending_moves(&self, reaches: &dyn Fn(NodeId) -> bool) -> Vec<PendingMove> {
        let mut moves = Vec::new();
        for (&shard, placement) in self.parts.iter() {
            let planned = self.planned.get(&shard);
            if planned.is_none() && placement.outgoing.is_none() {
                continue;
            }

            let mut placement = placement.clone();
            if let Some(nodes) = planned {
                placement.retarget(nodes);
            }
            let needs = Needs::for_move(&placement, reaches);
            moves.push(PendingMove { shard, placement, needs });
        }
        moves
    }
}

impl Needs {
    /// All unreachable voters, unless the others are a majority.
    fn for_quorum(voters: &[NodeId], reaches: &dyn Fn(NodeId) -> bool) -> Self {
        let mut unreachable: BTreeSet<_> = voters.iter().copied().filter(|node| !reaches(*node)).collect();
        if 2 * unreachable.len() < voters.len() {
            unreachable.clear();
        }
        Self { unreachable, ..Self::default() }
    }

    fn for_receivers(nodes: impl IntoIterator<Item = NodeId>, reaches: &dyn Fn(NodeId) -> bool) -> Self {
        let (receivers, unreachable) = nodes.into_iter().partition(|node| reaches(*node));
        Self { unreachable, receivers }
    }

    /// A move needs its new replicas, and majorities of the old ones and of the target.
    fn for_move(placement: &Placement, reaches: &dyn Fn(NodeId) -> bool) -> Self {
        let is_new = |generation| placement.outgoing.is_some() && generation == placement.generation;
        let (new, old): (Vec<_>, Vec<_>) =
            placement.replicas().partition(|replica| is_new(replica.generation));
        let old_nodes: Vec<_> = old.iter().map(|replica| replica.node).collect();
        let target_nodes: Vec<_> = placement.nodes().collect();

        Self::for_receivers(new.iter().map(|replica| replica.node), reaches)
            .union(&Self::for_quorum(&old_nodes, reaches))
            .union(&Self::for_quorum(&target_nodes, reaches))
    }

    fn union(mut self, other: &Self) -> Self {
        self.unreachable.extend(&other.unreachable);
        self.receivers.extend(&other.receivers);
        self
    }

    fn into_pending(self, operation: Operation) -> Pending {
        let is_blocked = !self.unreachable.is_empty();
        let nodes = if is_blocked { self.unreachable } else { self.receivers };
        Pending { operation, waits_for: nodes.into_iter().map(|node| node.0).collect(), is_blocked }
    }
}

impl fmt::Display for Pending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.operation {
            Operation::Bootstrap => write!(f, "the bootstrap of the cluster"),
            Operation::Add(node) => write!(f, "the addition of node {node}"),
            Operation::Remove(node) => write!(f, "the removal of node {node}"),
            Operation::Split(at) => write!(f, "the split at \"{}\"", at.escape_ascii()),
            Operation::Rebalance => write!(f, "the rebalancing"),
            Operation::Move(shard) => write!(f, "the move of shard {shard}"),
        }?;

        match (&self.waits_for[..], self.is_blocked) {
            ([], _) => write!(f, " is in progress"),
            (nodes, true) => write!(f, " waits for the unreachable nodes {nodes:?}"),
            (nodes, false) => write!(f, " waits for the nodes {nodes:?} to catch up"),
        }
    }
}
