//! Runs each primitive deterministically, and prints a digest of its messages, records and results. The output
//! must be the same on every target, which `run.sh` checks. An argument selects one scenario.

#![no_std]
#![cfg_attr(target_os = "none", no_main)]
#![allow(clippy::unwrap_used, reason = "as in a test, a panic is how this program fails")]
#![allow(clippy::wildcard_enum_match_arm, reason = "the applications ignore most events")]

extern crate alloc;
#[cfg(not(target_os = "none"))]
extern crate std;

#[cfg(target_os = "none")]
mod board;
mod cluster;
mod digest;
mod footprint;
mod gossip;
mod hashring;
mod network;
mod overflows;
mod paxos;
mod phi;
mod raft;
mod replication;
mod txn;
mod vclock;

use core::fmt::Arguments;

use digest::Digest;

type Scenario = fn(&mut Digest);

const SCENARIOS: &[(&str, Scenario)] = &[
    ("raft", raft::run),
    ("paxos-log", paxos::log),
    ("paxos-registers", paxos::registers),
    ("gossip", gossip::run),
    ("saga", txn::saga),
    ("two-phase-commit", txn::two_phase_commit),
    ("replication", replication::run),
    ("causal-broadcast", vclock::broadcast),
    ("clocks", vclock::clocks),
    ("interval-tree-clocks", vclock::interval_tree_clocks),
    ("phi-monitor", phi::monitor),
    ("phi-models", phi::models),
    ("hashring-tables", hashring::tables),
    ("hashring-compat", hashring::compat),
    ("hashring-slots", hashring::slots),
    ("overflow-raft", overflows::raft),
    ("overflow-paxos", overflows::paxos),
    ("overflow-anchor", overflows::anchor),
    ("default-raft-node", footprint::default_raft_node),
    ("small-raft-node", footprint::small_raft_node),
    ("default-maglev", footprint::default_maglev),
];

#[cfg(not(target_os = "none"))]
#[expect(clippy::print_stdout, reason = "the digests are the output")]
fn main() {
    let only = std::env::args().nth(1);
    run(only.as_deref(), |line| std::println!("{line}"));
}

fn run(only: Option<&str>, print: fn(Arguments<'_>)) {
    let is_selected = |name: &str| only.is_none_or(|only| only == name);
    assert!(SCENARIOS.iter().any(|(name, _)| is_selected(name)), "there is no such scenario");

    for (name, scenario) in SCENARIOS {
        if is_selected(name) {
            let mut digest = Digest::new();
            scenario(&mut digest);
            print(format_args!("{name:20} {digest}"));
        }
    }
}
