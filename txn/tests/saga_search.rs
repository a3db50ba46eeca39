//! A random search on a real saga executor, aimed at faults that need several coincidences.
//!
//! Each run draws a fixed plan, a generated plan and a script with JSON or postcard, which share the names of their steps. Requests and
//! reports are late, lost and repeated, and services stay down. Clients cancel, an operator settles and completes calls,
//! and some commands are invalid. The node is woken late, takes checkpoints, and crashes even within a step. Each
//! restart draws new settings, and may change a plan or find a wrong wall clock. Many starts have an id, and are repeated.
//!
//! The reference model must allow each step. The oracle compares the events with what the services have done. At the
//! end, all sagas must end while the outages last, and the node must then complete as many new ones as it may have.
//!
//! The search omits conversions between types.
#![expect(clippy::wildcard_enum_match_arm, reason = "the search ignores irrelevant variants")]
#![expect(clippy::panic, reason = "all of this module is one test")]

mod design;
mod format;
mod ids;
mod marks;
mod model;
mod operator;
mod oracle;
mod restart;
mod schedule;
mod services;
mod wal;
mod worker;
mod world;

use std::{collections::BTreeMap, panic::catch_unwind};

use quorate_machine::{NodeId, Rng};
use quorate_sim::depth;

const NODE: NodeId = NodeId(1);
const SEEDS: u64 = 3_000;

fn below(rng: &mut Rng, bound: usize) -> usize {
    usize::try_from(rng.below(bound as u64)).expect("it is below a `usize`")
}

fn one_in(rng: &mut Rng, odds: u64) -> bool {
    rng.below(odds) == 0
}

#[test]
pub(crate) fn random_sagas_keep_the_contract() {
    let mut runs_by_mark = BTreeMap::<_, u64>::new();
    for seed in depth::seeds(SEEDS) {
        let marks = catch_unwind(|| schedule::run(seed));
        assert!(marks.is_ok(), "seed {seed} fails; `SIM_SHIFT={seed}` makes it the first one");
        for mark in marks.unwrap_or_default() {
            *runs_by_mark.entry(mark).or_default() += 1;
        }
    }

    println!("{runs_by_mark:#?}");
    for mark in marks::ALL {
        let runs = runs_by_mark.get(mark).copied().unwrap_or(0);
        assert!(runs >= 10 || !depth::requires_coverage(), "only {runs} runs reach this: {mark}");
    }
}
