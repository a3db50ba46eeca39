//! The nodes of each slot during rebalancing.

use alloc::{vec, vec::Vec};

use super::Rank;

/// Lists of nodes, one per slot, all of the same width and stored end to end.
#[derive(Clone)]
pub(super) struct Assignment {
    width: usize,
    /// Unused entries are [`NO_NODE`].
    ranks: Vec<Rank>,
}

/// Marks an unused entry. No node has this rank.
const NO_NODE: Rank = Rank::MAX;

impl Assignment {
    pub(super) fn new(slots: usize, width: usize) -> Self {
        Self { width, ranks: vec![NO_NODE; slots * width] }
    }

    pub(super) fn len(&self) -> usize {
        self.ranks.len() / self.width
    }

    pub(super) fn of(&self, slot: usize) -> &[Rank] {
        let list = self.ranks.get(slot * self.width..(slot + 1) * self.width).unwrap_or_default();
        let len = list.iter().position(|&rank| rank == NO_NODE).unwrap_or(list.len());
        list.get(..len).unwrap_or_default()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &[Rank]> {
        (0..self.len()).map(|slot| self.of(slot))
    }

    /// Replaces `from` by `to`, or appends `to` if `from` is `None`.
    pub(super) fn put(&mut self, slot: usize, from: Option<Rank>, to: Rank) {
        let from = from.unwrap_or(NO_NODE);
        if let Some(place) = self.of_mut(slot).iter_mut().find(|rank| **rank == from) {
            *place = to;
        }
    }

    /// Makes one of its nodes the first.
    pub(super) fn promote(&mut self, slot: usize, to: Rank) {
        let list = self.of_mut(slot);
        if let Some(place) = list.iter().position(|&rank| rank == to) {
            list.swap(0, place);
        }
    }

    fn of_mut(&mut self, slot: usize) -> &mut [Rank] {
        self.ranks.get_mut(slot * self.width..(slot + 1) * self.width).unwrap_or_default()
    }
}
