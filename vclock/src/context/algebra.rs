//! Set operations on contexts: union, intersection, difference and inclusion.

use alloc::vec::Vec;
use core::cmp::Ordering;

use super::{CausalContext, RangeTooLong, seen::Seen};
use crate::Causality;

impl<A: Ord> CausalContext<A> {
    /// Adds all events of the other context (least upper bound). O(n + m) in actors and blocks.
    pub fn union(&mut self, other: &Self)
    where
        A: Clone,
    {
        let mut new = Vec::new();
        let mut ours = self.actors.iter_mut().peekable();
        for (actor, theirs) in &other.actors {
            while ours.next_if(|(held, _)| held < actor).is_some() {}
            match ours.next_if(|(held, _)| held == actor) {
                Some((_, seen)) => seen.union(theirs),
                None => new.push((actor.clone(), theirs.clone())),
            }
        }

        if !new.is_empty() {
            self.actors.append(&mut new);
            // The list consists of two sorted runs, which this sort merges in linear time.
            self.actors.sort_by(|(left, _), (right, _)| left.cmp(right));
        }
    }

    /// Keeps only events that both contain (greatest lower bound).
    pub fn intersect(&mut self, other: &Self) {
        let mut theirs = other.actors.iter().peekable();
        self.actors.retain_mut(|(actor, seen)| {
            while theirs.next_if(|(their_actor, _)| their_actor < actor).is_some() {}
            let Some((_, held)) = theirs.next_if(|(their_actor, _)| their_actor == actor) else {
                return false;
            };
            seen.intersect(held);
            !seen.is_empty()
        });
    }

    /// Removes the events that the other contains. This can create gaps, which take memory;
    /// [`diff`](Self::diff) returns the same events without storing them.
    ///
    /// # Errors
    /// [`RangeTooLong`] if the result has a range above a gap with more than
    /// [`RANGE_MAX`](crate::CausalContext::RANGE_MAX) events. The context is then unchanged.
    pub fn subtract(&mut self, other: &Self) -> Result<(), RangeTooLong<A>>
    where
        A: Clone,
    {
        let mut left = Self::new();
        for range in self.diff(other) {
            left.insert_range(range.cloned())?;
        }
        *self = left;
        Ok(())
    }

    /// Returns how the two contexts are related.
    pub fn compare(&self, other: &Self) -> Causality {
        Causality::from_lacks(self.lacks(other), other.lacks(self))
    }

    /// Whether it contains all events of the other context. Stops at the first missing event.
    pub fn descends(&self, other: &Self) -> bool {
        !self.lacks(other)
    }

    /// Whether the other contains an event that this one lacks.
    fn lacks(&self, other: &Self) -> bool {
        let mut ours = self.actors.iter();
        other.actors.iter().any(|(actor, theirs)| {
            let held: Option<&(A, Seen)> = ours.by_ref().find(|(held, _)| held >= actor);
            held.is_none_or(|(held, seen)| held != actor || seen.lacks(theirs))
        })
    }
}

impl<A: Ord> PartialOrd for CausalContext<A> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.compare(other).ordering()
    }
}
