//! The transitive closure of the solver's graph. It is updated incrementally, and can be rolled back.
//!
//! The closure is a table with a row for each moment and a column for each [chain](super::chains). A *cell*
//! says how many moments of the chain precede the moment, so a row is a vector clock. An edge merges the row
//! of its source into the row of its target. A moment that precedes itself lies on a cycle.
//!
//! Two worklists tell [`propagate`](super::propagate) what has changed. At first, all moments are inactive,
//! and stay off the worklists. The solver activates them in topological order, so that a row is almost
//! complete before it is processed for the first time.

use alloc::{collections::VecDeque, vec, vec::Vec};
use core::{iter, mem};

use super::{
    chains::{ChainId, Chains},
    edges::Edge,
    moments::{MomentId, TxnIndex},
    polygraph::Polygraph,
};
use crate::index::{Idx as _, IndexVec, index_type, indexes};

index_type! {
    /// An edge that was derived or assumed. These edges are numbered in the order in which they were added.
    pub(super) struct AddedEdgeId;
}

/// The assumptions of the [search](super::backjumping) on which a fact depends, as a bit set. The assumption
/// at decision level `n` has the bit `n % 64`.
pub(super) type Assumptions = u64;

pub(super) const NO_ASSUMPTIONS: Assumptions = 0;

/// The graph has a cycle through `moment`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Conflict {
    pub(super) moment: MomentId,
    pub(super) assumptions: Assumptions,
}

/// A state to which [`Reachability::roll_back`] can return.
#[derive(Clone, Copy, Debug)]
pub(super) struct Checkpoint {
    trail_len: usize,
    added_len: usize,
}

#[derive(Clone, Copy, Debug)]
struct AddedEdge {
    edge: Edge,
    assumptions: Assumptions,
    /// The previous added edge with the same source.
    previous: Option<AddedEdgeId>,
}

/// The contents of a cell before a change.
#[derive(Clone, Copy, Debug)]
struct TrailEntry {
    cell: usize,
    prefix_len: u32,
    assumptions: Assumptions,
}

#[derive(Debug)]
pub(super) struct Reachability {
    chains: Chains,
    /// The cells, row by row.
    prefix_lens: Vec<u32>,
    /// The assumptions on which each cell depends. This is empty until the search begins.
    assumptions: Vec<Assumptions>,
    /// The undo log of the cells. Changes are logged only after the search has begun.
    trail: Vec<TrailEntry>,

    added: IndexVec<AddedEdgeId, AddedEdge>,
    /// For each moment, the head of the linked list of the added edges that start there.
    last_added: IndexVec<MomentId, Option<AddedEdgeId>>,

    is_active: IndexVec<MomentId, bool>,
    /// The rows that must be merged into those of their successors.
    changed_rows: VecDeque<MomentId>,
    is_row_queued: IndexVec<MomentId, bool>,
    /// The cells from which new edges may follow.
    changed_cells: VecDeque<(MomentId, ChainId)>,
    is_cell_queued: Vec<bool>,
}

impl Reachability {
    pub(super) fn new(polygraph: &Polygraph) -> Self {
        let row_count = polygraph.moments.count();
        let cell_count = row_count * polygraph.chains.count;
        Self {
            chains: polygraph.chains.clone(),
            prefix_lens: vec![0; cell_count],
            assumptions: Vec::new(),
            trail: Vec::new(),
            added: IndexVec::new(),
            last_added: IndexVec::filled(None, row_count),
            is_active: IndexVec::filled(false, row_count),
            changed_rows: VecDeque::new(),
            is_row_queued: IndexVec::filled(false, row_count),
            changed_cells: VecDeque::new(),
            is_cell_queued: vec![false; cell_count],
        }
    }

    /// The offset of a cell in the tables of cells.
    fn cell(&self, moment: MomentId, chain: ChainId) -> usize {
        moment.index() * self.chains.count + chain.index()
    }

    /// How many moments of a chain precede this moment.
    pub(super) fn prefix_len(&self, moment: MomentId, chain: ChainId) -> u32 {
        self.prefix_lens[self.cell(moment, chain)]
    }

    /// The assumptions on which [`prefix_len`](Self::prefix_len) depends.
    pub(super) fn assumptions(&self, moment: MomentId, chain: ChainId) -> Assumptions {
        self.assumptions.get(self.cell(moment, chain)).copied().unwrap_or(NO_ASSUMPTIONS)
    }

    /// Whether there is a path from one moment to another.
    pub(super) fn precedes(&self, from: MomentId, to: MomentId) -> bool {
        self.prefix_len(to, self.chains.chain_of[from]) > self.chains.position_of[from]
    }

    /// Whether two writers of a key are known to have this order.
    pub(super) fn has_write_order(&self, polygraph: &Polygraph, first: TxnIndex, second: TxnIndex) -> bool {
        self.precedes(polygraph.moments.commit(first), polygraph.write_barrier(second))
    }

    pub(super) fn added_edge(&self, id: AddedEdgeId) -> Edge {
        self.added[id].edge
    }

    pub(super) fn added_edges(&self) -> impl ExactSizeIterator<Item = &Edge> {
        self.added.iter().map(|added| &added.edge)
    }

    /// The added edges that start at a moment, from the latest to the earliest.
    pub(super) fn added_from(&self, moment: MomentId) -> impl Iterator<Item = AddedEdgeId> {
        iter::successors(self.last_added[moment], |id| self.added[*id].previous)
    }

    /// Adds an edge, unless the graph already implies it.
    pub(super) fn add(&mut self, edge: Edge, assumptions: Assumptions) -> Result<(), Conflict> {
        if edge.from == edge.to || self.precedes(edge.from, edge.to) {
            return Ok(());
        }

        let previous = self.last_added[edge.from];
        let id = self.added.push(AddedEdge { edge, assumptions, previous });
        self.last_added[edge.from] = Some(id);

        if self.is_active[edge.from] {
            self.merge_row(edge.from, edge.to, assumptions)?;
        }
        Ok(())
    }

    /// Merges the row of a moment into the rows of all its successors. Returns how many there are.
    pub(super) fn update_successors(
        &mut self,
        polygraph: &Polygraph,
        moment: MomentId,
    ) -> Result<u64, Conflict> {
        let mut count = 0;
        for successor in polygraph.graph.successors(moment) {
            self.merge_row(moment, successor, NO_ASSUMPTIONS)?;
            count += 1;
        }

        let mut next = self.last_added[moment];
        while let Some(id) = next {
            let AddedEdge { edge, assumptions, previous } = self.added[id];
            self.merge_row(moment, edge.to, assumptions)?;
            count += 1;
            next = previous;
        }
        Ok(count)
    }

    /// Records that `from` and all its predecessors precede `to`, by an edge with these assumptions.
    fn merge_row(&mut self, from: MomentId, to: MomentId, assumptions: Assumptions) -> Result<(), Conflict> {
        let through_from = self.chains.position_of[from] + 1;
        let mut has_changed = self.raise_cell(to, self.chains.chain_of[from], through_from, assumptions);

        let from_row = self.cell(from, ChainId(0));
        let to_row = self.cell(to, ChainId(0));
        for column in 0..self.chains.count {
            let prefix_len = self.prefix_lens[from_row + column];
            if prefix_len > self.prefix_lens[to_row + column] {
                let chain = ChainId::new(column);
                has_changed |=
                    self.raise_cell(to, chain, prefix_len, assumptions | self.assumptions(from, chain));
            }
        }
        if !has_changed {
            return Ok(());
        }

        if self.precedes(to, to) {
            return Err(Conflict { moment: to, assumptions: self.assumptions(to, self.chains.chain_of[to]) });
        }
        if self.is_active[to] {
            self.enqueue_changed_row(to);
        }
        Ok(())
    }

    /// Raises a cell to at least `prefix_len`. Returns whether that has changed it.
    fn raise_cell(
        &mut self,
        moment: MomentId,
        chain: ChainId,
        prefix_len: u32,
        assumptions: Assumptions,
    ) -> bool {
        let cell = self.cell(moment, chain);
        let old_len = self.prefix_lens[cell];
        if prefix_len <= old_len {
            return false;
        }

        self.prefix_lens[cell] = prefix_len;
        if let Some(cell_assumptions) = self.assumptions.get_mut(cell) {
            self.trail.push(TrailEntry { cell, prefix_len: old_len, assumptions: *cell_assumptions });
            *cell_assumptions = assumptions;
        }
        if self.is_active[moment] {
            self.enqueue_changed_cell(moment, chain);
        }
        true
    }

    /// Puts a moment's row and cells on the worklists, now and whenever they change.
    pub(super) fn activate(&mut self, moment: MomentId) {
        self.is_active[moment] = true;
        for chain in indexes(self.chains.count) {
            if self.prefix_len(moment, chain) > 0 {
                self.enqueue_changed_cell(moment, chain);
            }
        }
        self.enqueue_changed_row(moment);
    }

    fn enqueue_changed_row(&mut self, moment: MomentId) {
        let was_queued = mem::replace(&mut self.is_row_queued[moment], true);
        if !was_queued {
            self.changed_rows.push_back(moment);
        }
    }

    fn enqueue_changed_cell(&mut self, moment: MomentId, chain: ChainId) {
        let cell = self.cell(moment, chain);
        let was_queued = mem::replace(&mut self.is_cell_queued[cell], true);
        if !was_queued {
            self.changed_cells.push_back((moment, chain));
        }
    }

    pub(super) fn pop_changed_row(&mut self) -> Option<MomentId> {
        let moment = self.changed_rows.pop_front()?;
        self.is_row_queued[moment] = false;
        Some(moment)
    }

    pub(super) fn pop_changed_cell(&mut self) -> Option<(MomentId, ChainId)> {
        let (moment, chain) = self.changed_cells.pop_front()?;
        let cell = self.cell(moment, chain);
        self.is_cell_queued[cell] = false;
        Some((moment, chain))
    }

    pub(super) fn clear_worklists(&mut self) {
        while self.pop_changed_row().is_some() {}
        while self.pop_changed_cell().is_some() {}
    }

    /// Starts to track assumptions and to log changes, as the search requires.
    pub(super) fn begin_search(&mut self) {
        self.assumptions = vec![NO_ASSUMPTIONS; self.prefix_lens.len()];
    }

    pub(super) fn checkpoint(&self) -> Checkpoint {
        Checkpoint { trail_len: self.trail.len(), added_len: self.added.len() }
    }

    /// Removes everything that was added or derived since the checkpoint.
    pub(super) fn roll_back(&mut self, checkpoint: Checkpoint) {
        for entry in self.trail.drain(checkpoint.trail_len..).rev() {
            self.prefix_lens[entry.cell] = entry.prefix_len;
            self.assumptions[entry.cell] = entry.assumptions;
        }

        while self.added.len() > checkpoint.added_len {
            if let Some(added) = self.added.pop() {
                self.last_added[added.edge.from] = added.previous;
            }
        }
    }

    /// Makes all changes permanent. Earlier checkpoints become invalid.
    pub(super) fn discard_trail(&mut self) {
        self.trail.clear();
    }
}
