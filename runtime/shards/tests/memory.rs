//! An idle group takes less than 10 kB. A program of its own, because it counts all allocations.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod bank;
mod lab;

use std::alloc::System;

use quorate_shards::{Layout, machine::NodeId};
use quorate_sim::depth::is_full;
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

use crate::lab::{Cluster, transfer};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

#[test]
fn an_idle_group_takes_less_than_10_kb_also_after_a_burst() {
    for (parts, calls) in if is_full() { [(1_000, 0), (20, 5_000)] } else { [(100, 0), (20, 200)] } {
        let mut cluster = Cluster::new(3, Layout::Hash(parts));
        let submit = |nth: u64| cluster.submit(1 + nth % 3, transfer(nth % 500, (nth * 7 + 1) % 500, 0));
        for tag in (0..calls).map(submit).collect::<Vec<_>>() {
            cluster.result(tag).unwrap();
        }
        cluster.run(5_000);
        // Another node takes its place, so that only the machine is freed, and nothing of its driver.
        let other = cluster.node(1).clone();
        let region = Region::new(ALLOCATOR);
        *cluster.lab.node_mut(NodeId(2)).unwrap() = other;
        let each = region.change().bytes_deallocated / parts as usize;
        println!("{each} bytes for each of {parts} groups after {calls} transactions");
        assert!((1_000..10_000).contains(&each));
    }
}
