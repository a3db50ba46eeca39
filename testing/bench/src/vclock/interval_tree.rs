//! Interval tree clocks: stamps after many forks, joins and events in random order.

use core::hint::black_box;

use itc::{IntervalTreeClock as _, LessThanOrEqual as _};
use quorate_machine::Rng;
use quorate_vclock::itc::Stamp;

use crate::{
    contest::{Contest, Entrant, Measurement},
    cpu::timed,
};

/// The number of live stamps.
const LIVE: u64 = 100;

/// The number of steps before the measurement.
const STEPS: u64 = 1_000;

/// An interval tree clock.
trait ItcStamp: Clone + 'static {
    fn seed() -> Self;
    fn event(&mut self);
    /// Splits this stamp, and returns the other half.
    fn fork(&mut self) -> Self;
    /// Gives both stamps the knowledge of both.
    fn sync(&mut self, other: &mut Self);
    /// Whether this stamp includes everything that the other one has seen.
    fn descends(&self, other: &Self) -> bool;
}

impl ItcStamp for Stamp {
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
        let first = core::mem::replace(self, Self::seed());
        let second = core::mem::replace(other, Self::seed());
        if let Some((first, second)) = first.join(second).ok().and_then(|joined| joined.fork().ok()) {
            *self = first;
            *other = second;
        }
    }

    fn descends(&self, other: &Self) -> bool {
        Self::descends(self, other)
    }
}

impl ItcStamp for itc::Stamp {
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
        let (first, second) = self.join(other).fork();
        *self = first;
        *other = second;
    }

    fn descends(&self, other: &Self) -> bool {
        other.leq(self)
    }
}

fn index(rng: &mut Rng, bound: u64) -> usize {
    usize::try_from(rng.below(bound)).unwrap_or(0)
}

/// Two different random stamps.
fn random_pair<'a, S>(stamps: &'a mut [S], rng: &mut Rng) -> Option<[&'a mut S; 2]> {
    let first = index(rng, LIVE);
    let other = index(rng, LIVE - 1);
    stamps.get_disjoint_mut([first, if other < first { other } else { other + 1 }]).ok()
}

/// Forks a seed into [`LIVE`] stamps, and gives them a random history.
fn live_stamps<S: ItcStamp>() -> Vec<S> {
    let mut rng = Rng::new(7);
    let mut stamps = vec![S::seed()];
    while (stamps.len() as u64) < LIVE {
        let parent = index(&mut rng, stamps.len() as u64);
        let half = stamps.get_mut(parent).map(S::fork);
        stamps.extend(half);
    }

    for _ in 0..STEPS {
        step(&mut stamps, &mut rng, 4);
    }
    stamps
}

/// One step: usually an event, and once in `sync_every` steps a synchronization.
fn step<S: ItcStamp>(stamps: &mut [S], rng: &mut Rng, sync_every: u64) {
    if rng.below(sync_every) == 0 {
        if let Some([first, other]) = random_pair(stamps, rng) {
            first.sync(other);
        }
    } else if let Some(stamp) = stamps.get_mut(index(rng, LIVE)) {
        stamp.event();
    }
}

/// The number of pairs in which the first stamp descends from the second.
fn ordered_pairs<S: ItcStamp>(stamps: &[S]) -> u64 {
    stamps.iter().map(|left| stamps.iter().filter(|right| left.descends(right)).count() as u64).sum()
}

fn step_entrant<S: ItcStamp>(name: &'static str, sync_every: u64) -> Entrant {
    let start = live_stamps::<S>();
    Entrant::prepared(name, move |times| {
        let mut stamps = start.clone();
        let mut rng = Rng::new(3);
        let (time, ()) = timed(|| {
            for _ in 0..times {
                step(&mut stamps, &mut rng, sync_every);
            }
        });
        Measurement { time, sum: ordered_pairs(black_box(&stamps)) }
    })
}

fn compare_entrant<S: ItcStamp>(name: &'static str) -> Entrant {
    let stamps = live_stamps::<S>();
    Entrant::new(name, move |times| (0..times).map(|_| ordered_pairs(black_box(&stamps))).sum())
}

pub(super) fn contests() -> Vec<Contest> {
    let contest = |label: &str, operations, ours, theirs| Contest {
        label: format!("{LIVE} live stamps, {label}"),
        operations,
        entrants: vec![ours, theirs],
    };
    vec![
        contest(
            "events",
            1,
            step_entrant::<Stamp>("quorate", u64::MAX),
            step_entrant::<itc::Stamp>("itc", u64::MAX),
        ),
        contest(
            "join and fork",
            1,
            step_entrant::<Stamp>("quorate", 1),
            step_entrant::<itc::Stamp>("itc", 1),
        ),
        contest(
            "compare",
            LIVE * LIVE,
            compare_entrant::<Stamp>("quorate"),
            compare_entrant::<itc::Stamp>("itc"),
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::{ItcStamp, Stamp, step_entrant};
    use crate::contest::check_all;

    /// A Lamport clock, which orders concurrent events too.
    #[derive(Clone)]
    struct Lamport(u64);

    impl ItcStamp for Lamport {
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
        check_all([step_entrant::<Stamp>("right", 4), step_entrant::<Lamport>("wrong", 4)]);
    }
}
