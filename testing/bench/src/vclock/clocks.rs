//! The vector clocks behind one trait.

use crdts::CvRDT as _;
use quorate_vclock::{Causality, DenseClock, VClock};

/// A vector clock with numbers as actors.
pub(super) trait VectorClock: 'static {
    /// The name of the crate.
    const NAME: &'static str;
    /// A clock.
    type Clock: Clone;

    /// Creates a clock from entries that are sorted by actor and have small counters.
    fn from_entries(entries: &[(u64, u64)]) -> Self::Clock;
    /// The relation between two clocks.
    fn compare(left: &Self::Clock, right: &Self::Clock) -> Causality;
    /// Merges the right clock into the left one, and frees it, because a merge of crdts does.
    fn merge(left: &mut Self::Clock, right: Self::Clock);
    /// The counter of an actor.
    fn get(clock: &Self::Clock, actor: u64) -> u64;
}

/// The `VClock` of quorate-vclock.
#[derive(Debug)]
pub(super) struct Quorate;

impl VectorClock for Quorate {
    const NAME: &'static str = "quorate";
    type Clock = VClock<u64>;

    fn from_entries(entries: &[(u64, u64)]) -> Self::Clock {
        entries.iter().copied().collect()
    }

    fn compare(left: &Self::Clock, right: &Self::Clock) -> Causality {
        left.compare(right)
    }

    fn merge(left: &mut Self::Clock, right: Self::Clock) {
        left.merge(&right);
    }

    fn get(clock: &Self::Clock, actor: u64) -> u64 {
        clock.get(&actor)
    }
}

/// The `DenseClock` of quorate-vclock, which has fixed members. An actor is an index in the grid's list of actors.
#[derive(Debug)]
pub(super) struct Dense<const N: usize>;

impl<const N: usize> VectorClock for Dense<N> {
    const NAME: &'static str = "quorate, dense";
    type Clock = DenseClock<N>;

    fn from_entries(entries: &[(u64, u64)]) -> Self::Clock {
        let mut counters = [0; N];
        for (stored, (_, counter)) in counters.iter_mut().zip(entries) {
            *stored = *counter;
        }
        DenseClock::from(counters)
    }

    fn compare(left: &Self::Clock, right: &Self::Clock) -> Causality {
        left.compare(right)
    }

    fn merge(left: &mut Self::Clock, right: Self::Clock) {
        left.merge(&right);
    }

    fn get(clock: &Self::Clock, actor: u64) -> u64 {
        clock.get(slot::<N>(actor))
    }
}

/// The inverse of the grid's `actor`.
fn slot<const N: usize>(actor: u64) -> usize {
    usize::try_from(actor / super::grid::SPREAD).unwrap_or(N)
}

/// The `VClock` of the crate crdts.
#[derive(Debug)]
pub(super) struct Crdts;

impl VectorClock for Crdts {
    const NAME: &'static str = "crdts";
    type Clock = crdts::VClock<u64>;

    fn from_entries(entries: &[(u64, u64)]) -> Self::Clock {
        entries.iter().map(|(actor, counter)| crdts::Dot::new(*actor, *counter)).collect()
    }

    fn compare(left: &Self::Clock, right: &Self::Clock) -> Causality {
        causality(left.partial_cmp(right))
    }

    fn merge(left: &mut Self::Clock, right: Self::Clock) {
        left.merge(right);
    }

    fn get(clock: &Self::Clock, actor: u64) -> u64 {
        clock.get(&actor)
    }
}

fn causality(order: Option<core::cmp::Ordering>) -> Causality {
    use core::cmp::Ordering::{Equal, Greater, Less};
    match order {
        Some(Less) => Causality::Before,
        Some(Greater) => Causality::After,
        Some(Equal) => Causality::Equal,
        None => Causality::Concurrent,
    }
}
