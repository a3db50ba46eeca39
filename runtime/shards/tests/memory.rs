//! What idle groups and moves cost in memory. A program of its own, because it counts all allocations.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]
#![allow(clippy::disallowed_types, reason = "a lock keeps the tests apart")]

mod bank;
mod lab;

use std::{alloc::System, sync::Mutex};

use quorate_shards::{Layout, machine::NodeId};
use quorate_sim::depth::is_full;
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

use crate::{
    bank::Bank,
    lab::{Cluster, transfer},
};

/// The tests must not count each other's allocations.
static ALONE: Mutex<()> = Mutex::new(());

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

#[test]
fn an_idle_group_takes_less_than_10_kb_even_after_a_burst() {
    let _alone = ALONE.lock();
    for (parts, calls) in if is_full() { [(1_000, 0), (20, 5_000)] } else { [(100, 0), (20, 200)] } {
        let mut cluster = Cluster::new(3, Layout::Hash(parts));
        let submit = |nth: u64| cluster.submit(1 + nth % 3, transfer(nth % 500, (nth * 7 + 1) % 500, 0));
        for tag in (0..calls).map(submit).collect::<Vec<_>>() {
            cluster.result(tag).unwrap();
        }

        cluster.run_millis(5_000);
        // Measure node 2 by dropping it. A clone of node 1 takes its place, so that only the state machine is
        // freed, and nothing of its driver.
        let other = cluster.node(1).clone();
        let region = Region::new(ALLOCATOR);
        *cluster.lab.node_mut(NodeId(2)).unwrap() = other;
        let bytes_per_group = region.change().bytes_deallocated / parts as usize;
        println!("{bytes_per_group} bytes for each of {parts} groups after {calls} transactions");
        assert!((1_000..10_000).contains(&bytes_per_group));
    }
}

/// The bytes that all nodes allocate per move, during the first moves to a new node.
fn allocated_per_move(parts: u32) -> usize {
    const MOVES: usize = 12;
    let mut cluster = Cluster::new(3, Layout::Hash(parts));
    cluster.add(1, 4);
    let arrived = |cluster: &Cluster| (1..=parts).filter_map(|id| cluster.node(4).state::<Bank>(id)).count();
    while arrived(&cluster) == 0 {
        cluster.run_millis(100);
    }

    let before = arrived(&cluster);
    let region = Region::new(ALLOCATOR);
    while arrived(&cluster) < before + MOVES {
        cluster.run_millis(100);
    }
    region.change().bytes_allocated / (arrived(&cluster) - before)
}

#[test]
fn the_cost_of_a_move_does_not_grow_with_the_number_of_shards() {
    let _alone = ALONE.lock();
    let [few, many] = [64, if is_full() { 2_000 } else { 400 }].map(allocated_per_move);
    println!("{few} and {many} bytes per move");
    assert!(many < few * 3 / 2);
}
