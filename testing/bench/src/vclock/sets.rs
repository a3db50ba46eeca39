//! Sets of dots.

use std::collections::BTreeSet;

use quorate_machine::Rng;
use quorate_sim::harness::shuffle;
use quorate_vclock::{CausalContext, Dot};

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
    let mut in_order = dense_dots(10_000);
    in_order.sort_unstable_by_key(|(actor, counter)| (*counter, *actor));

    vec![
        inserts(format!("10000 dots of {ACTORS} actors in order"), &in_order),
        inserts(format!("10000 dots of {ACTORS} actors in any order"), &dense_dots(10_000)),
        inserts("100000 dots far apart".to_owned(), &random_dots(100_000)),
    ]
}

fn inserts(label: String, dots: &[(u64, u64)]) -> Contest {
    let entrants = vec![
        insert_entrant::<CausalContext<u64>>("quorate", dots.to_vec()),
        insert_entrant::<dson::CausalContext>("dson", dots.to_vec()),
        insert_entrant::<BTreeSet<(u64, u64)>>("BTreeSet", dots.to_vec()),
    ];
    Contest { label, operations: dots.len() as u64, entrants }
}

/// A set of dots. A dot is an actor and a counter.
trait DotSet: Default {
    fn add(&mut self, actor: u64, counter: u64);
    fn has(&self, actor: u64, counter: u64) -> bool;
    fn size(&self) -> u64;
}

impl DotSet for CausalContext<u64> {
    fn add(&mut self, actor: u64, counter: u64) {
        self.insert(Dot::new(actor, counter).expect("counters start at 1"));
    }

    fn has(&self, actor: u64, counter: u64) -> bool {
        Dot::new(actor, counter).is_some_and(|dot| self.contains(&dot))
    }

    fn size(&self) -> u64 {
        u64::try_from(self.total()).unwrap_or(0)
    }
}

/// Its manual records observed dots with `extend`.
impl DotSet for dson::CausalContext {
    fn add(&mut self, actor: u64, counter: u64) {
        self.extend([dson_dot(actor, counter)]);
    }

    fn has(&self, actor: u64, counter: u64) -> bool {
        self.dot_in(dson_dot(actor, counter))
    }

    fn size(&self) -> u64 {
        self.dot_count()
    }
}

fn dson_dot(actor: u64, counter: u64) -> dson::Dot {
    let node = u8::try_from(actor).expect("there are few actors");
    dson::Dot::mint(dson::Identifier::new(node, 0), counter)
}

impl DotSet for BTreeSet<(u64, u64)> {
    fn add(&mut self, actor: u64, counter: u64) {
        self.insert((actor, counter));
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
            let (time, set) = timed(|| {
                let mut set = S::default();
                for (actor, counter) in &dots {
                    set.add(*actor, *counter);
                }
                set
            });

            let has_sample = dots.iter().step_by(100).all(|(actor, counter)| set.has(*actor, *counter));
            assert!(has_sample && !set.has(0, u64::MAX), "{name} has other dots than were inserted");

            work.time += time;
            work.sum += set.size();
        }
        work
    })
}

#[cfg(test)]
mod tests {
    use super::{DotSet, dense_dots, insert_entrant};

    /// Counts the dots instead of storing them.
    #[derive(Default)]
    struct Counter(u64);

    impl DotSet for Counter {
        fn add(&mut self, _: u64, _: u64) {
            self.0 += 1;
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
