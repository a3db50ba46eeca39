//! Version vectors: which writes a node has seen.

use core::{fmt, num::NonZeroU64};

use quorate_machine::NodeId;
use smallvec::SmallVec;

use crate::Few;

/// One incarnation of a node, from an empty disk until that disk is lost. Each numbers its writes from 1.
#[doc(alias("actor", "incarnation"))]
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Origin {
    /// The node.
    pub node: NodeId,
    /// A random incarnation id, so that a node that has lost its disk does not reuse the dots of lost writes.
    pub life: u64,
}

/// The id of a write: the origin that accepted it, and its sequence number there.
pub type Dot = quorate_vclock::Dot<Origin>;

/// A short list of dots.
pub(crate) type Dots = Few<Dot>;

/// A version vector: for each origin, how many of its writes have been seen. There are no gaps.
///
/// It is like a [`VClock`](quorate_vclock::VClock), but needs no allocation for up to three origins, because
/// every message and response contains one.
#[doc(alias("VersionVector", "VectorClock"))]
#[derive(Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Clock(SmallVec<(Origin, NonZeroU64), 3>);

impl Clock {
    /// The number of writes of this origin that were seen.
    pub fn get(&self, origin: Origin) -> u64 {
        let entry = if self.0.len() <= 8 {
            self.0.iter().find(|(held, _)| *held == origin) // the usual case
        } else {
            self.find(origin).ok().and_then(|at| self.0.get(at))
        };
        entry.map_or(0, |(_, count)| count.get())
    }

    /// Whether this write was seen.
    pub fn contains(&self, dot: Dot) -> bool {
        self.get(dot.actor) >= dot.counter.get()
    }

    /// Whether this clock has seen all writes that `other` has seen.
    #[doc(alias("includes", "dominates"))]
    pub fn descends(&self, other: &Self) -> bool {
        if self.0.len() != other.0.len() {
            return self.contains_each(other);
        }

        // Usually both have the same origins, so that no search is needed.
        for ((our_origin, our_count), (their_origin, their_count)) in self.0.iter().zip(&other.0) {
            if our_origin != their_origin {
                return self.contains_each(other);
            }
            if our_count < their_count {
                return false;
            }
        }
        true
    }

    /// [`Self::descends`] for clocks with different origins.
    #[inline(never)] // keeps the usual case short
    fn contains_each(&self, other: &Self) -> bool {
        other.iter().all(|dot| self.contains(dot))
    }

    /// Adds all writes that the other clock has seen.
    pub fn merge(&mut self, other: &Self) {
        for (at, dot) in other.iter().enumerate() {
            match self.0.get_mut(at) {
                // Usually both have the same origins, so that no search is needed.
                Some((origin, count)) if *origin == dot.actor => *count = dot.counter.max(*count),
                _ => self.add(dot),
            }
        }
    }

    /// Adds this write, and those of the same origin before it.
    pub(crate) fn add(&mut self, dot: Dot) {
        match self.find(dot.actor) {
            Ok(at) => {
                if let Some((_, count)) = self.0.get_mut(at) {
                    *count = (*count).max(dot.counter);
                }
            }
            Err(at) => self.0.insert(at, (dot.actor, dot.counter)),
        }
    }

    /// Sets the number of writes of an origin.
    pub(crate) fn set(&mut self, origin: Origin, count: u64) {
        match (self.find(origin), NonZeroU64::new(count)) {
            (Ok(at), Some(count)) => self.0[at] = (origin, count),
            (Ok(at), None) => {
                self.0.remove(at);
            }
            (Err(at), Some(count)) => self.0.insert(at, (origin, count)),
            (Err(_), None) => {}
        }
    }

    /// Keeps only the writes that both clocks have seen.
    pub(crate) fn intersect(&mut self, other: &Self) {
        self.0.retain_mut(|(origin, count)| {
            let Some(theirs) = NonZeroU64::new(other.get(*origin)) else { return false };
            *count = theirs.min(*count);
            true
        });
    }

    /// The latest write of each origin.
    pub fn iter(&self) -> impl Iterator<Item = Dot> {
        self.0.iter().map(|(actor, counter)| Dot { actor: *actor, counter: *counter })
    }

    /// The number of writes that were seen.
    pub(crate) fn total(&self) -> u64 {
        self.iter().map(|dot| dot.counter.get()).fold(0, u64::saturating_add)
    }

    /// The number of writes that only the other clock has seen.
    pub(crate) fn missing_from(&self, other: &Self) -> u64 {
        let missing = other.iter().map(|dot| dot.counter.get().saturating_sub(self.get(dot.actor)));
        missing.fold(0, u64::saturating_add)
    }

    /// The number of origins.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    fn find(&self, origin: Origin) -> Result<usize, usize> {
        self.0.binary_search_by(|(held, _)| held.cmp(&origin))
    }
}

/// Rejects origins that are repeated or out of order.
#[cfg(feature = "serde")]
impl<'de> serde::Deserialize<'de> for Clock {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(serde::Deserialize)]
        #[serde(rename = "Clock")]
        struct Unchecked(SmallVec<(Origin, NonZeroU64), 3>);

        let Unchecked(entries) = Unchecked::deserialize(deserializer)?;
        if !entries.is_sorted_by(|(left, _), (right, _)| left < right) {
            return Err(serde::de::Error::custom(
                "the origins of a clock must be distinct and in ascending order",
            ));
        }
        Ok(Self(entries))
    }
}

impl fmt::Debug for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.0.iter().map(|(origin, count)| (origin, count))).finish()
    }
}

/// Formats as `n1.7`, with the last three digits of the incarnation id.
impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.node, self.life % 1_000)
    }
}

impl fmt::Debug for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
