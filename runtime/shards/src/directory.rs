//! The directory: which nodes there are, and which part is on which of them. It is the state of a Raft group in which all nodes vote.
//!
//! It says what is wanted. The parts bring that about and report back, so reads and writes never wait for the directory.

mod edit;
mod plan;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_hashring::Hashing;
use quorate_machine::NodeId;
use serde::{Deserialize, Serialize};

pub(crate) use self::edit::{Directory, Edit};
use crate::{
    Layout,
    id::{GroupId, Member},
};

/// Stored keys are in the parts that this function gives, so it never changes.
pub(crate) const HASHING: Hashing = Hashing::Sip13 { key: [0, 0] };

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Table {
    /// Counts the edits.
    pub(crate) version: u64,
    /// `None` until the cluster is founded.
    pub(crate) layout: Option<Layout>,
    copies: u32,
    moves_max: u32,
    pub(crate) nodes: BTreeMap<NodeId, Listed>,
    /// These ids are never used again, since a node may have voted under them.
    pub(crate) removed: BTreeSet<NodeId>,
    pub(crate) parts: BTreeMap<GroupId, Placement>,
    /// The parts that have their keys, by the first one. Empty if keys are hashed.
    pub(crate) ranges: BTreeMap<Bytes, GroupId>,
    /// The keys at which a split is wanted and not complete.
    splits: BTreeSet<Bytes>,
    /// The moves that have not begun.
    planned: BTreeMap<GroupId, Vec<NodeId>>,
    /// The nodes that the leader did not reach when moves last waited.
    silent: BTreeSet<NodeId>,
    /// Whether nodes or parts have changed since the latest plan.
    needs_plan: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Listed {
    pub(crate) address: String,
    pub(crate) stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stage {
    /// It gets no parts until it has answered, so that a wrong address holds up nothing.
    Joining,
    Active,
    /// Its parts move away.
    Leaving,
    /// It has no parts any more, but may still vote in the directory.
    Drained,
}

/// Where a part is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Placement {
    /// The voters of its empty log.
    pub(crate) founders: Vec<NodeId>,
    /// Counts its moves.
    pub(crate) generation: u32,
    /// The copies after the latest move. The first one should lead.
    pub(crate) target: Vec<Member>,
    /// The other copies, which are needed until the move is complete. `None` once it is.
    pub(crate) outgoing: Option<Vec<Member>>,
    /// Set until a new part has its keys: the part that has them, and the first one.
    pub(crate) source: Option<(GroupId, Bytes)>,
}

impl Table {
    pub(crate) fn part_of(&self, key: &Bytes) -> Option<GroupId> {
        match self.layout? {
            Layout::Hash(parts) => Some(HASHING.key(key).scaled(parts) + 1),
            Layout::Ranges => self.ranges.range::<Bytes, _>(..=key).next_back().map(|(_, part)| *part),
        }
    }

    pub(crate) fn nodes_in(&self, stage: Stage) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().filter(move |(_, listed)| listed.stage == stage).map(|(id, _)| *id)
    }

    fn is_leaving(&self, node: NodeId) -> bool {
        self.stage_of(node) == Some(Stage::Leaving) || self.is_drained(node)
    }

    /// Whether a node was removed, or only its vote in the directory is left.
    pub(crate) fn is_drained(&self, node: NodeId) -> bool {
        self.stage_of(node) == Some(Stage::Drained) || self.removed.contains(&node)
    }

    /// Whether all that was asked for is complete.
    pub(crate) fn is_settled(&self) -> bool {
        self.layout.is_some()
            && self.nodes_in(Stage::Active).count() == self.nodes.len()
            && !self.needs_plan
            && self.splits.is_empty()
            && self.planned.is_empty()
            && self.parts.values().all(|part| part.outgoing.is_none())
    }
}

impl Placement {
    fn new(founders: Vec<NodeId>, source: Option<(GroupId, Bytes)>) -> Self {
        let target = founders.iter().copied().map(Member::founder).collect();
        Self { founders, generation: 0, target, outgoing: None, source }
    }

    pub(crate) fn copies(&self) -> impl Iterator<Item = Member> + Clone {
        self.target.iter().chain(self.outgoing.iter().flatten()).copied()
    }

    pub(crate) fn copy_on(&self, node: NodeId) -> Option<Member> {
        self.copies().find(|copy| copy.node == node)
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + Clone {
        self.target.iter().map(|copy| copy.node)
    }

    /// Whether the target is these nodes, in any order.
    fn is_on(&self, nodes: &[NodeId]) -> bool {
        self.target.len() == nodes.len() && self.nodes().all(|node| nodes.contains(&node))
    }

    /// Whether a move is in progress that can end without the `silent` nodes: it needs its new copies, and most of the old ones and of the target.
    fn is_advancing(&self, silent: &BTreeSet<NodeId>) -> bool {
        self.outgoing.is_some() && {
            let (new, old): (Vec<_>, _) = self.copies().partition(|copy| copy.generation == self.generation);
            let live = |copies: &[Member]| copies.iter().filter(|copy| !silent.contains(&copy.node)).count();
            live(&new) == new.len() && [&old, &self.target].iter().all(|it| 2 * live(it) > it.len())
        }
    }

    /// Begins a move, or redirects the one in progress. Another order of the same nodes only changes who should lead.
    fn aim(&mut self, nodes: &[NodeId]) {
        let generation = self.generation + 1;
        let copy = |node: &NodeId| self.copy_on(*node).unwrap_or(Member { node: *node, generation });
        let target: Vec<_> = nodes.iter().map(copy).collect();
        if !self.is_on(nodes) {
            self.outgoing = Some(self.copies().filter(|copy| !target.contains(copy)).collect());
            self.generation = generation;
        }
        self.target = target;
    }
}
