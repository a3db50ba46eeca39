//! Compares model checkers: `sim_search [ROUNDS]` prints the best round in Markdown.
#![expect(clippy::print_stdout, reason = "it prints a table")]

use std::{env, error::Error};

use quorate_bench::{
    cpu::cpu_time,
    sim::{ModelChecker, Search},
};

fn main() -> Result<(), Box<dyn Error>> {
    let rounds = env::args().nth(1).map_or(Ok(3), |rounds| rounds.parse::<u32>())?;
    println!(
        "| nodes | commands | wakes | searcher | states | transitions | seconds | states/s | transitions/s |"
    );
    println!("|---:|---:|---:|---|---:|---:|---:|---:|---:|");

    for (nodes, commands, wakes) in [(3, 2, 2), (3, 3, 3), (5, 2, 1)] {
        let search = Search { nodes, commands, wakes };

        let mut best_micros = ModelChecker::ALL.map(|_| u128::MAX);
        let mut counts = ModelChecker::ALL.map(|_| None);
        for _ in 0..rounds {
            for (index, model_checker) in ModelChecker::ALL.into_iter().enumerate() {
                let start = cpu_time();
                counts[index] = Some(model_checker.run(search));
                let micros = cpu_time().saturating_sub(start).as_micros().max(1);
                best_micros[index] = best_micros[index].min(micros);
            }
        }
        let [Some(quorate), Some(stateright)] = counts else { continue };
        search.check(quorate, stateright);

        for (index, found) in [quorate, stateright].into_iter().enumerate() {
            let model_checker = ModelChecker::ALL[index];
            let micros = best_micros[index];
            let per_second = |count: u64| u128::from(count) * 1_000_000 / micros;
            println!(
                "| {nodes} | {commands} | {wakes} | {model_checker} | {} | {} | {}.{:03} | {} | {} |",
                found.states,
                found.transitions,
                micros / 1_000_000,
                micros / 1_000 % 1_000,
                per_second(found.states),
                per_second(found.transitions)
            );
        }
    }
    Ok(())
}
