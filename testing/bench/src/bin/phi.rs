//! Compares failure detectors: `phi [ROUNDS] [TABLE]` prints medians in Markdown.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{alloc::System, env, error::Error};

use quorate_bench::{
    contest,
    phi::{DETECTORS, SIZED_DETECTORS, TABLE, WATCHERS},
};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, Stats, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = env::args().skip(1);
    let rounds: usize = arguments.next().map_or(Ok(21), |rounds| rounds.parse())?;
    let wanted = arguments.next();
    if let Some(wanted) = &wanted {
        contest::check_name(wanted, &[TABLE.0, "memory", "cpu"])?;
    }

    let is_wanted = |table: &str| wanted.as_ref().is_none_or(|wanted| wanted == table);
    if is_wanted(TABLE.0) {
        print!("{}", contest::table(TABLE, rounds));
    }
    if is_wanted("memory") {
        memory();
    }
    if is_wanted("cpu") {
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
