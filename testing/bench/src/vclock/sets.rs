//! Sets of dots, and registers with concurrent values.

use core::hint::black_box;
use std::collections::BTreeSet;

use crdts::{CmRDT as _, CvRDT as _};
use quorate_machine::Rng;
use quorate_sim::harness::shuffle;
use quorate_vclock::{CausalContext, Dot, Siblings};

use crate::{
    contest::{Contest, Entrant, Measurement},
    cpu::timed,
};

/// The number of actors.
const ACTORS: u64 = 8;

/// The first `count` dots, evenly over all actors, in random order.
pub fn dense_dots(count: u64) -> Vec<(u64, u64)> {
    let mut rng = Rng::new(1);
    let mut dots: Vec<_> = (0..count).map(|n| (n % ACTORS, 1 + n / ACTORS)).collect();
    shuffle(&mut rng, &mut dots);
    dots
}

/// Dots that are far apart, which a context cannot compress.
pub fn random_dots(count: u64) -> Vec<(u64, u64)> {
    let mut rng = Rng::new(2);
    (0..count).map(|_| (rng.below(ACTORS), 1 + rng.below(1 << 40))).collect()
}

pub(super) fn contexts() -> Vec<Contest> {
    let dense = [10_000, 1_000_000].map(|count| {
        let label = format!("{count} dots of {ACTORS} actors in any order");
        inserts(label, &dense_dots(count))
    });
    let apart = inserts("100000 dots far apart".to_owned(), &random_dots(100_000));
    dense.into_iter().chain([apart]).collect()
}

pub(super) fn siblings() -> Vec<Contest> {
    let entrants =
        vec![registers::<Siblings<u64, u64>>("quorate"), registers::<crdts::MVReg<u64, u64>>("crdts")];
    let label = "3 servers: a read and a write at each, then all sync".to_owned();
    vec![Contest { label, operations: 3, entrants }]
}

fn inserts(label: String, dots: &[(u64, u64)]) -> Contest {
    let entrants = vec![
        insert_entrant::<CausalContext<u64>>("quorate", dots.to_vec()),
        insert_entrant::<BTreeSet<(u64, u64)>>("BTreeSet", dots.to_vec()),
    ];
    Contest { label, operations: dots.len() as u64, entrants }
}

/// A set of dots. A dot is an actor and a counter.
trait DotSet: Default {
    /// Returns whether the dot is new.
    fn add(&mut self, actor: u64, counter: u64) -> bool;
    fn has(&self, actor: u64, counter: u64) -> bool;
    fn size(&self) -> u64;
}

impl DotSet for CausalContext<u64> {
    fn add(&mut self, actor: u64, counter: u64) -> bool {
        Dot::new(actor, counter).is_some_and(|dot| self.insert(dot))
    }

    fn has(&self, actor: u64, counter: u64) -> bool {
        Dot::new(actor, counter).is_some_and(|dot| self.contains(&dot))
    }

    fn size(&self) -> u64 {
        u64::try_from(self.total()).unwrap_or(0)
    }
}

impl DotSet for BTreeSet<(u64, u64)> {
    fn add(&mut self, actor: u64, counter: u64) -> bool {
        self.insert((actor, counter))
    }

    fn has(&self, actor: u64, counter: u64) -> bool {
        self.contains(&(actor, counter))
    }

    fn size(&self) -> u64 {
        self.len() as u64
    }
}

/// An entrant that inserts the dots into an empty set. Afterwards it looks up a sample of them.
fn insert_entrant<S: DotSet>(name: &'static str, dots: Vec<(u64, u64)>) -> Entrant {
    Entrant::prepared(name, move |times| {
        let mut work = Measurement::default();
        for _ in 0..times {
            let (time, (set, inserted)) = timed(|| {
                let mut set = S::default();
                let mut inserted = 0;
                for (actor, counter) in &dots {
                    inserted += u64::from(set.add(*actor, *counter));
                }
                (set, inserted)
            });

            let has_sample = dots.iter().step_by(100).all(|(actor, counter)| set.has(*actor, *counter));
            assert!(has_sample && !set.has(0, u64::MAX), "{name} has other dots than were inserted");

            work.time += time;
            work.sum += inserted + set.size();
        }
        work
    })
}

/// A register that keeps concurrent values. Actors and values are numbers.
pub trait MultiValueRegister: Default + 'static {
    /// Replaces all values, at the server `actor`.
    fn overwrite(&mut self, actor: u64, value: u64);
    /// Merges the state of another server.
    fn sync(&mut self, other: &Self);
    /// The values, in any order.
    fn current_values(&self) -> Vec<u64>;
}

impl MultiValueRegister for Siblings<u64, u64> {
    fn overwrite(&mut self, actor: u64, value: u64) {
        let _ = self.update(&self.context(), actor, value);
    }

    fn sync(&mut self, other: &Self) {
        Siblings::sync(self, other);
    }

    fn current_values(&self) -> Vec<u64> {
        self.values().copied().collect()
    }
}

impl MultiValueRegister for crdts::MVReg<u64, u64> {
    fn overwrite(&mut self, actor: u64, value: u64) {
        self.apply(self.write(value, self.read_ctx().derive_add_ctx(actor)));
    }

    fn sync(&mut self, other: &Self) {
        self.merge(other.clone());
    }

    fn current_values(&self) -> Vec<u64> {
        self.read().val
    }
}

/// In each round every server overwrites its values, and then receives the state of both others, which makes
/// three siblings. Contexts are fresh, because crdts creates the same dot twice from an old one.
fn registers<R: MultiValueRegister>(name: &'static str) -> Entrant {
    Entrant::new(name, move |times| {
        let mut servers: [R; 3] = Default::default();
        let mut sum = 0;
        for round in 0..times {
            for (actor, server) in (0..).zip(&mut servers) {
                server.overwrite(actor, round * 3 + actor);
            }
            let [first, second, third] = &mut servers;
            first.sync(second);
            first.sync(third);
            second.sync(first);
            third.sync(first);
            sum += first.current_values().iter().sum::<u64>();
        }
        sum + servers.iter().map(|server| black_box(server).current_values().iter().sum::<u64>()).sum::<u64>()
    })
}

#[cfg(test)]
mod tests {
    use super::{DotSet, MultiValueRegister, Siblings, dense_dots, insert_entrant, registers};
    use crate::contest::check_all;

    #[derive(Default)]
    struct LastWriteWins(u64);

    impl MultiValueRegister for LastWriteWins {
        fn overwrite(&mut self, _: u64, value: u64) {
            self.0 = value;
        }

        fn sync(&mut self, other: &Self) {
            self.0 = self.0.max(other.0);
        }

        fn current_values(&self) -> Vec<u64> {
            vec![self.0]
        }
    }

    #[test]
    #[should_panic(expected = "the results differ")]
    fn an_entrant_that_loses_siblings_is_rejected() {
        check_all([registers::<Siblings<u64, u64>>("right"), registers::<LastWriteWins>("wrong")]);
    }

    /// Counts the dots instead of storing them.
    #[derive(Default)]
    struct Counter(u64);

    impl DotSet for Counter {
        fn add(&mut self, _: u64, _: u64) -> bool {
            self.0 += 1;
            true
        }

        fn has(&self, _: u64, _: u64) -> bool {
            true
        }

        fn size(&self) -> u64 {
            self.0
        }
    }

    #[test]
    #[should_panic(expected = "wrong has other dots")]
    fn an_entrant_that_only_counts_dots_is_rejected() {
        insert_entrant::<Counter>("wrong", dense_dots(100)).take_turn(1);
    }
}
