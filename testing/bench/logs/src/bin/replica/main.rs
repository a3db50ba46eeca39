//! Compares `quorate_replica::Replica` with openraft. `testing/bench/replica.sh --help` lists the options.
#![allow(clippy::unused_async_trait_impl, reason = "it implements asynchronous traits in memory")]
#![forbid(unsafe_code)]
#![allow(clippy::disallowed_types, reason = "openraft's storage is shared between tasks")]
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "it prints figures and errors")]

mod load;
mod openraft;
mod quorate;
mod table;

use std::process::ExitCode;

use clap::{Parser, Subcommand, ValueEnum};
use tokio::{runtime::Builder, task::LocalSet};

use crate::load::{APPLIED, Load, Outcome};

type Problem = Box<dyn core::error::Error + Send + Sync>;

/// Prints the cost of a write and of a linearizable read with quorate-replica and with openraft, summed over
/// three nodes and their clients in one thread.
#[derive(Debug, Parser)]
#[command(name = "replica.sh", bin_name = "replica.sh", args_conflicts_with_subcommands = true)]
struct Options {
    /// The number of interleaved rounds; the table has the medians
    #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: u16,
    /// Also count instructions; needs valgrind
    #[arg(long)]
    instructions: bool,
    #[command(subcommand)]
    mode: Option<Mode>,
}

#[derive(Debug, Subcommand)]
enum Mode {
    /// Runs one workload, for example under a profiler. Prints the CPU time in nanoseconds, and the number of
    /// snapshots
    Once {
        engine: Engine,
        #[command(flatten)]
        load: Load,
    },
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Engine {
    /// quorate-replica, with names
    Replica,
    /// quorate-replica, with positions
    ReplicaByPosition,
    /// openraft, with one outstanding append per follower
    Openraft,
    /// openraft, with pipelined appends
    OpenraftPipelined,
}

fn main() -> ExitCode {
    let options = Options::parse();
    let result = match options.mode {
        None => table::print(options.rounds, options.instructions),
        Some(Mode::Once { engine, load }) => run_once(engine, load).map(|outcome| println!("{outcome}")),
    };

    if let Err(problem) = result {
        eprintln!("error: {problem}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn run_once(engine: Engine, load: Load) -> Result<Outcome, Problem> {
    let runtime = Builder::new_current_thread().enable_time().build()?;
    LocalSet::new().block_on(&runtime, async {
        match engine {
            Engine::Replica => load.run(quorate::start::<true>(load.bytes).await?, &APPLIED).await,
            Engine::ReplicaByPosition => load.run(quorate::start::<false>(load.bytes).await?, &APPLIED).await,
            Engine::Openraft => load.run(openraft::start(false).await?, &APPLIED).await,
            Engine::OpenraftPipelined => load.run(openraft::start(true).await?, &APPLIED).await,
        }
    })
}
