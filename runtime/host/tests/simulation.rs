//! Random schedules of lost, unmounted and leftover data directories. The nodes are the host's real admission of
//! peers and real Raft nodes, and only files and sockets are simulated.
//!
//! This is no `Subject` of `quorate-sim`, whose nodes have one disk each and no connections. Every node may connect
//! to every other one, and logs are never compacted.
//!
//! A failed run prints its seed and its events. `ADMISSION_SEEDS=100..200` selects other seeds.

mod checks;
mod directory;
mod network;
mod operator;
mod world;

use std::{collections::BTreeSet, env, ops::Range};

use quorate_sim::depth;

use self::{operator::Operator, world::Mark};

fn seeds() -> Range<u64> {
    let Ok(range) = env::var("ADMISSION_SEEDS") else { return 0..depth::scaled(400) };
    let (first, end) = range.split_once("..").unwrap();
    first.parse().unwrap()..end.parse().unwrap()
}

#[test]
pub(crate) fn random_schedules_keep_one_history_and_recover() {
    let mut marks = BTreeSet::new();
    for seed in seeds() {
        marks.extend(Operator::new(seed).run());
    }

    let missed: Vec<&Mark> = Mark::ALL.iter().filter(|mark| !marks.contains(mark)).collect();
    assert!(!depth::is_full() || missed.is_empty(), "no run reached these marks: {missed:?}");
}
