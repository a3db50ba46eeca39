//! Lists the changes that are not complete, and the nodes that each of them waits for.

use std::{collections::BTreeSet, fmt};

use quorate_machine::NodeId;

use super::{Placement, Stage, Table};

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
    /// The nodes elect the first leader of the directory, or this node waits to receive it.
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

impl Table {
    /// `configured` are the nodes of the configuration, which count until the cluster is bootstrapped.
    pub(crate) fn pending(&self, configured: &[NodeId], reaches: &dyn Fn(NodeId) -> bool) -> Vec<Pending> {
        if self.layout.is_none() {
            return vec![Needs::for_quorum(configured, reaches).into_pending(Operation::Bootstrap)];
        }
        let voters =
            self.nodes.iter().filter(|(_, record)| record.stage != Stage::Joining).map(|(node, _)| *node);
        let directory = Needs::for_quorum(&voters.collect::<Vec<_>>(), reaches);

        let moves = self.parts.iter().filter_map(|(id, part)| {
            let mut part = part.clone();
            if let Some(nodes) = self.planned.get(id) {
                part.retarget(nodes);
            }
            let is_pending = part.outgoing.is_some() || self.planned.get(id).is_some();
            is_pending.then(|| (*id, Needs::for_move(&part, reaches), part))
        });
        let moves: Vec<_> = moves.collect();

        let mut all = Vec::new();
        let mut add = |operation, needs: Needs| all.push(needs.union(&directory).into_pending(operation));
        for node in self.nodes_in(Stage::Joining) {
            add(Operation::Add(node.0), Needs::for_receivers([node], reaches));
        }

        for node in self.nodes_in(Stage::Leaving).chain(self.nodes_in(Stage::Drained)) {
            let its_moves = moves.iter().filter(|(_, _, part)| part.replica_on(node).is_some());
            let needs = its_moves.fold(Needs::default(), |all, (_, needs, _)| all.union(needs));
            add(Operation::Remove(node.0), needs);
        }

        for at in &self.splits {
            let source = self.part_of(at).and_then(|id| self.parts.get(&id));
            let needs = source.map(|part| Needs::for_move(part, reaches));
            add(Operation::Split(at.to_vec()), needs.unwrap_or_default());
        }

        if self.needs_plan {
            add(Operation::Rebalance, Needs::default());
        }

        for (id, needs, _) in moves {
            add(Operation::Move(id), needs);
        }
        all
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
    fn for_move(part: &Placement, reaches: &dyn Fn(NodeId) -> bool) -> Self {
        let is_new = |generation| part.outgoing.is_some() && generation == part.generation;
        let (new, old): (Vec<_>, Vec<_>) = part.replicas().partition(|replica| is_new(replica.generation));
        Self::for_receivers(new.iter().map(|replica| replica.node), reaches)
            .union(&Self::for_quorum(&old.iter().map(|replica| replica.node).collect::<Vec<_>>(), reaches))
            .union(&Self::for_quorum(&part.nodes().collect::<Vec<_>>(), reaches))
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
            Operation::Move(part) => write!(f, "the move of shard {part}"),
        }?;
        match (&self.waits_for[..], self.is_blocked) {
            ([], _) => write!(f, " is in progress"),
            (nodes, true) => write!(f, " waits for the unreachable nodes {nodes:?}"),
            (nodes, false) => write!(f, " waits for the nodes {nodes:?} to catch up"),
        }
    }
}
