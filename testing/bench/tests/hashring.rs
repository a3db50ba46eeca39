//! Checks that all crates pass the checks of the comparison of consistent hashing.

use quorate_bench::hashring::TABLES;

/// The first contest of a table has all its entrants, and the fewest nodes.
#[test]
fn every_entrant_passes_the_checks_with_few_nodes() {
    for (_, contests) in TABLES {
        let mut contest = contests().remove(0)();
        contest.check(1);
        contest.check(1);
    }
}
