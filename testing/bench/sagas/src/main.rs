//! Compares the cost of a saga's step with steno. The steps do nothing, so this is the overhead. Prints Markdown.
//!
//! With the arguments STEPS, SAGAS and OTHERS it runs only quorate, once, for example under a profiler.
#![expect(clippy::print_stdout, reason = "it prints figures")]

mod quorate;
mod steno;

use core::time::Duration;
use std::{env, error::Error};

use quorate::Workload;
use rustix::time::{ClockId, clock_gettime};

/// The number of other sagas that are open during a measurement.
const OTHERS: u64 = 100_000;
const ROUNDS: usize = 7;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments = env::args().skip(1).map(|argument| argument.parse()).collect::<Result<Vec<u64>, _>>()?;
    if let [steps, sagas, others] = arguments[..] {
        let workload = Workload { steps: usize::try_from(steps)?, sagas, concurrent: 1, others };
        println!("{} ns", nanos_per_step(quorate::run(&workload), workload.steps, sagas));
        return Ok(());
    }

    println!("| steps in a row | quorate | quorate, {OTHERS} others open | steno |\n|---:|---:|---:|---:|");
    for (steps, sagas, steno_sagas) in [(10, 100_000, 1_000), (100, 10_000, 50), (1_000, 1_000, 3)] {
        let ours = |others| {
            let time = quorate::run(&Workload { steps, sagas, concurrent: 1, others });
            nanos_per_step(time, steps, sagas)
        };

        let mut times = [const { Vec::new() }; 3];
        for _ in 0..ROUNDS {
            times[0].push(ours(0));
            times[1].push(ours(OTHERS));
            times[2].push(nanos_per_step(steno::run(steps, steno_sagas).await, steps, steno_sagas));
        }

        let [alone, among_others, steno] = times.map(median);
        println!("| {steps} | {alone} ns | {among_others} ns | {steno} ns |");
    }

    let workload = Workload { steps: 10, sagas: OTHERS, concurrent: OTHERS, others: 0 };
    let times = (0..ROUNDS).map(|_| nanos_per_step(quorate::run(&workload), workload.steps, workload.sagas));
    println!("\n{OTHERS} sagas of 10 steps that take turns: {} ns for a step", median(times.collect()));
    Ok(())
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
    use super::{Workload, check, quorate, steno};

    #[tokio::test]
    async fn both_crates_pass_the_check() {
        // Each run asserts the number of its steps.
        quorate::run(&Workload { steps: 3, sagas: 4, concurrent: 2, others: 5 });
        steno::run(3, 4).await;
    }

    #[test]
    #[should_panic(expected = "wrong has run another number of steps")]
    fn an_entrant_that_runs_only_the_first_step_is_rejected() {
        check("wrong", 4, 3, 4);
    }
}
