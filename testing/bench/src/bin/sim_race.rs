//! Compares simulators: `sim_race [ROUNDS]` prints the best round in Markdown.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{env, error::Error};

use quorate_bench::{
    cpu::cpu_time,
    sim::{Simulator, Workload},
};

/// The minimum number of messages per turn.
const MESSAGES: u64 = 400_000;

fn main() -> Result<(), Box<dyn Error>> {
    let rounds = env::args().nth(1).map_or(Ok(5), |rounds| rounds.parse::<u32>())?;
    println!(
        "| nodes | registers | messages | {} messages/s | {} messages/s | ratio |",
        Simulator::Quorate,
        Simulator::Turmoil
    );
    println!("|---:|---:|---:|---:|---:|---:|");

    for (nodes, registers) in [(3, 1), (5, 1), (5, 64), (5, 1_024)] {
        let messages_per_write = Workload { nodes, registers, writes: 1 }.expected().messages;
        let workload = Workload { nodes, registers, writes: MESSAGES.div_ceil(messages_per_write) };

        let mut best = Simulator::ALL.map(|_| u128::MAX);
        for _ in 0..rounds {
            for (best, simulator) in best.iter_mut().zip(Simulator::ALL) {
                let start = cpu_time();
                simulator.run(workload);
                *best = (*best).min(cpu_time().saturating_sub(start).as_micros().max(1));
            }
        }

        let messages = workload.expected().messages;
        let [quorate, turmoil] = best.map(|micros| u128::from(messages) * 1_000_000 / micros);
        let whole = quorate / turmoil;
        let tenth = quorate * 10 / turmoil % 10;
        println!("| {nodes} | {registers} | {messages} | {quorate} | {turmoil} | {whole}.{tenth} |");
    }
    Ok(())
}
