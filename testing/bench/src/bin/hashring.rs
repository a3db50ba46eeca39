//! Compares consistent hashing algorithms: `hashring [ROUNDS] [TABLE]` prints medians in Markdown.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{alloc::System, error::Error};

use quorate_bench::{
    contest::{self, Arguments},
    hashring::{SIZED_RINGS, TABLES},
};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// The tokens of each ring in the table of memory.
const TOKENS: usize = 160_000;

fn main() -> Result<(), Box<dyn Error>> {
    let mut names = TABLES.map(|(name, _)| name).to_vec();
    names.push("memory");
    let arguments = Arguments::parse(&names)?;

    for table in TABLES {
        if arguments.selects(table.0) {
            print!("{}", contest::table(table, arguments.rounds));
        }
    }
    if arguments.selects("memory") {
        memory();
    }
    Ok(())
}

fn memory() {
    println!(
        "\n| a ring of 160,000 tokens | bytes kept | for each token | reserved in all while it is built |\n|---|---:|---:|---:|"
    );
    for (name, build) in SIZED_RINGS {
        // The first build initializes whatever a crate allocates only once.
        build(&mut || ());

        let region = Region::new(ALLOCATOR);
        build(&mut || {
            let change = region.change();
            let allocated = change.bytes_allocated;
            let kept = allocated.saturating_sub(change.bytes_deallocated);
            println!("| {name} | {kept} | {} | {allocated} |", kept / TOKENS);
        });
    }
}
