//! An index for positions that many removed buckets have held.
//!
//! A long chain is also stored as a sorted list, so that no order of removals makes lookups slow.

use alloc::{collections::BTreeMap, vec::Vec};

/// For each position that more than [`Chains::FOLLOWED`] removed buckets have held: those buckets, in the
/// order of removal.
///
/// The holders of a position form a chain, each linked to its successor. An attacker who chooses the removals
/// (bucket 0 first, then always the last) can make one chain as long as the table, and a lookup would follow
/// all of it. `remaining` decreases along the chain, so a sorted list allows a binary search instead.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Chains {
    by_position: BTreeMap<u32, Vec<RemovedHolder>>,
}

/// A bucket that held a position until it was removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RemovedHolder {
    pub(crate) bucket: u32,
    /// Number of buckets that remained after its removal.
    pub(crate) remaining: u32,
}

impl Chains {
    /// Number of links that a lookup follows before it searches the list.
    pub(crate) const FOLLOWED: usize = 8;

    /// Records that the holder of a position was removed. `chain` iterates over all removed holders including
    /// this one; it is used only if the position has no list yet.
    pub(crate) fn push(
        &mut self,
        position: u32,
        held: RemovedHolder,
        chain: impl Iterator<Item = RemovedHolder>,
    ) {
        if let Some(list) = self.by_position.get_mut(&position) {
            list.push(held);
            return;
        }

        let list: Vec<_> = chain.take(Self::FOLLOWED + 1).collect();
        if list.len() > Self::FOLLOWED {
            self.by_position.insert(position, list);
        }
    }

    /// Records that a position's last holder was restored.
    pub(crate) fn pop(&mut self, position: u32) {
        let Some(list) = self.by_position.get_mut(&position) else { return };
        list.pop();
        if list.len() <= Self::FOLLOWED {
            self.by_position.remove(&position);
        }
    }

    /// Memory used by the lists, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.by_position.values().map(|list| size_of_val(list.as_slice())).sum()
    }

    /// The bucket that held the position when `remaining` buckets remained: the first in the list that was
    /// removed later, or else the successor of the last. Calls `read` for each entry that it looks at.
    pub(crate) fn holder(&self, position: u32, remaining: u32, mut read: impl FnMut()) -> Option<Holder> {
        let list = self.by_position.get(&position)?;

        // All values below `remaining` are different, so at most `remaining` entries of the list have one.
        let skipped = list.len().saturating_sub(remaining as usize);
        let tail = list.get(skipped..)?;
        let later = tail.partition_point(|held| {
            read();
            held.remaining >= remaining
        });

        match tail.get(later) {
            Some(held) => Some(Holder::Itself(held.bucket)),
            None => list.last().map(|held| Holder::SuccessorOf(held.bucket)),
        }
    }
}

/// The bucket that held a position: this one, or its successor.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Holder {
    Itself(u32),
    SuccessorOf(u32),
}
