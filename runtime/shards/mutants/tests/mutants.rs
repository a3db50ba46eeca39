//! Every mistake of `mutants.toml` is caught.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

// The same source with its mistakes takes the place of the crate, also in the modules below.
extern crate quorate_shards_mutants as quorate_shards;

#[path = "../../tests/bank.rs"]
mod bank;
#[path = "../../tests/cluster/mod.rs"]
mod cluster;
#[path = "../../tests/lab.rs"]
mod lab;
#[path = "../../tests/races.rs"]
mod races;

use std::panic::catch_unwind;

use cluster::{Cluster, plan};
use quorate_shards::mutants::{self, plant};

macro_rules! races {
    ($($test:ident)*) => {
        const RACES: &[(&str, fn())] = &[$((stringify!($test), races::$test),)*];
    };
}

races! {
    a_replaced_leader_answers_no_read
    a_start_that_the_disk_has_lost_shares_no_ids_with_the_next
    a_rejected_write_stays_rejected_when_it_is_repeated
    no_read_sees_half_of_a_transaction
    a_write_that_is_repeated_after_a_split_is_applied_once
    a_split_goes_on_from_a_copy_that_writes_other_bytes
    a_leader_with_an_old_table_does_not_resume_an_abandoned_move
    resting_copies_notice_that_they_are_alone
    a_follower_that_has_missed_a_commit_does_not_rest
}

#[test]
fn every_mistake_is_caught() {
    let mut escaped = Vec::new();
    for (mutant, _, ways) in mutants::ALL {
        for by in *ways {
            plant(mutant);
            match if *by == "plans" { failing_plan() } else { failing_race(by) } {
                Some(how) => println!("| `{mutant}` | {how} |"),
                None => escaped.push((mutant, by)),
            }
        }
    }
    assert!(escaped.is_empty(), "not caught: {escaped:?}");
}

/// The first plan that fails. It must pass without the mutant.
fn failing_plan() -> Option<String> {
    let verdict = |seed| quorate_sim::run(&Cluster { expects_checkpoints: false }, &plan(seed)).verdict;
    let (seed, invariant) = (0..2_000).find_map(|seed| Some((seed, verdict(seed).invariant()?)))?;
    plant("");
    assert!(verdict(seed).is_passed(), "plan {seed} fails without a mutant");
    Some(format!("plan {seed}: {invariant}"))
}

fn failing_race(name: &str) -> Option<String> {
    let (_, test) =
        RACES.iter().find(|(it, _)| *it == name).unwrap_or_else(|| panic!("there is no test {name}"));
    catch_unwind(test).is_err().then(|| format!("`{name}`"))
}
