//! All interleavings of small clusters of the replicated log.
//!
//! The search omits duplicated messages, reads, membership changes, and commands among three nodes.

use quorate_sim::{
    depth,
    explore::{Scope, explore},
};
use quorate_subjects::paxos::log::Cluster;

/// The quick tier explores only the first scope. Seed 3 selects a proposal as the command, and an application that
/// takes a snapshot after each committed entry.
const SCOPES: [&str; 6] = [
    "nodes 2, commands 1, wakes 1, crashes 0, delays 0, seed 3",
    "nodes 2, commands 1, wakes 1, crashes 1, seed 3",
    "nodes 2, commands 1, wakes 2, crashes 1, delays 0, seed 3",
    "nodes 2, commands 0, wakes 2, crashes 1",
    "nodes 3, commands 0, wakes 1, crashes 0",
    "nodes 3, commands 0, wakes 1, crashes 1, delays 0",
];

#[test]
pub(crate) fn small_clusters_keep_their_invariants_in_every_interleaving() {
    let scopes = if depth::is_full() { &SCOPES[..] } else { &SCOPES[..1] };
    for text in scopes {
        let scope: Scope = text.parse().unwrap_or_else(|error| panic!("{text}: {error}"));
        let report = explore(&Cluster::default(), &scope);
        println!("{report}");

        let report = report.proven().unwrap_or_else(|report| panic!("{report}"));
        let snapshots = report.coverage.answered;
        assert!(scope.commands == 0 || snapshots > 0, "nothing is committed: {report}");
    }
}
