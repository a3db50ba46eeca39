//! Interval tree clocks: stamps after many forks, joins and events in random order.

use core::hint::black_box;

use itc::{IntervalTreeClock as _, LessThanOrEqual as _};
use quorate_machine::Rng;
use quorate_vclock::itc::Stamp;

use crate::{
    contest::{Contest, Entrant, Work},
    cpu::timed,
};

/// The number of live stamps.
const LIVE: u64 = 100;

/// The number of steps before the measurement.
const STEPS: u64 = 1_000;

/// An interval tree clock.
trait Stamps: Clone + 'static {
    fn seed() -> Self;
    fn event(&mut self);
    /// Splits this stamp, and returns the other half.
    fn fork(&mut self) -> Self;
    /// Gives both stamps the knowledge of both.
    fn sync(&mut self, other: &mut Self);
    /// Whether this stamp includes everything that the other one has seen.
    fn descends(&self, other: &Self) -> bool;
}

impl Stamps for Stamp {
    fn seed() -> Self {
        Self::seed()
    }

    fn event(&mut self) {
        let _ = Self::event(self);
    }

    fn fork(&mut self) -> Self {
        let whole = core::mem::replace(self, Self::seed());
        let Ok((half, other)) = whole.fork() else { return Self::seed() };
        *self = half;
        other
    }

    fn sync(&mut self, other: &mut Self) {
        let (one, two) = (core::mem::replace(self, Self::seed()), core::mem::replace(other, Self::seed()));
        if let Some((one, two)) = one.join(two).ok().and_then(|joined| joined.fork().ok()) {
            (*self, *other) = (one, two);
        }
    }

    fn descends(&self, other: &Self) -> bool {
        Self::descends(self, other)
    }
}

impl Stamps for itc::Stamp {
    fn seed() -> Self {
        Self::seed()
    }

    fn event(&mut self) {
        *self = itc::IntervalTreeClock::event(&*self);
    }

    fn fork(&mut self) -> Self {
        let (half, other) = itc::IntervalTreeClock::fork(&*self);
        *self = half;
        other
    }

    fn sync(&mut self, other: &mut Self) {
        (*self, *other) = self.join(other).fork();
    }

    fn descends(&self, other: &Self) -> bool {
        other.leq(self)
    }
}

fn index(rng: &mut Rng, bound: u64) -> usize {
    usize::try_from(rng.below(bound)).unwrap_or(0)
}

/// Two different random stamps.
fn two<'a, S>(stamps: &'a mut [S], rng: &mut Rng) -> Option<[&'a mut S; 2]> {
    let (one, other) = (index(rng, LIVE), index(rng, LIVE - 1));
    stamps.get_disjoint_mut([one, if other < one { other } else { other + 1 }]).ok()
}

fn live<S: Stamps>() -> Vec<S> {
    let mut rng = Rng::new(7);
    let mut stamps = vec![S::seed()];
    while (stamps.len() as u64) < LIVE {
        let at = index(&mut rng, stamps.len() as u64);
        let half = stamps.get_mut(at).map(S::fork);
        stamps.extend(half);
    }
    for _ in 0..STEPS {
        step(&mut stamps, &mut rng, 4);
    }
    stamps
}

/// One step: usually an event, and once in `syncs` steps a synchronization.
fn step<S: Stamps>(stamps: &mut [S], rng: &mut Rng, syncs: u64) {
    if rng.below(syncs) == 0 {
        if let Some([one, other]) = two(stamps, rng) {
            one.sync(other);
        }
    } else if let Some(stamp) = stamps.get_mut(index(rng, LIVE)) {
        stamp.event();
    }
}

/// The number of ordered pairs.
fn ordered<S: Stamps>(stamps: &[S]) -> u64 {
    stamps.iter().map(|left| stamps.iter().filter(|right| left.descends(right)).count() as u64).sum()
}

fn steps<S: Stamps>(name: &'static str, syncs: u64) -> Entrant {
    let start = live::<S>();
    Entrant::prepared(name, move |times| {
        let mut stamps = start.clone();
        let mut rng = Rng::new(3);
        let (time, ()) = timed(|| {
            for _ in 0..times {
                step(&mut stamps, &mut rng, syncs);
            }
        });
        Work { time, sum: ordered(black_box(&stamps)) }
    })
}

fn compares<S: Stamps>(name: &'static str) -> Entrant {
    let stamps = live::<S>();
    Entrant::new(name, move |times| (0..times).map(|_| ordered(black_box(&stamps))).sum())
}

pub(super) fn contests() -> Vec<Contest> {
    let contest = |what: &str, things, ours, theirs| Contest {
        what: format!("{LIVE} live stamps, {what}"),
        things,
        entrants: vec![ours, theirs],
    };
    vec![
        contest("events", 1, steps::<Stamp>("quorate", u64::MAX), steps::<itc::Stamp>("itc", u64::MAX)),
        contest("join and fork", 1, steps::<Stamp>("quorate", 1), steps::<itc::Stamp>("itc", 1)),
        contest("compare", LIVE * LIVE, compares::<Stamp>("quorate"), compares::<itc::Stamp>("itc")),
    ]
}

#[cfg(test)]
mod tests {
    use super::{Stamp, Stamps, steps};
    use crate::contest::check_all;

    /// A Lamport clock, which orders concurrent events too.
    #[derive(Clone)]
    struct Lamport(u64);

    impl Stamps for Lamport {
        fn seed() -> Self {
            Self(0)
        }

        fn event(&mut self) {
            self.0 += 1;
        }

        fn fork(&mut self) -> Self {
            self.clone()
        }

        fn sync(&mut self, other: &mut Self) {
            self.0 = self.0.max(other.0);
            other.0 = self.0;
        }

        fn descends(&self, other: &Self) -> bool {
            self.0 >= other.0
        }
    }

    #[test]
    #[should_panic(expected = "the results differ")]
    fn an_entrant_that_orders_concurrent_stamps_is_rejected() {
        check_all([steps::<Stamp>("right", 4), steps::<Lamport>("wrong", 4)]);
    }
}
