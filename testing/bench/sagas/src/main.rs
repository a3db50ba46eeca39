//! Compares the cost of a saga's step with steno. The steps only pass a value on, so this is the overhead. Prints Markdown.
//!
//! With the arguments ENTRANT, STEPS, SAGAS and optionally RESULT it runs only that entrant, once, for example under a profiler.
#![expect(clippy::print_stdout, reason = "it prints figures")]

mod quorate;
mod results;
mod steno;

use core::{
    num::{NonZeroU64, NonZeroUsize},
    time::Duration,
};
use std::{env, error::Error};

use bytes::Bytes;
use quorate::{Calls, Format, Workload};
use results::{Value, order};
use rustix::time::{ClockId, clock_gettime};

type Problem = Box<dyn Error + Send + Sync>;

const ENTRANTS: [&str; 5] = ["json", "spawned", "inline", "untyped", "steno"];
/// The rows of the table: the result of each step, the steps of each saga, and the number of sagas.
const ROWS: [(&str, usize, u64); 6] = [
    ("u64", 10, 1_000),
    ("u64", 100, 100),
    ("u64", 1_000, 10),
    ("order", 10, 1_000),
    ("vec", 10, 100),
    ("bytes", 10, 100),
];
/// So many open sagas do not fit into the CPU caches.
const MANY: u64 = 100_000;
const ROUNDS: usize = 7;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Problem> {
    // Unlike a task, this function would cost system calls each time that it is woken.
    tokio::spawn(run()).await?
}

async fn run() -> Result<(), Problem> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    match &arguments[..] {
        [] => print_table().await?,
        [entrant, steps, sagas] => print_one(entrant, steps, sagas, "u64").await?,
        [entrant, steps, sagas, result] => print_one(entrant, steps, sagas, result).await?,
        _ => return Err("expected no arguments, or ENTRANT STEPS SAGAS [RESULT]".into()),
    }
    Ok(())
}

async fn print_one(entrant: &str, steps: &str, sagas: &str, result: &str) -> Result<(), Problem> {
    let steps: NonZeroUsize = steps.parse()?;
    let sagas: NonZeroU64 = sagas.parse()?;
    println!("{} ns", measure(entrant, steps.get(), sagas.get(), result).await?);
    Ok(())
}

async fn print_table() -> Result<(), String> {
    println!("| result | steps in a row | {} |\n|---|---:|---:|---:|---:|---:|---:|", ENTRANTS.join(" | "));
    for (result, steps, sagas) in ROWS {
        let mut times = ENTRANTS.map(|_| Vec::new());
        for _ in 0..ROUNDS {
            for (entrant, times) in ENTRANTS.iter().zip(&mut times) {
                times.push(measure(entrant, steps, sagas, result).await?);
            }
        }

        let cells = times.map(|times| format!("{} ns", median(times)));
        println!("| {result} | {steps} | {} |", cells.join(" | "));
    }

    let workload = Workload {
        format: Format::Postcard,
        calls: Calls::Spawned,
        steps: 10,
        sagas: MANY,
        concurrent: MANY,
    };
    let nanos = nanos_per_step(quorate::run(&workload, &1_u64).await, workload.steps, workload.sagas);
    println!("\n{MANY} sagas of 10 steps that take turns: {nanos} ns for a spawned step");
    Ok(())
}

/// Runs sagas one after the other, and returns the nanoseconds per step.
async fn measure(entrant: &str, steps: usize, sagas: u64, result: &str) -> Result<u128, String> {
    match result {
        "u64" => measure_with(entrant, steps, sagas, &1_u64).await,
        "order" => measure_with(entrant, steps, sagas, &order()).await,
        "vec" => measure_with(entrant, steps, sagas, &vec![7_u8; 1_024]).await,
        "bytes" => measure_with(entrant, steps, sagas, &Bytes::from(vec![7; 1_024])).await,
        _ => Err(format!("there is no result `{result}`; the results are: u64, order, vec, bytes")),
    }
}

async fn measure_with(entrant: &str, steps: usize, sagas: u64, value: &impl Value) -> Result<u128, String> {
    let workload = |format, calls| Workload { format, calls, steps, sagas, concurrent: 1 };
    let time = match entrant {
        "json" => quorate::run(&workload(Format::Json, Calls::Spawned), value).await,
        "spawned" => quorate::run(&workload(Format::Postcard, Calls::Spawned), value).await,
        "inline" => quorate::run(&workload(Format::Postcard, Calls::Inline), value).await,
        "untyped" => quorate::run(&workload(Format::Postcard, Calls::Untyped), value).await,
        "steno" => steno::run(steps, sagas, value).await,
        _ => {
            return Err(format!(
                "there is no entrant `{entrant}`; the entrants are: {}",
                ENTRANTS.join(", ")
            ));
        }
    };
    Ok(nanos_per_step(time, steps, sagas))
}

/// Panics unless a crate has run each step of each saga once.
fn check(name: &str, steps_run: u64, steps: usize, sagas: u64) {
    assert_eq!(steps_run, steps as u64 * sagas, "{name} has run another number of steps");
}

fn nanos_per_step(time: Duration, steps: usize, sagas: u64) -> u128 {
    time.as_nanos() / u128::from(sagas * steps as u64)
}

fn median(mut times: Vec<u128>) -> u128 {
    times.sort_unstable();
    times[times.len() / 2]
}

/// The CPU time of this process, which other processes disturb less than wall-clock time.
fn cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::{Calls, Format, Workload, check, order, quorate, steno};

    #[tokio::test]
    async fn both_crates_pass_the_check() {
        let entrants = [
            (Format::Json, Calls::Spawned),
            (Format::Json, Calls::Inline),
            (Format::Postcard, Calls::Spawned),
            (Format::Postcard, Calls::Inline),
            (Format::Postcard, Calls::Untyped),
        ];

        // Each run asserts the number of its steps, and the last result.
        for (format, calls) in entrants {
            quorate::run(&Workload { format, calls, steps: 3, sagas: 4, concurrent: 2 }, &order()).await;
        }
        steno::run(3, 4, &order()).await;
    }

    #[test]
    #[should_panic(expected = "wrong has run another number of steps")]
    fn an_entrant_that_runs_only_the_first_step_is_rejected() {
        check("wrong", 4, 3, 4);
    }
}
