//! Chooses the node that gets the next replica.

use alloc::{collections::BTreeSet, vec, vec::Vec};

use super::{Rank, Rebalancer};
use crate::hash::mix;

/// The nodes with a deficit, ordered by the deficit of their failure domain and then by their own. Giving
/// each slot to the neediest nodes never leaves a node with a larger deficit than there are slots (Gale 1957;
/// Ryser 1957). Ties are broken by a number that changes with the deficit, so that each node shares slots
/// with all others equally.
#[derive(Default)]
pub(super) struct Deficits {
    groups: BTreeSet<Need>,
    members: Vec<Members>,
}

/// The nodes of a failure domain.
#[derive(Clone, Default)]
struct Members {
    deficit: u64,
    nodes: BTreeSet<Need>,
}

/// The deficit of a node or a failure domain. The greatest is served first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Need {
    deficit: u64,
    tie_breaker: u64,
    /// The rank of the node, or the number of the domain.
    id: u32,
}

impl Need {
    const fn new(id: u32, seed: u64, deficit: u64) -> Self {
        Self { deficit, tie_breaker: mix(seed ^ mix(deficit)), id }
    }
}

impl Deficits {
    pub(super) fn new(balance: &Rebalancer) -> Self {
        let groups = balance.group.iter().max().map_or(0, |&last| last as usize + 1);
        let mut deficits = Self { groups: BTreeSet::new(), members: vec![Members::default(); groups] };
        for (rank, &seed) in (0..).zip(&balance.seeds) {
            deficits.update(rank, balance.group_of(rank), seed, 0, balance.deficit_of(rank));
        }
        deficits
    }

    pub(super) fn update(&mut self, rank: Rank, group: u32, seed: u64, old_deficit: u64, new_deficit: u64) {
        let Some(members) = self.members.get_mut(group as usize) else { return };
        let group_seed = u64::from(group);
        self.groups.remove(&Need::new(group, group_seed, members.deficit));
        members.nodes.remove(&Need::new(rank, seed, old_deficit));

        members.deficit = members.deficit - old_deficit + new_deficit;
        if new_deficit > 0 {
            members.nodes.insert(Need::new(rank, seed, new_deficit));
        }
        if members.deficit > 0 {
            self.groups.insert(Need::new(group, group_seed, members.deficit));
        }
    }

    /// The neediest node outside of the failure domains that are taken.
    pub(super) fn pick(&self, is_taken: impl Fn(u32) -> bool) -> Option<Rank> {
        let group = self.groups.iter().rev().find(|group| !is_taken(group.id))?;
        let node = self.members.get(group.id as usize)?.nodes.last()?;
        Some(node.id)
    }
}
