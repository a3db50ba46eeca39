//! Compares the cost of a saga's step with steno. The steps do nothing, so this is the overhead. Prints Markdown.
//!
//! With the arguments STEPS, SAGAS and OTHERS it runs only quorate, once, for example under a profiler.
#![expect(clippy::print_stdout, reason = "it prints figures")]

mod quorate;
mod steno;

use core::time::Duration;
use std::{env, error::Error};

use quorate::Work;
use rustix::time::{ClockId, clock_gettime};

const OTHERS: u64 = 100_000;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments = env::args().skip(1).map(|argument| argument.parse()).collect::<Result<Vec<u64>, _>>()?;
    if let [steps, sagas, others] = arguments[..] {
        let work = Work { steps: usize::try_from(steps)?, sagas, at_once: 1, others };
        println!("{} ns", quorate::run(&work).as_nanos() / u128::from(steps * sagas));
        return Ok(());
    }
    println!("| steps in a row | quorate | quorate, {OTHERS} others open | steno |\n|---:|---:|---:|---:|");
    for (steps, sagas, by_steno) in [(10, 100_000, 1_000), (100, 10_000, 50), (1_000, 1_000, 3)] {
        let mut times = [const { Vec::new() }; 3];
        for _ in 0..ROUNDS {
            for (times, others) in times.iter_mut().zip([0, OTHERS]) {
                let work = Work { steps, sagas, at_once: 1, others };
                times.push(quorate::run(&work).as_nanos() / u128::from(sagas * steps as u64));
            }
            times[2].push(steno::run(steps, by_steno).await.as_nanos() / u128::from(by_steno * steps as u64));
        }
        let [alone, among_others, steno] = times.map(median);
        println!("| {steps} | {alone} ns | {among_others} ns | {steno} ns |");
    }
    let work = Work { steps: 10, sagas: OTHERS, at_once: OTHERS, others: 0 };
    let times = (0..ROUNDS).map(|_| quorate::run(&work).as_nanos() / u128::from(10 * OTHERS));
    println!("\n{OTHERS} sagas of 10 steps that take turns: {} ns for a step", median(times.collect()));
    Ok(())
}

/// Panics unless a crate has run each step of each saga once.
fn check(name: &str, steps_run: u64, steps: usize, sagas: u64) {
    assert_eq!(steps_run, steps as u64 * sagas, "{name} has run another number of steps");
}

const ROUNDS: usize = 7;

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
    use super::{Work, check, quorate, steno};

    #[tokio::test]
    async fn both_crates_pass_the_check() {
        // Each run asserts the number of its steps.
        quorate::run(&Work { steps: 3, sagas: 4, at_once: 2, others: 5 });
        steno::run(3, 4).await;
    }

    #[test]
    #[should_panic(expected = "wrong has run another number of steps")]
    fn an_entrant_that_runs_only_the_first_step_is_rejected() {
        check("wrong", 4, 3, 4);
    }
}
