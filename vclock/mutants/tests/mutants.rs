//! Every mutant of `mutants.toml` is caught.
#![allow(dead_code, reason = "only some of the tests' helpers are needed here")]

// Replaces the crate by a build of the same source that contains the mutants.
extern crate quorate_vclock_mutants as quorate_vclock;

#[path = "../../tests/text/bytes.rs"]
mod bytes;
#[path = "../../tests/clocks/checks.rs"]
mod clocks;
#[path = "../../tests/common.rs"]
mod common;
#[path = "../../tests/broadcast/contacts.rs"]
mod contacts;
#[path = "../../tests/sets/contexts.rs"]
mod contexts;
#[path = "../../tests/delivery/checks.rs"]
mod delivery;
#[path = "../../tests/text/executions.rs"]
mod executions;
#[path = "../../tests/broadcast/full.rs"]
mod full;
#[path = "../../tests/broadcast/group.rs"]
mod group;
#[path = "../../tests/broadcast/invariants.rs"]
mod invariants;
#[path = "../../tests/text/logs.rs"]
mod logs;
#[path = "../../tests/broadcast/model/mod.rs"]
mod model;
#[path = "../../tests/broadcast/one_node.rs"]
mod one_node;
#[path = "../../tests/broadcast/overload.rs"]
mod overload;
#[path = "../../tests/text/parse.rs"]
mod parse;
#[path = "../../tests/broadcast/peers.rs"]
mod peers;
#[path = "../../tests/broadcast/printing.rs"]
mod printing;
#[path = "../../tests/broadcast/removal.rs"]
mod removal;
#[path = "../../tests/broadcast/rules.rs"]
mod rules;
#[path = "../../tests/text/serial.rs"]
mod serial;
#[path = "../../tests/sets/siblings.rs"]
mod siblings;
#[path = "../../tests/broadcast/split.rs"]
mod split;
#[path = "../../tests/broadcast/succession.rs"]
mod succession;
#[path = "../../tests/time/checks/mod.rs"]
mod time;

use group::Group;
use quorate_sim::hunt::{Generator, Hunt, Seeded};
use quorate_vclock::mutants::{self, plant};

/// The tests that `mutants.toml` names.
const TESTS: &[(&str, fn())] = quorate_vclock::named_tests!();

/// Mutants of the broadcast machine, and the invariants that catch each in simulated groups.
const MACHINE: &[(&str, &[&str])] = &[
    ("SendsBeforeDurable", &["sent is durable"]),
    ("AcknowledgesBeforeDurable", &["sent is durable"]),
    ("RelaysSnapshotBeforeDurable", &["sent is durable"]),
    ("DeliversUnordered", &["causal order"]),
    ("NeverAsks", &["stuck"]),
    ("CountsAnew", &["one name, one message"]),
    ("HearsTheDead", &["stable is everywhere", "stuck"]),
    ("PrunesUnstable", &["stuck"]),
    ("InstallForgets", &["causal order", "follows the model"]),
    ("RemovedHoldBack", &["stuck"]),
    ("FullStoresRefuse", &["stuck"]),
    ("IgnoresContacts", &["stuck"]),
];

#[test]
fn every_mutant_of_the_machine_is_caught_in_simulated_groups() {
    let seeded = |(mutant, by): &(&str, &'static [&'static str])| {
        let seeded = Seeded::in_plans(*mutant, Group).switched_on_by(plant);
        let seeded = by.iter().fold(seeded, |seeded, by| seeded.by(by));
        seeded.only_with("plans")
    };
    let mutants: Vec<_> = MACHINE.iter().map(seeded).collect();
    let generators = [Generator::new("plans", group::plan)];
    // These are the seeds of the crate's own test.
    let hunted = Hunt { seeds: 2_000, hunts: 1, ..Hunt::default() }
        .run(&mutants, &generators)
        .unwrap_or_else(|escaped| panic!("{escaped}"));
    println!("{hunted}");
}

#[test]
fn every_mutant_is_caught() {
    let simulated: Vec<_> = MACHINE.iter().map(|(mutant, _)| *mutant).collect();
    mutants::assert_caught(TESTS, &simulated);
}
