//! Removing entries: safely with a proof, or with a record of what was lost.

use alloc::vec::Vec;
use core::num::NonZeroU64;

use thiserror::Error;

use super::VClock;
use crate::Dot;

/// A proof that an actor has left and that every member has seen its last event. Only
/// [`MatrixClock::retirement`](crate::MatrixClock::retirement) creates it.
///
/// From then on every member's clock has the same entry for this actor, so removing it from all clocks loses
/// nothing. [`VClock::reinstate`] puts it back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Retirement<A> {
    pub(crate) last: Dot<A>,
}

impl<A> Retirement<A> {
    /// The last event of the actor.
    pub const fn last(&self) -> &Dot<A> {
        &self.last
    }
}

/// Why an entry cannot be removed or put back. The clock is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum NotRetired {
    /// The clock has seen fewer events of the actor than the proof states, perhaps none. It is older than the
    /// retirement.
    #[error("the clock has seen {seen} of the actor's {last} events")]
    Earlier {
        /// The number of events that the clock has seen.
        seen: u64,
        /// The number of events according to the proof.
        last: u64,
    },
    /// The clock has seen more events of the actor than the proof states: the actor had not left, or its id
    /// was reused.
    #[error("the clock has seen event {seen} of the actor, whose last one should be {last}")]
    Later {
        /// The number of events that the clock has seen.
        seen: u64,
        /// The number of events according to the proof.
        last: u64,
    },
    /// The clock already has the entry that [`VClock::reinstate`] would put back. It was never removed from
    /// this clock, or has been put back before.
    #[error("the clock already has the actor's entry")]
    AlreadyPresent,
}

impl<A: Ord> VClock<A> {
    /// Safely removes the entry of an actor that has left. Clocks from which it was removed, and their
    /// descendants, compare with each other as before. To compare with a clock that still has it, remove it
    /// there, or [`reinstate`](Self::reinstate) it here. Also reinstate it to compare with a clock from
    /// before the actor's first event, such as that of a stored version: a concurrent one could otherwise
    /// look newer.
    ///
    /// # Errors
    /// If the clock has not seen exactly the events that the proof states.
    pub fn retire(&mut self, proof: &Retirement<A>) -> Result<(), NotRetired> {
        let seen = self.get(&proof.last.actor);
        let last = proof.last.counter.get();
        if seen < last {
            return Err(NotRetired::Earlier { seen, last });
        }
        if seen > last {
            return Err(NotRetired::Later { seen, last });
        }

        if let Ok(at) = self.find(&proof.last.actor) {
            self.entries.remove(at);
        }
        Ok(())
    }

    /// Puts back the entry that [`retire`](Self::retire) has removed.
    ///
    /// # Errors
    /// If the clock has an entry for the actor, even one that equals the proof.
    pub fn reinstate(&mut self, proof: &Retirement<A>) -> Result<(), NotRetired>
    where
        A: Clone,
    {
        let seen = self.get(&proof.last.actor);
        let last = proof.last.counter.get();
        if seen > last {
            return Err(NotRetired::Later { seen, last });
        }
        if seen == last {
            return Err(NotRetired::AlreadyPresent);
        }
        if seen > 0 {
            return Err(NotRetired::Earlier { seen, last });
        }

        self.observe(proof.last.clone());
        Ok(())
    }

    /// Prunes the clock to the `keep` entries with the greatest ranks, **which loses information**. Ties go
    /// to the lower actor, so all replicas drop the same entries.
    ///
    /// Afterwards the clock may be concurrent with clocks that it used to follow. If a dropped actor keeps
    /// its id, it reuses dots: check with [`Pruned::forgot`]. To remove entries safely, use
    /// [`retire`](Self::retire).
    #[doc(alias = "prune")]
    pub fn truncate_lossy<R: Ord>(&mut self, keep: usize, mut rank: impl FnMut(Dot<&A>) -> R) -> Pruned<A>
    where
        A: Clone,
    {
        if self.entries.len() <= keep {
            return Pruned { dropped: Self::new() };
        }

        // The positions of the entries, by descending rank.
        let mut ranked: Vec<(R, usize)> = self.iter().enumerate().map(|(at, dot)| (rank(dot), at)).collect();
        ranked.sort_by(|(rank, at), (other_rank, other_at)| other_rank.cmp(rank).then(at.cmp(other_at)));

        let mut kept: Vec<usize> = ranked.iter().take(keep).map(|(_, at)| *at).collect();
        kept.sort_unstable();

        let mut dropped = Vec::new();
        let mut at = 0;
        self.entries.retain(|entry| {
            let keeps = kept.binary_search(&at).is_ok();
            at += 1;
            if !keeps {
                dropped.push(entry.clone());
            }
            keeps
        });
        Pruned { dropped: Self { entries: dropped } }
    }
}

/// The entries that [`VClock::truncate_lossy`] has dropped.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(bound(deserialize = "A: Ord + serde::Deserialize<'de>")))]
#[must_use = "it is the only way to detect reused dots"]
pub struct Pruned<A> {
    dropped: VClock<A>,
}

impl<A: Ord> Pruned<A> {
    /// The dropped entries, as a clock.
    pub const fn dropped(&self) -> &VClock<A> {
        &self.dropped
    }

    /// Whether this event was seen and then pruned. An actor that creates such a dot needs a new id;
    /// otherwise other replicas treat its write as a duplicate.
    pub fn forgot(&self, dot: &Dot<A>) -> bool {
        self.dropped.contains(dot)
    }

    /// The actor's last event that was dropped.
    pub fn last_of(&self, actor: &A) -> Option<NonZeroU64> {
        NonZeroU64::new(self.dropped.get(actor))
    }
}
