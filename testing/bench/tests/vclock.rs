//! Checks that all clocks compute the same results, and demonstrates the defects of other crates.

use std::panic::{self, AssertUnwindSafe};

use crdts::{CmRDT as _, CvRDT as _, MVReg, VClock as CrdtsClock};
use quorate_bench::vclock::TABLES;
use quorate_machine::Rng;
use quorate_vclock::{Dot, Siblings, VClock, error::Overflow};

#[test]
fn all_entrants_compute_the_same_results() {
    for mut contest in TABLES.into_iter().flat_map(|(_, contests)| contests()) {
        // Large contests need only one repetition.
        contest.check(if contest.operations > 100 { 1 } else { 100 });
    }
}

fn same(ours: &VClock<u8>, theirs: &CrdtsClock<u8>) -> bool {
    ours.iter()
        .map(|dot| (*dot.actor, dot.counter.get()))
        .eq(theirs.iter().map(|dot| (*dot.actor, dot.counter)))
}

/// Three replicas of each crate with the same operations.
struct Pair {
    ours: [VClock<u8>; 3],
    theirs: [CrdtsClock<u8>; 3],
}

impl Pair {
    fn step(&mut self, rng: &mut Rng) {
        let mut below = |bound| usize::try_from(rng.below(bound)).unwrap_or(0);
        let to = below(3);
        let from = below(3);
        let kind = below(6);
        let actor = u8::try_from(below(4)).unwrap_or(0);
        let counter = 1 + below(5) as u64;

        let other = self.ours[from].clone();
        let crdts_clock = self.theirs[from].clone();
        let ours = &mut self.ours[to];
        let theirs = &mut self.theirs[to];
        match kind {
            0 | 1 => {
                let dot = ours.increment(actor).expect("counters are small");
                let op = theirs.inc(actor);
                assert_eq!((dot.actor, dot.counter.get()), (op.actor, op.counter));
                theirs.apply(op);
            }
            2 => {
                ours.observe(Dot::new(actor, counter).expect("counters are from 1"));
                theirs.apply(crdts::Dot::new(actor, counter));
            }
            3 => {
                ours.merge(&other);
                theirs.merge(crdts_clock);
            }
            4 => {
                ours.meet(&other);
                theirs.glb(&crdts_clock);
            }
            _ => {
                assert_eq!((*ours).partial_cmp(&other), (*theirs).partial_cmp(&crdts_clock));
                assert_eq!(ours.get(&actor), theirs.get(&actor));
                let both = CrdtsClock::intersection(theirs, &crdts_clock);
                assert!(both.iter().all(|dot| ours.get(dot.actor) == other.get(dot.actor)));
            }
        }
        assert!(same(&self.ours[to], &self.theirs[to]), "{:?}, {:?}", self.ours[to], self.theirs[to]);
    }
}

#[test]
fn random_operations_give_the_same_clocks_as_in_crdts() {
    let mut steps = 0;
    for seed in 0..100_000 {
        let mut rng = Rng::new(seed);
        let mut pair = Pair { ours: Default::default(), theirs: Default::default() };
        for _ in 0..10 {
            pair.step(&mut rng);
            steps += 1;
        }
    }
    println!("{steps} steps");
}

/// This holds only if every write has a fresh context.
#[test]
fn random_operations_give_the_same_siblings_as_in_crdts() {
    let mut siblings_max = 0;
    for seed in 0..10_000 {
        let mut rng = Rng::new(seed);
        let mut ours: [Siblings<u64, u64>; 3] = Default::default();
        let mut theirs: [MVReg<u64, u64>; 3] = Default::default();
        for value in 0..20 {
            let mut below = |bound| usize::try_from(rng.below(bound)).unwrap_or(0);
            let to = below(3);
            let from = below(3);
            if below(2) == 0 {
                let context = ours[to].context();
                ours[to].update(&context, to as u64, value).expect("counters are small");

                let context = theirs[to].read_ctx().derive_add_ctx(to as u64);
                let write = theirs[to].write(value, context);
                theirs[to].apply(write);
            } else {
                let our_source = ours[from].clone();
                let their_source = theirs[from].clone();
                ours[to].sync(&our_source);
                theirs[to].merge(their_source);
            }

            let mut our_values: Vec<u64> = ours[to].values().copied().collect();
            let mut their_values = theirs[to].read().val;
            our_values.sort_unstable();
            their_values.sort_unstable();
            assert_eq!(our_values, their_values, "seed {seed}");
            siblings_max = siblings_max.max(our_values.len());
        }
    }
    println!("up to {siblings_max} siblings");
}

/// If one of two equal clocks has an entry of zero, each is greater than the other. Ours cannot have such an entry.
#[test]
fn a_zero_makes_clocks_of_crdts_unequal() {
    let empty = CrdtsClock::<u8>::new();
    let zero = CrdtsClock { dots: [(1, 0)].into() };
    assert_ne!(empty, zero);
    assert!(empty > zero && zero > empty);
    assert_eq!(VClock::from([(1_u8, 0)]), VClock::new());
}

/// The last counter wraps to zero or panics, depending on the build profile. Ours returns an error.
#[test]
fn clocks_of_crdts_overflow() {
    let full: CrdtsClock<u8> = crdts::Dot::new(1, u64::MAX).into();
    let next = panic::catch_unwind(AssertUnwindSafe(|| full.inc(1).counter));
    assert!(next.is_err() || next.is_ok_and(|counter| counter == 0));
    assert_eq!(VClock::from([(1_u8, u64::MAX)]).increment(1), Err(Overflow));
}
