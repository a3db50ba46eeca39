//! Prints the exact allocations, bytes and messages per operation: `raft_allocations ENGINE writes|reads BATCH`.

use std::{alloc::System, env, error::Error};

use quorate_bench_logs::{Engine, Workload};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Enough operations for all queues to reach their final size.
const WARM_UP: u64 = 16_384;
const COUNT: u64 = 65_536;

#[expect(clippy::print_stdout, clippy::cast_precision_loss, reason = "a figure for a table")]
fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [engine, operation, batch] = arguments.as_slice() else {
        return Err("usage: raft_allocations ENGINE writes|reads BATCH".into());
    };
    let operation = operation.parse()?;
    let batch = batch.parse()?;

    let mut cluster = engine.parse::<Engine>()?.cluster(batch, 256);
    Workload { operation, batch, count: WARM_UP }.run(&mut *cluster);

    let region = Region::new(ALLOCATOR);
    let messages = cluster.messages();
    let count = Workload { operation, batch, count: COUNT }.run(&mut *cluster) as f64;
    let change = region.change();

    println!(
        "{:.3} {:.0} {:.3}",
        (change.allocations + change.reallocations) as f64 / count,
        change.bytes_allocated as f64 / count,
        (cluster.messages() - messages) as f64 / count,
    );
    Ok(())
}
