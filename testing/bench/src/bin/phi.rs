//! Compares failure detectors: `phi [ROUNDS] [TABLE]` prints medians in Markdown.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{alloc::System, error::Error};

use quorate_bench::{
    contest::{self, Arguments},
    phi::{DETECTORS, SIZED_DETECTORS, TABLE, WATCHERS},
};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, Stats, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments = Arguments::parse(&[TABLE.0, "memory", "cpu"])?;

    if arguments.selects(TABLE.0) {
        print!("{}", contest::table(TABLE, arguments.rounds));
    }
    if arguments.selects("memory") {
        memory();
    }
    if arguments.selects("cpu") {
        cpu();
    }
    Ok(())
}

/// Prints the memory of detectors whose windows are full.
fn memory() {
    println!("\n| one detector | bytes | allocations in one heartbeat |\n|---|---:|---:|");
    for (name, keep_in_memory) in SIZED_DETECTORS {
        let region = Region::new(ALLOCATOR);
        let mut before = Stats::default();
        let mut after = Stats::default();
        keep_in_memory(&mut || {
            before = after;
            after = region.change();
        });

        let bytes = after.bytes_allocated - after.bytes_deallocated;
        let allocations = after.allocations + after.reallocations - before.allocations - before.reallocations;
        println!("| {name} | {} | {} |", bytes / DETECTORS, allocations / DETECTORS);
    }
}

fn cpu() {
    println!(
        "\n| share of a core, 100,000 peers | `Monitor` | 1 poll/s | 10 polls/s |\n|---|---:|---:|---:|"
    );
    let percent = |share: f64| format!("{:.1} %", share * 100.0);
    for watcher in WATCHERS {
        let name = watcher.name;
        let monitored = watcher.monitor.map_or_else(String::new, |monitor| percent(monitor()));
        let [slow_polls, fast_polls] = [1, 10].map(|rate| percent((watcher.poll)(name, rate)));
        println!("| {name} | {monitored} | {slow_polls} | {fast_polls} |");
    }
}
