//! Runs quorate-gossip and foca through the same scenarios in simulated time, and prints Markdown.
//!
//! Arguments: `quorate|quorate-binary|foca|foca-preset|all lan|wan MEMBERS RUNS SCENARIO...`.
//! `testing/bench/docs/gossip.md` explains the scenarios and the columns.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "it prints figures")]
#![expect(clippy::unchecked_time_subtraction, reason = "simulated time never goes back")]

mod keys;
mod network;
mod report;
mod scenarios;

use std::{error::Error, process::ExitCode};

use quorate_bench::gossip::{Addresses, Settings, foca, quorate};

use crate::{network::Network, scenarios::Outcome};

const USAGE: &str =
    "usage: membership quorate|quorate-binary|foca|foca-preset|all lan|wan MEMBERS RUNS SCENARIO[:NUMBER]...";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let Err(error) = print_table(&arguments) {
        eprintln!("error: {error}\n{USAGE}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn print_table(arguments: &[String]) -> Result<(), Box<dyn Error>> {
    let [libraries, preset, members, runs, scenarios @ ..] = arguments else {
        return Err("arguments are missing".into());
    };
    let libraries = match libraries.as_str() {
        "quorate" => &["quorate"][..],
        "quorate-binary" => &["quorate-binary"],
        "foca" => &["foca"],
        "foca-preset" => &["foca-preset"],
        "all" => &["quorate", "quorate-binary", "foca", "foca-preset"],
        _ => return Err(format!("there is no library `{libraries}`").into()),
    };
    if preset != "lan" && preset != "wan" {
        return Err(format!("there is no preset `{preset}`").into());
    }

    let members: usize = members.parse()?;
    let runs: u64 = runs.parse()?;
    if members < 8 || runs == 0 {
        return Err("at least eight members and one run are needed".into());
    }

    println!("{}", report::HEADER);
    for scenario in scenarios {
        let (name, number) = scenario.split_once(':').unwrap_or((scenario, "0"));
        let number = number.parse()?;
        for library in libraries {
            let addresses = if *library == "quorate-binary" { Addresses::Binary } else { Addresses::Text };
            let retunes_foca = *library == "foca";
            let settings = Settings { members, is_wan: preset == "wan", addresses, retunes_foca };

            let mut outcomes = Vec::new();
            for seed in 1..=runs {
                let outcome = run(library, name, number, settings, seed);
                outcomes.push(outcome.ok_or_else(|| format!("{library} has no scenario `{name}`"))?);
            }
            println!("| {members} | {scenario} | {library} | {} |", report::cells(&outcomes, members));
        }
    }
    Ok(())
}

fn run(library: &str, name: &str, number: u32, settings: Settings, seed: u64) -> Option<Outcome> {
    if library.starts_with("foca") {
        return scenarios::run(&mut Network::new(foca::Node::start, settings, seed), name, number);
    }

    let mut network = Network::new(quorate::Node::start, settings, seed);
    if name == "keys" {
        return Some(keys::run(&mut network, number));
    }
    scenarios::run(&mut network, name, number)
}
