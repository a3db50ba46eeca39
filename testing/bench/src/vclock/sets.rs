//! Sets of dots, and registers with concurrent values.

use core::hint::black_box;
use std::collections::BTreeSet;

use crdts::{CmRDT as _, CvRDT as _};
use quorate_machine::Rng;
use quorate_vclock::{CausalContext, Dot, Siblings};

use crate::{
    contest::{Contest, Entrant, Work},
    cpu::timed,
};

/// The number of actors.
const ACTORS: u64 = 8;

/// The first `count` dots, evenly over all actors, in random order.
pub fn dense_dots(count: u64) -> Vec<(u64, u64)> {
    let mut rng = Rng::new(1);
    let mut dots: Vec<_> = (0..count).map(|n| (n % ACTORS, 1 + n / ACTORS)).collect();
    for at in (1..dots.len()).rev() {
        dots.swap(at, usize::try_from(rng.below(at as u64 + 1)).unwrap_or(0));
    }
    dots
}

/// Dots that are far apart, which a context cannot compress.
pub fn random_dots(count: u64) -> Vec<(u64, u64)> {
    let mut rng = Rng::new(2);
    (0..count).map(|_| (rng.below(ACTORS), 1 + rng.below(1 << 40))).collect()
}

pub(super) fn contexts() -> Vec<Contest> {
    let dense = [10_000, 1_000_000].map(|count| {
        let what = format!("{count} dots of {ACTORS} actors in any order");
        inserts(what, &dense_dots(count))
    });
    let apart = inserts("100000 dots far apart".to_owned(), &random_dots(100_000));
    dense.into_iter().chain([apart]).collect()
}

pub(super) fn siblings() -> Vec<Contest> {
    let entrants =
        vec![registers::<Siblings<u64, u64>>("quorate"), registers::<crdts::MVReg<u64, u64>>("crdts")];
    let what = "3 servers: a read and a write at each, then all sync".to_owned();
    vec![Contest { what, things: 3, entrants }]
}

fn inserts(what: String, dots: &[(u64, u64)]) -> Contest {
    let (ours, theirs) = (dots.to_vec(), dots.to_vec());
    let context = Entrant::prepared("quorate", move |times| {
        let mut work = Work::default();
        for _ in 0..times {
            let (time, (context, news)) = timed(|| {
                let mut context = CausalContext::new();
                let mut news = 0;
                for (actor, counter) in &ours {
                    news += u64::from(Dot::new(*actor, *counter).is_some_and(|dot| context.insert(dot)));
                }
                (context, news)
            });
            work.time += time;
            work.sum += news + u64::try_from(black_box(&context).total()).unwrap_or(0);
        }
        work
    });
    let set = Entrant::prepared("BTreeSet", move |times| {
        let mut work = Work::default();
        for _ in 0..times {
            let (time, (set, news)) = timed(|| {
                let mut set = BTreeSet::new();
                let mut news = 0;
                for dot in &theirs {
                    news += u64::from(set.insert(*dot));
                }
                (set, news)
            });
            work.time += time;
            work.sum += news + black_box(&set).len() as u64;
        }
        work
    });
    Contest { what, things: dots.len() as u64, entrants: vec![context, set] }
}

/// A register that keeps concurrent values. Actors and values are numbers.
pub trait Registers: Default + 'static {
    /// Replaces all values, at the server `actor`.
    fn overwrite(&mut self, actor: u64, value: u64);
    /// Merges the state of another server.
    fn sync(&mut self, other: &Self);
    /// The values, in any order.
    fn held(&self) -> Vec<u64>;
}

impl Registers for Siblings<u64, u64> {
    fn overwrite(&mut self, actor: u64, value: u64) {
        let _ = self.update(&self.context(), actor, value);
    }

    fn sync(&mut self, other: &Self) {
        Siblings::sync(self, other);
    }

    fn held(&self) -> Vec<u64> {
        self.values().copied().collect()
    }
}

impl Registers for crdts::MVReg<u64, u64> {
    fn overwrite(&mut self, actor: u64, value: u64) {
        self.apply(self.write(value, self.read_ctx().derive_add_ctx(actor)));
    }

    fn sync(&mut self, other: &Self) {
        self.merge(other.clone());
    }

    fn held(&self) -> Vec<u64> {
        self.read().val
    }
}

/// In each round every server overwrites its values, and then receives the state of both others, which makes three siblings.
/// Contexts are fresh, because crdts creates the same dot twice from an old one.
fn registers<R: Registers>(name: &'static str) -> Entrant {
    Entrant::new(name, move |times| {
        let mut servers: [R; 3] = Default::default();
        let mut sum = 0;
        for round in 0..times {
            for (at, server) in (0..).zip(&mut servers) {
                server.overwrite(at, round * 3 + at);
            }
            let [first, second, third] = &mut servers;
            first.sync(second);
            first.sync(third);
            second.sync(first);
            third.sync(first);
            sum += first.held().iter().sum::<u64>();
        }
        sum + servers.iter().map(|server| black_box(server).held().iter().sum::<u64>()).sum::<u64>()
    })
}

#[cfg(test)]
mod tests {
    use super::{Registers, Siblings, registers};
    use crate::contest::check_all;

    #[derive(Default)]
    struct LastWriteWins(u64);

    impl Registers for LastWriteWins {
        fn overwrite(&mut self, _: u64, value: u64) {
            self.0 = value;
        }

        fn sync(&mut self, other: &Self) {
            self.0 = self.0.max(other.0);
        }

        fn held(&self) -> Vec<u64> {
            vec![self.0]
        }
    }

    #[test]
    #[should_panic(expected = "the results differ")]
    fn an_entrant_that_loses_siblings_is_rejected() {
        check_all([registers::<Siblings<u64, u64>>("right"), registers::<LastWriteWins>("wrong")]);
    }
}
