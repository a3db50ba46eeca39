//! Changes and moves of one region.

use alloc::{sync::Arc, vec::Vec};

use super::regions::Region;

/// A region whose replicas are on other nodes than before, or on the same nodes in another order.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Change<R> {
    pub(super) region: R,
    pub(super) old: Vec<Arc<str>>,
    pub(super) new: Vec<Arc<str>>,
}

/// The move of one replica of a region from one node to another. If the replication factor changes, a replica
/// is only created or only dropped.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(deny_unknown_fields))]
pub struct Move<R> {
    /// The region.
    pub region: R,
    /// The position of the replica in the new table, where 0 is the owner; for a dropped replica, its
    /// position in the old table.
    pub replica: u32,
    /// The node that loses the replica.
    pub from: Option<Arc<str>>,
    /// The node that gets the replica.
    pub to: Option<Arc<str>>,
}

impl<R: Region> Change<R> {
    /// Whether the region had a replica and gets none.
    pub(crate) fn drops_last_replica(&self) -> bool {
        self.new.is_empty() && !self.old.is_empty()
    }

    /// The region.
    pub const fn region(&self) -> &R {
        &self.region
    }

    /// The nodes before, the owner first.
    pub fn old(&self) -> &[Arc<str>] {
        &self.old
    }

    /// The nodes after, the owner first.
    #[expect(clippy::new_ret_no_self, reason = "as opposed to old")]
    pub fn new(&self) -> &[Arc<str>] {
        &self.new
    }

    /// Nodes that have the region after but not before.
    pub fn added(&self) -> impl Iterator<Item = &Arc<str>> {
        self.new.iter().filter(|name| !self.old.contains(name))
    }

    /// Nodes that have the region before but not after.
    pub fn dropped(&self) -> impl Iterator<Item = &Arc<str>> {
        self.old.iter().filter(|name| !self.new.contains(name))
    }

    /// Nodes that have the region before and after.
    pub fn kept(&self) -> impl Iterator<Item = &Arc<str>> {
        self.new.iter().filter(|name| self.old.contains(name))
    }

    /// The moves of this region: first new replicas, then replicas that move, then replicas that are dropped.
    /// In this order, the number of replicas never falls below the smaller of the old and new numbers. Empty
    /// if only the order changes, since no data has to move then.
    pub fn moves(&self) -> impl Iterator<Item = Move<R>> {
        let dropped: Vec<_> = self.dropped().collect();
        let added: Vec<_> = self.added().collect();
        let (replacements, fresh) = added.split_at(added.len().min(dropped.len()));

        let creations = fresh.iter().map(|to| (None, Some(*to)));
        let transfers = dropped.iter().zip(replacements).map(|(from, to)| (Some(*from), Some(*to)));
        let drops = dropped.iter().skip(replacements.len()).map(|from| (Some(*from), None));
        let all: Vec<_> = creations.chain(transfers).chain(drops).collect();
        all.into_iter().map(|(from, to)| self.move_between(from, to))
    }

    fn move_between(&self, from: Option<&Arc<str>>, to: Option<&Arc<str>>) -> Move<R> {
        let position = match to {
            Some(to) => self.new.iter().position(|name| name == to),
            None => self.old.iter().position(|name| Some(name) == from),
        };
        Move {
            region: self.region.clone(),
            replica: u32::try_from(position.unwrap_or(0)).unwrap_or(u32::MAX),
            from: from.cloned(),
            to: to.cloned(),
        }
    }
}
