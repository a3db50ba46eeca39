//! Measures checkers of transactions and causal models: `transactions` prints a table of time and memory.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{alloc::System, time::Duration};

use quorate_bench::transactions::{
    Answer, Checker, Shape, accesses, assert_rejected, check_accesses, check_lists, check_registers,
    invalid_accesses, invalid_lists, invalid_registers, lists, registers, time_of,
};
use quorate_consistency::{
    CausalModel,
    txn::{Isolation, Level},
};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Each time is the best of this number of runs.
const RUNS: usize = 3;

/// The maximum number of steps of a search.
const STEPS: u64 = 1 << 32;

/// Prints the time of a checker on a history of `items` transactions or accesses.
#[expect(clippy::cast_precision_loss, reason = "figures for a table")]
fn row(label: &str, checker: &str, items: u32, mut run: impl FnMut() -> Answer) {
    let region = Region::new(ALLOCATOR);
    let mut best = time_of(run());
    let change = region.change();
    for _ in 1..RUNS {
        best = best.min(time_of(run()));
    }

    let per_second = f64::from(items) / best.max(Duration::from_nanos(1)).as_secs_f64();
    let allocated = change.bytes_allocated as f64 / f64::from(items);
    let time = best.as_secs_f64() * 1e3;
    println!("| {label} | {checker} | {time:.1} ms | {per_second:.0} | {allocated:.0} |");
}

fn main() {
    println!("| history | judge | time | per second | bytes allocated for each |\n|---|---|---:|---:|---:|");
    let shape = Shape {
        transactions: 100_000,
        processes: 10,
        keys: 10,
        writes_per_key: 16,
        operations_max: 4,
        reads_first: false,
    };

    for (length, writes_per_key) in [("short", 16), ("long", 256)] {
        let history = lists(Shape { writes_per_key, ..shape }, 1);
        let label = format!("{} transactions on {length} lists, up to {writes_per_key}", shape.transactions);
        assert_rejected(check_lists(&invalid_lists()));
        row(&label, "list-append", shape.transactions, || check_lists(&history));
    }

    for (kind, reads_first) in [("blind writes", false), ("mini-transactions", true)] {
        let shape = Shape { reads_first, writes_per_key: 256, ..shape };
        let history = registers(shape, 1);
        let label = format!("{} transactions on registers, {kind}", shape.transactions);
        let checker_row = |name: &str, checker| {
            assert_rejected(check_registers(&invalid_registers(), checker));
            row(&label, name, shape.transactions, || check_registers(&history, checker));
        };
        checker_row("rw-register", Checker::Anomalies);
        for (name, level) in ["read-committed", "read-atomic", "causal"].into_iter().zip(Level::ALL) {
            checker_row(name, Checker::Weak(level));
        }
        for isolation in Isolation::ALL {
            checker_row(isolation.name(), Checker::Exact(isolation, STEPS));
        }
    }

    for (operations, processes) in [(10_000, 10), (100_000, 10), (1_000_000, 10), (100_000, 100)] {
        let history = accesses(operations, processes, 100, 1);
        let label = format!("{operations} accesses by {processes} processes");
        for (name, model) in ["PRAM", "CC", "CCv", "CM"].into_iter().zip(CausalModel::ALL) {
            assert_rejected(check_accesses(&invalid_accesses(), model));
            row(&label, name, operations, || check_accesses(&history, model));
        }
    }
}
