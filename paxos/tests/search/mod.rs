//! A hostile random search on real nodes of the log. Any earlier message can arrive again, disks stall, each
//! snapshot has its own bytes, and a candidate is set aside until the others have committed. No message is forged.
//!
//! The simulated clusters spread their faults over realistic runs. Here most steps have one, and each node has
//! its own clock, so that an election can outlast any number of others. At the end, a bare majority must serve reads
//! and writes, and then every command must end.
//!
//! The search omits persistent applications and partial partitions.
#![expect(clippy::wildcard_enum_match_arm, reason = "most kinds need no special treatment")]

mod capacity;
mod cluster;
mod coverage;
mod network;
mod node;
mod oracle;
mod recipe;
mod settings;

use std::panic::{AssertUnwindSafe, catch_unwind};

use quorate_sim::depth;

use self::{
    cluster::Cluster,
    coverage::Coverage,
    settings::{Inputs, Limits},
};

#[test]
pub(crate) fn hostile_runs_keep_the_invariants() {
    search(1_500, Limits::Ample);
}

#[test]
pub(crate) fn hostile_runs_with_full_logs_keep_the_invariants() {
    search(400, Limits::Tight);
}

#[test]
pub(crate) fn hostile_runs_with_every_input_keep_the_invariants() {
    let mut coverage = Coverage::new();
    for seed in depth::seeds(300) {
        let limits = if seed % 2 == 0 { Limits::Ample } else { Limits::Tight };
        run(seed, limits, Inputs::All, &mut coverage);
    }

    // The other searches have enough runs for the rare situations of the protocol.
    let rarest = coverage::OF_INPUTS.iter().map(|name| coverage.get(name).copied().unwrap_or(0)).min();
    assert!(!depth::requires_coverage() || rarest >= Some(20), "a situation is too rare: {coverage:#?}");
}

fn run(seed: u64, limits: Limits, inputs: Inputs, coverage: &mut Coverage) {
    let result = catch_unwind(AssertUnwindSafe(|| Cluster::new(seed, limits, inputs, coverage).run()));
    assert!(result.is_ok(), "seed {seed} fails; `SIM_SHIFT={seed}` makes it the first one");
}

fn search(runs: u64, limits: Limits) {
    let mut coverage = Coverage::new();
    for seed in depth::seeds(runs) {
        run(seed, limits, Inputs::Common, &mut coverage);
    }

    let rarest = coverage.values().min();
    assert!(!depth::requires_coverage() || rarest >= Some(&5), "a situation is too rare: {coverage:#?}");
}
