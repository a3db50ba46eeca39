//! Compares a running `quorate-service` with hiqlite. `testing/bench/service.sh --help` lists the options.
#![forbid(unsafe_code)]
#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "it measures time, with real processes"
)]
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "it prints figures and errors")]

mod check;
mod cluster;
mod counts;
mod database;
mod map;
mod process;
mod protocol;
mod restart;
mod service;
mod table;

use std::{path::PathBuf, process::ExitCode};

use clap::{Args, Parser, Subcommand, ValueEnum, value_parser};
use quorate_bench_store::Problem;

/// Starts three processes of quorate-service on loopback, and prints their writes per second, latencies and
/// CPU time, optionally compared with three processes of hiqlite.
#[derive(Debug, Parser)]
#[command(name = "service.sh", bin_name = "service.sh", args_conflicts_with_subcommands = true)]
struct Options {
    /// What to measure; hiqlite takes minutes to build
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = [Engine::Memory, Engine::Redb])]
    engines: Vec<Engine>,
    /// The number of interleaved rounds; the table has the medians
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
    /// Also count instructions; needs valgrind
    #[arg(long)]
    instructions: bool,
    /// Also count system calls; needs perf, and permission to use kernel tracepoints
    #[arg(long)]
    syscalls: bool,
    /// The number of keys [default: 10,000 for small values, 100 for large ones]
    #[arg(long, value_parser = value_parser!(u32).range(1..))]
    keys: Option<u32>,
    /// Measure only this load; WRITES is per caller
    #[arg(long, num_args = 3, value_names = ["BYTES", "CALLERS", "WRITES"], action = clap::ArgAction::Set, value_parser = value_parser!(u32).range(1..))]
    load: Vec<u32>,
    /// The node in whose process the callers run
    #[arg(long, value_enum, default_value_t = Callers::Leader)]
    callers_on: Callers,
    /// Instead, measure the peak memory of a restart with this much state in memory
    #[arg(long, value_name = "MEGABYTES", value_parser = value_parser!(u32).range(100..=100_000))]
    restart: Option<u32>,
    /// Where the nodes keep their data, in new directories that are removed at the end
    #[arg(long, default_value = "target")]
    folder: PathBuf,
    #[command(subcommand)]
    mode: Option<Mode>,
}

#[derive(Debug, Subcommand)]
enum Mode {
    /// Runs one node in the current directory. The program starts itself like this.
    #[command(hide = true)]
    Node(NodeOptions),
}

#[derive(Debug, Args)]
struct NodeOptions {
    engine: Engine,
    #[arg(value_parser = value_parser!(u8).range(1..=3))]
    id: u8,
    /// The ports of nodes 1, 2 and 3.
    #[arg(num_args = 3, required = true, action = clap::ArgAction::Set)]
    ports: Vec<u16>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Engine {
    /// quorate-service with the state in memory
    Memory,
    /// quorate-service with the state in redb
    Redb,
    /// hiqlite with the state in memory
    Hiqlite,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Callers {
    Leader,
    Follower,
}

impl Engine {
    const fn name(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Redb => "redb",
            Self::Hiqlite => "hiqlite",
        }
    }
}

fn main() -> ExitCode {
    let options = Options::parse();
    let result = match &options.mode {
        None => match options.restart {
            Some(megabytes) => restart::print(&options, megabytes),
            None => table::print(&options),
        },
        Some(Mode::Node(node)) => match node.engine {
            Engine::Memory => map::run(node),
            Engine::Redb => database::run(node),
            Engine::Hiqlite => Err("hiqlite is a program of its own".into()),
        },
    };

    if let Err(problem) = result {
        eprintln!("error: {problem}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}
