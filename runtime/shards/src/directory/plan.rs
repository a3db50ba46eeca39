//! Plans the placement of shards. Only the directory's leader does so, and it appends the result to the log.
//! So a later version may plan differently.

use std::collections::BTreeMap;

use quorate_hashring::{Node, Nodes, Place as _, SlotSpec, Slots};
use quorate_machine::NodeId;
use quorate_replica::Encoding;

use super::{Edit, Stage, Table, edit::Bootstrap};
use crate::Settings;

impl Table {
    /// The edit that bootstraps the cluster with these `nodes` and this `encoding`, or plans the fewest moves that balance it.
    /// `None` if neither is needed.
    pub(crate) fn plan(
        &self,
        settings: &Settings,
        nodes: &BTreeMap<NodeId, String>,
        encoding: Encoding,
    ) -> Option<Edit> {
        let Settings { layout, copies, moves_max, .. } = *settings;
        if self.layout.is_none() {
            let slots = balanced_slots(layout.first_parts(), copies, nodes.keys().copied())?;
            let bootstrap = Bootstrap { layout, copies, nodes: nodes.clone(), parts: placements(&slots) };
            let edit = if encoding == Encoding::Names { Edit::FoundWithNames } else { Edit::Found };
            return Some(edit(bootstrap));
        }
        if !self.needs_plan {
            return None;
        }

        let current = self.as_slots()?;
        let rebalanced = current.retargeted_evenly(&ring_nodes(self.nodes_in(Stage::Active))?).ok()?;
        let mut moves = BTreeMap::new();
        for ((id, placement), target) in self.parts.iter().zip(placements(&rebalanced)) {
            if !placement.nodes().eq(target.iter().copied()) {
                moves.insert(*id, target);
            }
        }
        Some(Edit::Plan { version: self.version, moves_max, moves })
    }

    /// The edit that lists the unreachable nodes, if they have changed while moves are pending or about to be
    /// planned.
    pub(crate) fn note_unreachable(&self, is_unreachable: impl Fn(&NodeId) -> bool) -> Option<Edit> {
        let unreachable = self.nodes.keys().copied().filter(is_unreachable).collect();
        let expects_moves = self.needs_plan || !self.planned.is_empty();
        if expects_moves && unreachable != self.silent { Some(Edit::Silent(unreachable)) } else { None }
    }

    /// A split waits for its shard's move, and a move to an unhealthy node might never complete. This edit
    /// reverts such moves. They are planned again after the split.
    pub(crate) fn revert_blocking_moves(&self, is_healthy: impl Fn(NodeId) -> bool) -> Option<Edit> {
        let splitting = self.splits.iter().filter_map(|at| self.part_of(at));
        let reverted = |id| Some((id, self.parts.get(&id)?.reverted(&is_healthy)?));
        let mut moves: BTreeMap<_, _> = splitting.filter_map(reverted).collect();
        if moves.is_empty() {
            return None;
        }

        // The edit replaces the whole plan, so it must repeat the other moves.
        for (id, nodes) in self.planned.iter() {
            moves.entry(*id).or_insert_with(|| nodes.clone());
        }
        Some(Edit::Plan { version: self.version, moves_max: self.moves_max, moves })
    }

    /// The current placement as a slot table of `quorate-hashring`, with one slot for each shard.
    fn as_slots(&self) -> Option<Slots> {
        let count = self.parts.len().try_into().ok()?;
        let mut slots = balanced_slots(count, self.copies, self.nodes.keys().copied())?;
        for (slot, placement) in (0..).zip(self.parts.values()) {
            let nodes: Vec<_> =
                placement.nodes().filter_map(|node| slots.nodes().find(&node.0.to_string())).collect();
            slots.assign(slots.epoch(), slot, &nodes).ok()?;
        }
        Some(slots)
    }
}

fn balanced_slots(count: u32, copies: u32, nodes: impl Iterator<Item = NodeId>) -> Option<Slots> {
    let empty = Slots::new(SlotSpec { count, copies, ..SlotSpec::default() }).ok()?;
    Some(empty.with_nodes(ring_nodes(nodes)?))
}

/// The nodes for `quorate-hashring`, where a node's name is its id in decimal.
fn ring_nodes(nodes: impl Iterator<Item = NodeId>) -> Option<Nodes> {
    Nodes::of(nodes.map(|node| Node::new(node.0.to_string()))).ok()
}

/// The nodes of each slot.
fn placements(slots: &Slots) -> Vec<Vec<NodeId>> {
    let id = |index| slots.nodes().get(index)?.name().parse().ok().map(NodeId);
    (0..slots.count()).map(|slot| slots.replicas(slot).iter().copied().filter_map(id).collect()).collect()
}
