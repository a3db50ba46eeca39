//! Compares failure detectors: `phi [ROUNDS] [TABLE]` prints medians in Markdown.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{alloc::System, env, error::Error};

use quorate_bench::{
    contest,
    phi::{POLLED, SIZED, TABLE, keep_in_memory, monitored, polled},
};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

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

/// The memory that `made` has in use when it calls back.
fn bytes<T>(made: impl FnOnce(&mut dyn FnMut()) -> T) -> (T, isize) {
    let region = Region::new(ALLOCATOR);
    let mut bytes = 0;
    let result = made(&mut || {
        let change = region.change();
        let all = isize::try_from(change.bytes_allocated).unwrap_or(0);
        bytes = all - isize::try_from(change.bytes_deallocated).unwrap_or(0);
    });
    (result, bytes)
}

/// The memory of detectors that have heard 1,100 heartbeats.
fn memory() {
    const COUNT: usize = 1_000;
    println!("\n| one detector | bytes | allocations in one heartbeat |\n|---|---:|---:|");
    for name in SIZED {
        let region = Region::new(ALLOCATOR);
        let allocations = || region.change().allocations + region.change().reallocations;
        let (mut before, mut after) = (0, 0);
        let ((), bytes) = bytes(|done| {
            keep_in_memory(name, COUNT, &mut || before = allocations(), &mut || {
                after = allocations();
                done();
            });
        });
        println!("| {name} | {} | {} |", bytes / COUNT.cast_signed(), (after - before) / COUNT);
    }
}

fn cpu() {
    println!(
        "\n| share of a core, 100,000 peers | `Monitor` | 1 poll/s | 10 polls/s |\n|---|---:|---:|---:|"
    );
    let percent = |share: f64| format!("{:.1} %", share * 100.0);
    for (row, name) in POLLED.into_iter().enumerate() {
        // The first two rows are ours.
        let monitor = if row < 2 { percent(monitored(row == 1)) } else { String::new() };
        println!("| {name} | {monitor} | {} | {} |", percent(polled(name, 1)), percent(polled(name, 10)));
    }
}
