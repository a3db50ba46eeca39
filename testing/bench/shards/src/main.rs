//! Measures idle groups compared with raft-rs, the CPU time of a write compared with a single group, and
//! writes per second on simulated hardware. Prints Markdown.
//!
//! With the arguments PARTS (the number of shards) and WRITES it only writes, for example under a profiler. 0
//! shards selects `quorate-replica`.
#![expect(clippy::print_stdout, reason = "it prints figures")]

mod cluster;
mod subjects;
mod tikv;

use std::{alloc::System, error::Error, time::Duration};

use quorate_shards::machine::Node;
use rustix::time::{ClockId, clock_gettime};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

use crate::{
    cluster::{Cluster, Subject},
    subjects::Single,
};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// For how long idle groups are measured.
const IDLE_SECONDS: u32 = 100;
const ROUNDS: usize = 5;
const WRITES: u32 = 100_000;

/// The clients and the value size with which the CPU time of a write is measured.
const CLIENTS: usize = 256;
const VALUE_BYTES: usize = 16;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments =
        std::env::args().skip(1).map(|argument| argument.parse()).collect::<Result<Vec<u32>, _>>()?;
    if let [shards, writes] = arguments[..] {
        println!("{:?}", cost(shards, writes));
        return Ok(());
    }
    print_idle();
    print_costs();
    print_scaling();
    Ok(())
}

fn print_idle() {
    println!(
        "| idle on three nodes | groups | messages/s | CPU time/s | bytes per copy |\n|---|---:|---:|---:|---:|"
    );
    let row = |name, groups: u32, (messages, time): (u64, Duration), bytes: usize| {
        let messages = messages / u64::from(IDLE_SECONDS);
        let time = time / IDLE_SECONDS;
        println!("| {name} | {groups} | {messages} | {time:.1?} | {} |", bytes / 3 / groups as usize);
    };
    for groups in [10, 1_000] {
        let mut ours = Cluster::<Node>::new(3, groups);
        let measured = timed(|| ours.idle(IDLE_SECONDS));
        row("quorate-shards", groups, measured, heap_bytes(ours.into_machines()));

        // Idle groups must still accept writes. This has its own cluster, because writes take memory.
        let mut checked = Cluster::<Node>::new(3, groups);
        checked.idle(IDLE_SECONDS);
        checked.write(10 * groups, CLIENTS, VALUE_BYTES);

        let mut theirs = tikv::Groups::new(groups);
        let measured = timed(|| theirs.idle(IDLE_SECONDS));
        theirs.check();
        row("raft-rs", groups, measured, heap_bytes(theirs));
    }
}

fn print_costs() {
    println!("\n| one write, three nodes | CPU time | allocations |\n|---|---:|---:|");
    let mut rows = [0, 1, 10, 100, 1_000].map(|shards| (shards, Vec::new()));
    for _ in 0..ROUNDS {
        for (shards, rounds) in &mut rows {
            rounds.push(cost(*shards, WRITES));
        }
    }
    for (shards, mut rounds) in rows {
        rounds.sort();
        let name =
            if shards == 0 { "quorate-replica".to_owned() } else { format!("quorate-shards, {shards}") };
        let (time, allocations) = rounds[ROUNDS / 2];
        println!("| {name} | {time:.1?} | {allocations} |");
    }
}

/// The CPU time and the allocations of one write. Zero shards select a single group of `quorate-replica`.
fn cost(shards: u32, writes: u32) -> (Duration, usize) {
    fn measure<M: Subject>(mut cluster: Cluster<M>, writes: u32) -> (Duration, usize) {
        let region = Region::new(ALLOCATOR);
        let (_, time) = timed(|| cluster.write(writes, CLIENTS, VALUE_BYTES));
        (time / writes, region.change().allocations / writes as usize)
    }
    if shards == 0 {
        measure(Cluster::<Single>::new(3, 1), writes)
    } else {
        measure(Cluster::<Node>::new(3, shards), writes)
    }
}

fn print_scaling() {
    println!("\n| writes/s | 1 part | 4 | 16 | 64 | 256 |\n|---|---:|---:|---:|---:|---:|");
    for nodes in [3, 6, 12] {
        let rates = [1, 4, 16, 64, 256].map(|shards| {
            let elapsed = Cluster::<Node>::new(nodes, shards).write(WRITES, 4_096, 1_000);
            format!("{:.0}", f64::from(WRITES) / elapsed.as_secs_f64())
        });
        println!("| {nodes} nodes | {} |", rates.join(" | "));
    }
}

fn timed<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let now = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default();
    let before = now();
    let result = work();
    (result, now().saturating_sub(before))
}

/// How many bytes a value holds on the heap.
fn heap_bytes<T>(value: T) -> usize {
    let region = Region::new(ALLOCATOR);
    drop(value);
    region.change().bytes_deallocated
}
