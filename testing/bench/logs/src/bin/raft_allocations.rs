//! Prints the exact allocations, allocated bytes, messages and encoded bytes per operation of a `Case`.

use std::{alloc::System, env, error::Error};

use quorate_bench_logs::{Case, Workload};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Enough operations for all queues to reach their final size.
const WARM_UP: u64 = 16_384;
const COUNT: u64 = 65_536;

#[expect(clippy::print_stdout, clippy::cast_precision_loss, reason = "a figure for a table")]
fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let Case { mut cluster, operation, batch } = Case::parse(&arguments)?;
    Workload { operation, batch, count: WARM_UP }.run(&mut *cluster);

    let region = Region::new(ALLOCATOR);
    let messages = cluster.messages();
    let encoded_bytes = cluster.encoded_bytes();
    let count = Workload { operation, batch, count: COUNT }.run(&mut *cluster) as f64;
    let change = region.change();

    println!(
        "{:.3} {:.0} {:.3} {:.0}",
        (change.allocations + change.reallocations) as f64 / count,
        change.bytes_allocated as f64 / count,
        (cluster.messages() - messages) as f64 / count,
        (cluster.encoded_bytes() - encoded_bytes) as f64 / count,
    );
    Ok(())
}
