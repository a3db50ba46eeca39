//! Every mistake of `mutants.toml` is caught.

// The same source with its mistakes takes the place of the crate, also in the modules below.
extern crate quorate_shards_mutants as quorate_shards;

#[path = "../../tests"]
mod tests {
    pub(crate) mod backup;
    pub(crate) mod bank;
    pub(crate) mod cluster;
    pub(crate) mod lab;
    pub(crate) mod nodes;
    pub(crate) mod overload;
    pub(crate) mod pacing;
    pub(crate) mod races;
    pub(crate) mod transactions;
}

use cluster::{Cluster, lasting, plan};
use quorate_shards::mutants::{self, plant};

use self::tests::*;

/// The tests that `mutants.toml` names.
const RACES: &[(&str, fn())] = quorate_shards::named_tests!();

#[test]
fn every_mistake_is_caught() {
    let mut escaped = Vec::new();
    for (mutant, _, ways) in mutants::ALL {
        for by in *ways {
            plant(mutant);
            let caught = match *by {
                "plans" => failing_plan(false),
                "lasting" => failing_plan(true),
                test => mutants::fails(RACES, test).then(|| format!("`{test}`")),
            };
            match caught {
                Some(how) => println!("| `{mutant}` | {how} |"),
                None => escaped.push((mutant, by)),
            }
        }
    }
    assert!(escaped.is_empty(), "not caught: {escaped:?}");
}

/// The first plan that fails. It must pass without the mutant.
fn failing_plan(has_lasting_faults: bool) -> Option<String> {
    let cluster = Cluster { expects_checkpoints: false, has_lasting_faults };
    let (plan, seeds): (fn(u64) -> _, _) =
        if has_lasting_faults { (lasting::plan, 100) } else { (plan, 2_000) };
    let verdict = |seed| quorate_sim::run(&cluster, &plan(seed)).verdict;
    let (seed, invariant) = (0..seeds).find_map(|seed| Some((seed, verdict(seed).invariant()?)))?;
    plant("");
    let unmutated = verdict(seed);
    assert!(unmutated.is_passed(), "plan {seed} fails without a mutant: {unmutated:?}");
    Some(format!("plan {seed}: {invariant}"))
}
