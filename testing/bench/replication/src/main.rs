//! Measures requests to three in-memory replicas, compared with the maps of crdts, and anti-entropy traffic.
//! Prints Markdown.
//!
//! With the arguments REQUESTS and BATCH it runs only quorate's writes, for example under a profiler.
#![expect(clippy::print_stdout, reason = "it prints figures")]

mod check;
mod crdt;
mod quorate;

use core::time::Duration;
use std::{alloc::System, env, error::Error};

use rustix::time::{ClockId, clock_gettime};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

use crate::{
    check::check_entrants,
    quorate::{Nodes, Request},
};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const KEYS: u64 = 1_000;
const REQUESTS: u64 = 200_000;
const BATCHES: [u64; 2] = [1, 64];
const ROUNDS: usize = 7;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments = env::args().skip(1).map(|argument| argument.parse()).collect::<Result<Vec<u64>, _>>()?;
    if let [requests, batch] = arguments[..] {
        let mut nodes = Nodes::new(KEYS);
        let cost = measure(requests, || nodes.run(Request::Write, requests, batch));
        println!("({}, {})", cost.nanos, cost.allocations_per_thousand);
        return Ok(());
    }

    check_entrants();

    println!("| request | one by one | 64 at once | allocations per 1,000 |\n|---|---:|---:|---:|");
    let kinds = [
        ("write, one node confirms", Request::Write),
        ("write, a majority confirms", Request::WriteMajority),
        ("read, one node answers", Request::Read),
        ("read, a majority answers", Request::ReadMajority),
    ];
    for (name, request) in kinds {
        let mut nodes = Nodes::new(KEYS);
        let [alone, batched] = BATCHES.map(|batch| measure(REQUESTS, || nodes.run(request, REQUESTS, batch)));
        println!(
            "| {name} | {} ns | {} ns | {} |",
            alone.nanos, batched.nanos, alone.allocations_per_thousand
        );
    }

    let mut maps = crdt::Maps::new(KEYS);
    let cost = measure(REQUESTS, || maps.write(REQUESTS));
    println!("| write, `crdts::Map` of `MVReg` | {} ns | | {} |", cost.nanos, cost.allocations_per_thousand);

    println!("\n| keys | that differ | bytes sent until they are equal |\n|---:|---:|---:|");
    for (keys, differing) in [(1_000, 10), (10_000, 10), (100_000, 10), (100_000, 1_000)] {
        println!("| {keys} | {differing} | {} |", quorate::repair(keys, differing));
    }
    Ok(())
}

struct Cost {
    /// The median time of a request.
    nanos: u128,
    allocations_per_thousand: u64,
}

/// Measures `work`, which makes this number of requests, after one run to warm up.
fn measure(requests: u64, mut work: impl FnMut()) -> Cost {
    work();

    let region = Region::new(ALLOCATOR);
    let mut times: Vec<u128> = (0..ROUNDS)
        .map(|_| {
            let start = cpu_time();
            work();
            cpu_time().saturating_sub(start).as_nanos() / u128::from(requests)
        })
        .collect();
    times.sort_unstable();

    let allocations = region.change().allocations as u64 * 1_000 / (requests * ROUNDS as u64);
    Cost { nanos: times[ROUNDS / 2], allocations_per_thousand: allocations }
}

/// The CPU time of this process, which other processes disturb less than wall-clock time.
fn cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default()
}
