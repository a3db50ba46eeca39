//! Tables that consist of regions: all keys of a region are on the same nodes.

use core::{
    fmt::Debug,
    ops::{Bound, RangeBounds},
};

use super::fingerprint::probes;
use crate::{hash::KeyHash, place::Place, ring::Ring, slots::Slots};

/// A set of keys that is placed as a unit.
pub trait Region: Clone + Debug + Eq {
    /// The size of the region in the unit of its kind: hashes, slots or ranges. At least 1.
    fn extent(&self) -> u128;

    /// The union of two regions, if the second begins where the first ends.
    fn joined(&self, _next: &Self) -> Option<Self> {
        None
    }

    /// Whether a table may list some of its regions in this order: without duplicates or overlaps.
    fn are_in_order(regions: &[&Self]) -> bool;
}

/// A table that consists of regions. All keys whose hashes are in one region have the same preferences.
pub trait Regions: Place {
    /// The kind of region.
    type Region: Region;

    /// Whether nodes have assigned loads rather than shares by weight.
    const ASSIGNED: bool = false;

    /// Calls `visit` for each region of the common refinement of both tables: each lies within one region of
    /// either table. The order is deterministic. Together they cover all keys; there are none if neither
    /// table has nodes.
    ///
    /// # Errors
    ///
    /// The tables are not comparable: they divide keys into different regions.
    fn beside(&self, new: &Self, visit: &mut dyn FnMut(Self::Region)) -> Result<(), Incomparable>;

    /// A hash in the region.
    fn sample(&self, region: &Self::Region) -> KeyHash;
}

impl<P: Regions + ?Sized> Regions for &P {
    type Region = P::Region;

    const ASSIGNED: bool = P::ASSIGNED;

    fn beside(&self, new: &Self, visit: &mut dyn FnMut(Self::Region)) -> Result<(), Incomparable> {
        (**self).beside(new, visit)
    }

    fn sample(&self, region: &Self::Region) -> KeyHash {
        (**self).sample(region)
    }
}

/// The tables are not comparable: they have different hash functions or numbers of slots. Replacing one with
/// the other remaps nearly all keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the tables have different hash functions or numbers of slots")]
pub struct Incomparable;

/// Checks that two tables hash keys equally.
pub(super) fn check_same_hashing(old: &dyn Place, new: &dyn Place) -> Result<(), Incomparable> {
    if probes(old).eq(probes(new)) { Ok(()) } else { Err(Incomparable) }
}

/// The hashes between two tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(deny_unknown_fields))]
pub struct HashSpan {
    /// The last hash before the span.
    #[cfg_attr(feature = "serde", serde(with = "crate::serial::number"))]
    pub after: u64,
    /// The last hash of the span. If it is below [`HashSpan::after`], the span wraps around through 0. If
    /// both are equal, it contains all hashes.
    #[cfg_attr(feature = "serde", serde(with = "crate::serial::number"))]
    pub to: u64,
}

impl Region for HashSpan {
    fn extent(&self) -> u128 {
        if self.after == self.to { 1 << 64 } else { u128::from(self.to.wrapping_sub(self.after)) }
    }

    fn joined(&self, next: &Self) -> Option<Self> {
        let is_whole = self.after == self.to || next.after == next.to;
        if is_whole || self.to != next.after {
            return None;
        }
        Some(Self { after: self.after, to: next.to })
    }

    /// Checks a full turn from the start of the first span.
    fn are_in_order(regions: &[&Self]) -> bool {
        let Some(first) = regions.first() else { return true };
        let mut end = 0;
        for span in regions {
            let start = u128::from(span.after.wrapping_sub(first.after));
            if start < end {
                return false;
            }
            end = start + span.extent();
        }
        end <= 1 << 64
    }
}

impl HashSpan {
    /// Whether the span contains a hash.
    pub const fn contains(&self, hash: KeyHash) -> bool {
        let distance = hash.get().wrapping_sub(self.after);
        self.after == self.to || (0 < distance && distance <= self.to.wrapping_sub(self.after))
    }
}

impl Regions for Ring {
    type Region = HashSpan;

    fn beside(&self, new: &Self, visit: &mut dyn FnMut(HashSpan)) -> Result<(), Incomparable> {
        check_same_hashing(self, new)?;

        let mut old = self.tokens().peekable();
        let mut new = new.tokens().peekable();
        // The tokens of both rings in ascending order, without duplicates.
        let mut borders = core::iter::from_fn(|| {
            let heads = [old.peek(), new.peek()].into_iter().flatten();
            let next = heads.map(|&(token, _)| token).min()?;
            while old.next_if(|&(token, _)| token == next).is_some() {}
            while new.next_if(|&(token, _)| token == next).is_some() {}
            Some(next)
        });

        let Some(first) = borders.next() else { return Ok(()) };
        let mut last = first;
        for to in borders {
            visit(HashSpan { after: last, to });
            last = to;
        }
        visit(HashSpan { after: last, to: first });
        Ok(())
    }

    fn sample(&self, region: &HashSpan) -> KeyHash {
        KeyHash::new(region.to)
    }
}

/// The number of a slot.
impl Region for u32 {
    fn extent(&self) -> u128 {
        1
    }

    fn are_in_order(regions: &[&Self]) -> bool {
        regions.is_sorted_by(|a, b| a < b)
    }
}

impl Regions for Slots {
    type Region = u32;

    const ASSIGNED: bool = true;

    fn beside(&self, new: &Self, visit: &mut dyn FnMut(u32)) -> Result<(), Incomparable> {
        if self.count() != new.count() {
            return Err(Incomparable);
        }
        check_same_hashing(self, new)?;

        if !self.nodes().is_empty() || !new.nodes().is_empty() {
            for slot in 0..self.count() {
                visit(slot);
            }
        }
        Ok(())
    }

    fn sample(&self, slot: &u32) -> KeyHash {
        KeyHash::first_scaled(*slot, self.count())
    }
}

/// A range of keys from `start` up to but excluding `end`. It works like a standard range:
///
/// ```
/// use std::{collections::BTreeSet, ops::RangeBounds};
///
/// let span = quorate_hashring::plan::KeySpan { start: Some(2), end: Some(4) };
/// assert!(BTreeSet::from([1, 2, 3, 4]).range(&span).eq(&[2, 3]));
/// assert!(!span.contains(&4));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(deny_unknown_fields))]
pub struct KeySpan<K> {
    /// The first key; `None` if the range has no lower bound.
    pub start: Option<K>,
    /// The first key after the range; `None` if the range has no upper bound.
    pub end: Option<K>,
}

impl<K> RangeBounds<K> for KeySpan<K> {
    fn start_bound(&self) -> Bound<&K> {
        self.start.as_ref().map_or(Bound::Unbounded, Bound::Included)
    }

    fn end_bound(&self) -> Bound<&K> {
        self.end.as_ref().map_or(Bound::Unbounded, Bound::Excluded)
    }
}

impl<K> RangeBounds<K> for &KeySpan<K> {
    fn start_bound(&self) -> Bound<&K> {
        (**self).start_bound()
    }

    fn end_bound(&self) -> Bound<&K> {
        (**self).end_bound()
    }
}

impl<K: Clone + Debug + Ord> Region for KeySpan<K> {
    /// Always 1, because the number of keys is unknown.
    fn extent(&self) -> u128 {
        1
    }

    fn are_in_order(regions: &[&Self]) -> bool {
        let has_keys = |span: &&Self| span.end.is_none() || span.start < span.end;
        regions.iter().all(has_keys) && regions.is_sorted_by(|a, b| a.end.is_some() && a.end <= b.start)
    }
}
