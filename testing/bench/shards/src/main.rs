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

/// For how long idle groups are watched.
const IDLE_SECONDS: u32 = 100;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments = std::env::args().skip(1).map(|it| it.parse()).collect::<Result<Vec<u32>, _>>()?;
    if let [parts, writes] = arguments[..] {
        println!("{:?}", cost(parts, writes));
        return Ok(());
    }
    idle();
    costs();
    growth();
    Ok(())
}

fn idle() {
    println!(
        "| idle on three nodes | groups | messages/s | CPU time/s | bytes per copy |\n|---|---:|---:|---:|---:|"
    );
    let row = |name, groups: u32, (messages, time): (u64, Duration), bytes: usize| {
        let (messages, time) = (messages / u64::from(IDLE_SECONDS), time / IDLE_SECONDS);
        println!("| {name} | {groups} | {messages} | {time:.1?} | {} |", bytes / 3 / groups as usize);
    };
    for groups in [10, 1_000] {
        let mut ours = Cluster::<Node>::new(3, groups);
        row("quorate-shards", groups, timed(|| ours.idle(IDLE_SECONDS)), size(ours.into_machines()));

        // Idle groups must still accept writes. This has its own cluster, because writes take memory.
        let mut checked = Cluster::<Node>::new(3, groups);
        checked.idle(IDLE_SECONDS);
        checked.write(10 * groups, 256, 16);

        let mut theirs = tikv::Groups::new(groups);
        let measured = timed(|| theirs.idle(IDLE_SECONDS));
        theirs.check();
        row("raft-rs", groups, measured, size(theirs));
    }
}

fn costs() {
    println!("\n| one write, three nodes | CPU time | allocations |\n|---|---:|---:|");
    let mut rows = [0, 1, 10, 100, 1_000].map(|parts| (parts, Vec::new()));
    for _ in 0..5 {
        for (parts, turns) in &mut rows {
            turns.push(cost(*parts, 100_000));
        }
    }
    for (parts, mut turns) in rows {
        turns.sort();
        let name = if parts == 0 { "quorate-replica".to_owned() } else { format!("quorate-shards, {parts}") };
        println!("| {name} | {:.1?} | {} |", turns[2].0, turns[2].1);
    }
}

fn cost(parts: u32, writes: u32) -> (Duration, usize) {
    fn of<M: Subject>(mut cluster: Cluster<M>, writes: u32) -> (Duration, usize) {
        let region = Region::new(ALLOCATOR);
        let (_, time) = timed(|| cluster.write(writes, 256, 16));
        (time / writes, region.change().allocations / writes as usize)
    }
    if parts == 0 {
        of(Cluster::<Single>::new(3, 1), writes)
    } else {
        of(Cluster::<Node>::new(3, parts), writes)
    }
}

fn growth() {
    println!("\n| writes/s | 1 part | 4 | 16 | 64 | 256 |\n|---|---:|---:|---:|---:|---:|");
    for nodes in [3, 6, 12] {
        let rates = [1, 4, 16, 64, 256].map(|parts| {
            let took = Cluster::<Node>::new(nodes, parts).write(100_000, 4_096, 1_000);
            format!("{:.0}", 100_000.0 / took.as_secs_f64())
        });
        println!("| {nodes} nodes | {} |", rates.join(" | "));
    }
}

fn timed<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let now = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default();
    let (before, result) = (now(), work());
    (result, now().saturating_sub(before))
}

/// How many bytes a value holds on the heap.
fn size<T>(value: T) -> usize {
    let region = Region::new(ALLOCATOR);
    drop(value);
    region.change().bytes_deallocated
}
