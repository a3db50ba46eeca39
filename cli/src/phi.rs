//! `quorate phi`: failure detectors on recorded or live heartbeats.

mod answer;
mod arrivals;
mod chart;
mod clock;
mod compare;
mod curve;
mod make;
mod model;
mod ping;
mod read;
mod summary;
mod watch;

use std::process::ExitCode;

use clap::{Args, Subcommand};

use crate::{in_runtime, problem};

const EXAMPLES: &str = "\
Examples:
  quorate phi read beats.txt                          suspicions and false positives
  quorate phi read beats.txt --model akka --svg phi.svg   with another model, and a picture
  quorate phi read beats.txt --every 1s               φ every second
  quorate phi ping tcp:127.0.0.1:6379                 watch this address until Ctrl-C
  quorate phi answer udp:127.0.0.1:9999               a server for quorate phi ping
  quorate phi compare beats.txt                       every model on the same heartbeats
  quorate phi make cloud --seed 7 > beats.txt         heartbeats like those of a busy cloud

A file has a line for each heartbeat: its arrival time, optionally followed by its sequence number and the \
sender's generation (restart count), as in 12.345 17 2. The line 15.0 down marks the sender as down from \
then on, and 20.0 end ends the recording. Text after # is a comment. φ is −log10 of the probability that a \
heartbeat arrives even later. If the model fits, a threshold of 3 gives one false positive in 1000 \
heartbeats. The measured φ shows whether it fits.

The exit code is 1 if nothing answered a ping, 3 if something cannot be read, reached or written, and otherwise 0. Errors name \
the line.";

/// Run a phi accrual failure detector on recorded or live heartbeats
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Read(read::Options),
    Ping(ping::Options),
    Answer(answer::Options),
    Compare(compare::Options),
    Make(make::Options),
}

pub(crate) fn run(options: &Options) -> ExitCode {
    let result = match &options.command {
        Command::Read(options) => read::run(options),
        Command::Ping(options) => in_runtime(Box::pin(ping::run(options))),
        Command::Answer(options) => in_runtime(Box::pin(answer::run(options))),
        Command::Compare(options) => compare::run(options),
        Command::Make(options) => make::run(options),
    };
    problem::to_exit_code(result)
}
