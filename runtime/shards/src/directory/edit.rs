//! Edits of the table. All nodes apply the same edits, so later versions must compute the same results.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_replica::{Encoding, SnapshotReader, SnapshotWriter, StateMachine, Unreadable};
use serde::{Deserialize, Serialize};

use super::{NodeRecord, Placement, ShardMap, Stage, Table};
use crate::{
    Layout, Part,
    id::{FIRST_SHARD, GroupId, Member},
    settings::{NODES_MAX, PARTS_MAX},
};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Edit {
    /// From an operator: adds a node, or changes its address.
    Add(NodeId, String),
    /// From an operator: starts to remove a node.
    Remove(NodeId),
    /// From an operator: requests a split at this key.
    Split(Bytes),
    /// From the directory's leader: bootstraps a cluster that stores positions.
    Found(Bootstrap),
    /// From the directory's leader: the node has become a voter of the directory.
    Joined(NodeId),
    /// From the directory's leader: the node is no longer a voter of the directory.
    Left(NodeId),
    /// From the directory's leader: these nodes are unreachable.
    Silent(BTreeSet<NodeId>),
    /// From the directory's leader: replaces the planned moves, if the table still has this version.
    Plan { version: u64, moves_max: u32, moves: BTreeMap<GroupId, Vec<NodeId>> },
    /// From a shard's leader: the move with this generation is complete.
    Moved { part: GroupId, generation: u32 },
    /// From a new shard's leader: it has loaded its keys, so its split is complete.
    Loaded(GroupId),
    /// From the directory's leader: bootstraps a cluster that stores names.
    FoundWithNames(Bootstrap),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Bootstrap {
    pub(super) layout: Layout,
    pub(super) copies: u32,
    pub(super) nodes: BTreeMap<NodeId, String>,
    /// The nodes of each shard.
    pub(super) parts: Vec<Vec<NodeId>>,
}

/// The table as a shard with a single key. The reply to an edit is the new version.
#[derive(Clone, Default)]
pub(crate) struct Directory(pub(crate) Arc<Table>);

impl StateMachine for Directory {
    type Command = (Vec<u8>, Edit);
    type Reply = u64;

    const ENCODING: Encoding = Encoding::Positions;

    fn apply(&mut self, (_, edit): Self::Command) -> u64 {
        if self.0.is_new(&edit) {
            Arc::make_mut(&mut self.0).edit(edit);
        }
        self.0.version
    }

    /// In a cluster that stores names, an empty value precedes the table.
    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        if self.0.has_names {
            to.write(&());
        }
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        let has_names = from.clone().read::<()>().is_ok();
        if has_names {
            from.read::<()>()?;
        }
        self.0 = Arc::new(Table { has_names, ..from.read()? });
        Ok(())
    }
}

impl Part for Directory {
    type Key = Vec<u8>;
    type Change = Edit;
    type Query = ();
    type Answer = u64;

    fn read(&self, _: &Vec<u8>, (): ()) -> u64 {
        self.0.version
    }

    fn check(&self, _: &Vec<u8>, edit: &Edit) -> Result<(), String> {
        match edit {
            Edit::Add(node, address) => self.0.may_add(*node, address),
            Edit::Remove(node) => self.0.may_remove(*node),
            Edit::Split(at) => self.0.may_split(at),
            Edit::Found(_)
            | Edit::FoundWithNames(_)
            | Edit::Joined(_)
            | Edit::Left(_)
            | Edit::Silent(_)
            | Edit::Plan { .. }
            | Edit::Moved { .. }
            | Edit::Loaded(_) => Ok(()),
        }
    }
}

impl Table {
    fn may_add(&self, node: NodeId, address: &str) -> Result<(), String> {
        let has_address = |record: &NodeRecord| !address.is_empty() && record.address == address;
        let same_address = self.nodes.iter().find(|(id, record)| **id != node && has_address(record));

        if node.0 > Member::NODE_MAX {
            Err(format!("the highest id of a node is {}", Member::NODE_MAX))
        } else if self.is_leaving(node) {
            Err(format!("node {} was removed; give the new node another id", node.0))
        } else if !self.nodes.contains_key(&node) && self.nodes.len() >= NODES_MAX {
            Err(format!("a cluster has at most {NODES_MAX} nodes"))
        } else if let Some((other, _)) = same_address {
            Err(format!("that is the address of node {}", other.0))
        } else {
            Ok(())
        }
    }

    fn may_remove(&self, node: NodeId) -> Result<(), String> {
        if !self.nodes.contains_key(&node) && !self.removed.contains(&node) {
            Err(format!("there is no node {}", node.0))
        } else if self.nodes_in(Stage::Active).all(|active| active == node) {
            Err("the last node cannot be removed".to_owned())
        } else {
            Ok(())
        }
    }

    fn may_split(&self, at: &Bytes) -> Result<(), String> {
        if self.layout != Some(Layout::Ranges) {
            Err("this cluster divides its keys by hash; only ranges split".to_owned())
        } else if self.is_new_split(at) && self.ranges.len() + self.splits.len() >= PARTS_MAX as usize {
            Err(format!("a cluster has at most {PARTS_MAX} parts"))
        } else {
            Ok(())
        }
    }

    /// Whether an edit has an effect. Leaders retransmit their edits, and some arrive after the next change
    /// has started.
    fn is_new(&self, edit: &Edit) -> bool {
        match edit {
            Edit::Add(..) | Edit::Silent(_) => true,
            Edit::Remove(node) => !self.is_leaving(*node),
            Edit::Left(node) => self.stage_of(*node) == Some(Stage::Drained),
            Edit::Split(at) => self.is_new_split(at),
            Edit::Found(_) | Edit::FoundWithNames(_) => self.layout.is_none(),
            Edit::Joined(node) => self.stage_of(*node) == Some(Stage::Joining),
            Edit::Plan { version, .. } => *version == self.version,
            Edit::Moved { part, generation } => self
                .parts
                .get(part)
                .is_some_and(|placement| placement.outgoing.is_some() && placement.generation == *generation),
            Edit::Loaded(part) => self.parts.get(part).is_some_and(|placement| placement.source.is_some()),
        }
    }

    fn is_new_split(&self, at: &Bytes) -> bool {
        !self.ranges.contains_key(at) && !self.splits.contains(at)
    }

    pub(crate) fn stage_of(&self, node: NodeId) -> Option<Stage> {
        self.nodes.get(&node).map(|record| record.stage)
    }

    fn edit(&mut self, edit: Edit) {
        self.version += 1;
        let is_new_plan = matches!(edit, Edit::Plan { .. });
        match edit {
            Edit::Add(node, address) => {
                let stage = self.stage_of(node).unwrap_or(Stage::Joining);
                self.nodes.insert(node, NodeRecord { address, stage });
            }
            Edit::Joined(node) => self.set_stage(node, Stage::Active),
            Edit::Remove(node) => self.set_stage(node, Stage::Leaving),
            Edit::Left(node) => {
                self.nodes.remove(&node);
                self.removed.insert(node);
            }
            Edit::Silent(nodes) => self.silent = nodes,
            Edit::Split(at) => {
                self.splits.insert(at);
            }
            Edit::Found(bootstrap) => self.bootstrap(bootstrap),
            Edit::FoundWithNames(bootstrap) => {
                self.has_names = true;
                self.bootstrap(bootstrap);
            }
            Edit::Plan { moves_max, moves, .. } => {
                self.planned = moves.into_iter().collect();
                self.moves_max = moves_max;
                self.needs_plan = false;
            }
            Edit::Moved { part, .. } => {
                if let Some(placement) = self.parts.get_mut(part) {
                    placement.outgoing = None;
                }
            }
            Edit::Loaded(part) => self.complete_split(part),
        }

        self.begin_moves(is_new_plan);
        self.begin_splits();
        self.mark_drained();
    }

    fn bootstrap(&mut self, Bootstrap { layout, copies, nodes, parts }: Bootstrap) {
        self.layout = Some(layout);
        self.copies = copies;

        let active = |(id, address)| (id, NodeRecord { address, stage: Stage::Active });
        self.nodes = nodes.into_iter().map(active).collect();

        let placements = parts.into_iter().map(|nodes| Placement::new(nodes, None));
        self.parts = (FIRST_SHARD..).zip(placements).collect();
        if layout == Layout::Ranges {
            Arc::make_mut(&mut self.ranges).insert(Bytes::new(), FIRST_SHARD);
        }
    }

    fn set_stage(&mut self, node: NodeId, stage: Stage) {
        self.nodes.entry(node).and_modify(|record| record.stage = stage);
        self.drop_plan();
    }

    fn complete_split(&mut self, part: GroupId) {
        let Some((_, at)) = self.parts.get_mut(part).and_then(|placement| placement.source.take()) else {
            return;
        };
        self.splits.remove(&at);
        Arc::make_mut(&mut self.ranges).insert(at, part);
        self.drop_plan();
    }

    fn drop_plan(&mut self) {
        self.planned = ShardMap::default();
        self.needs_plan = true;
    }

    /// Starts planned moves up to the limit. Moves that wait for an unreachable node do not count toward it,
    /// or they could block all others forever. A move in progress is redirected immediately.
    fn begin_moves(&mut self, is_new_plan: bool) {
        let moving = self.parts.values().filter(|placement| placement.is_advancing(&self.silent)).count();
        let mut moves_left = (self.moves_max as usize).saturating_sub(moving);

        for (&id, nodes) in self.planned.clone().iter() {
            // Only a new plan has redirections and changes of the leader, which the limit does not apply to.
            if moves_left == 0 && !is_new_plan {
                return;
            }

            if let Some(placement) = self.parts.get(&id) {
                let mut retargeted = placement.clone();
                retargeted.retarget(nodes);

                let starts_move = placement.outgoing.is_none() && !placement.is_on(nodes);
                if starts_move {
                    if moves_left == 0 || !retargeted.is_advancing(&self.silent) {
                        continue;
                    }
                    moves_left -= 1;
                }
                self.parts.insert(id, retargeted);
            }
            self.planned.remove(id);
        }
    }

    /// A shard splits at one key at a time. The new shard starts on the same nodes, so a split waits until a
    /// move in progress is complete.
    fn begin_splits(&mut self) {
        let sources = self.parts.values().filter_map(|placement| placement.source.as_ref());
        let splitting: BTreeSet<_> = sources.map(|(source, _)| *source).collect();
        let requested: Vec<_> = self.splits.iter().filter_map(|at| Some((self.part_of(at)?, at))).collect();

        for splits_of_shard in requested.chunk_by(|(shard, _), (next_shard, _)| shard == next_shard) {
            // The middle key goes first, so that both halves can continue concurrently.
            let (source, at) = splits_of_shard[splits_of_shard.len() / 2];
            let Some(placement) = self.parts.get(&source) else { continue };
            if placement.outgoing.is_some() || splitting.contains(&source) {
                continue;
            }

            let new = Placement::new(placement.nodes().collect(), Some((source, at.clone())));
            let id = self.parts.iter().next_back().map_or(FIRST_SHARD, |(last, _)| last + 1);
            self.parts.insert(id, new);
        }
    }

    fn mark_drained(&mut self) {
        for node in self.nodes_in(Stage::Leaving).collect::<Vec<_>>() {
            if self.parts.values().all(|placement| placement.replica_on(node).is_none()) {
                self.nodes.entry(node).and_modify(|record| record.stage = Stage::Drained);
            }
        }
    }
}
