//! Runs each workload with each engine in a process of its own, and prints the table.

use std::{env, fs, path::Path, process::Command};

use clap::ValueEnum;

use crate::{
    Engine, Problem,
    load::{Load, Operation, Outcome},
};

const CLIENTS: [u32; 3] = [1, 64, 4_096];

/// A figure of `Replica` for each encoding, and the better one of openraft's two configurations.
struct Figures {
    names: f64,
    positions: f64,
    openraft: f64,
}

pub(crate) fn print(rounds: u16, counts_instructions: bool) -> Result<(), Problem> {
    if counts_instructions {
        let version = Command::new("valgrind").arg("--version").output();
        version.map_err(|error| format!("--instructions needs valgrind: {error}"))?;
    }

    let mut columns = vec!["bytes", "clients", "CPU time, µs: names", "positions", "openraft"];
    if counts_instructions {
        columns.extend(["instructions: names", "positions", "openraft"]);
    }
    println!("| operation | {} |\n|---|{}", columns.join(" | "), "---:|".repeat(columns.len()));

    for (operation, bytes) in
        [(Operation::Write, 0), (Operation::Write, 100), (Operation::Write, 1_024), (Operation::Read, 0)]
    {
        for clients in CLIENTS {
            let operations = if clients == 1 { 10_240 } else { 204_800 };
            let load = Load { operation, clients, operations, bytes };
            let mut cells = vec![
                name(&operation),
                bytes.to_string(),
                clients.to_string(),
                cpu_micros(load, rounds)?.cells(2),
            ];
            if counts_instructions {
                cells.push(instructions(load)?.cells(0));
            }
            println!("| {} |", cells.join(" | "));
        }
    }
    Ok(())
}

/// The median CPU time per operation.
fn cpu_micros(load: Load, rounds: u16) -> Result<Figures, Problem> {
    let mut times = Engine::ALL.map(|_| Vec::new());
    for _ in 0..rounds {
        for (engine, times) in Engine::ALL.into_iter().zip(&mut times) {
            times.push(run(Command::new(env::current_exe()?), engine, load)?.cpu_time);
        }
    }

    Ok(Figures::new(times.map(|mut times| {
        times.sort();
        times[times.len() / 2].as_secs_f64() * 1e6 / f64::from(load.operations)
    })))
}

/// Instructions per operation: a run of 2N operations minus a run of N, so startup is not counted.
fn instructions(load: Load) -> Result<Figures, Problem> {
    let operations = match load {
        Load { clients: 1, .. } => 1_024,
        Load { operation: Operation::Read, .. } => 8_192,
        // More than the trailing entries, so that the cost of removing entries is counted.
        Load { operation: Operation::Write, .. } => 40_960,
    };

    let profile = tempfile::NamedTempFile::new()?;
    let mut counts = Engine::ALL.map(|_| 0.0);
    for (engine, count) in Engine::ALL.into_iter().zip(&mut counts) {
        let total = |operations| callgrind(engine, Load { operations, ..load }, profile.path());
        *count = (total(2 * operations)? - total(operations)?) / f64::from(operations);
    }
    Ok(Figures::new(counts))
}

fn callgrind(engine: Engine, load: Load, profile: &Path) -> Result<f64, Problem> {
    let mut valgrind = Command::new("valgrind");
    valgrind.args(["--quiet", "--tool=callgrind"]).arg(format!("--callgrind-out-file={}", profile.display()));
    valgrind.arg(env::current_exe()?);
    run(valgrind, engine, load)?;

    let profile = fs::read_to_string(profile)?;
    let total = profile.lines().find_map(|line| line.strip_prefix("totals: "));
    Ok(total.ok_or("callgrind wrote no total")?.parse()?)
}

fn run(mut program: Command, engine: Engine, load: Load) -> Result<Outcome, Problem> {
    let arguments = [
        name(&engine),
        name(&load.operation),
        load.clients.to_string(),
        load.operations.to_string(),
        load.bytes.to_string(),
    ];

    let output = program.arg("once").args(&arguments).output()?;
    if !output.status.success() {
        let arguments = arguments.join(" ");
        let errors = String::from_utf8_lossy(&output.stderr);
        return Err(format!("`once {arguments}` failed ({}):\n{}", output.status, errors.trim_end()).into());
    }
    String::from_utf8(output.stdout)?.parse()
}

fn name(value: &impl ValueEnum) -> String {
    value.to_possible_value().map_or_default(|value| value.get_name().to_owned())
}

impl Engine {
    const ALL: [Self; 4] = [Self::Replica, Self::ReplicaByPosition, Self::Openraft, Self::OpenraftPipelined];
}

impl Figures {
    fn new([names, positions, sequential, pipelined]: [f64; 4]) -> Self {
        Self { names, positions, openraft: sequential.min(pipelined) }
    }

    fn cells(&self, decimals: usize) -> String {
        let Self { names, positions, openraft } = self;
        format!(
            "{names:.decimals$} | {positions:.decimals$} | {openraft:.decimals$} ({:.2}× and {:.2}×)",
            openraft / names,
            openraft / positions
        )
    }
}
