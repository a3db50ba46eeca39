//! A sharded key-value store in memory, in the style of Amazon's Dynamo. Gossip finds the nodes, a hash ring gives
//! each key three of them, φ skips the silent ones, and `Siblings` keeps concurrent writes.
//!
//! `README.md` says how to run it, in which order to read its files, and which faults lose a write.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "a program prints")]

mod console;
pub(crate) mod message;
pub(crate) mod node;
mod peers;
mod replica;
pub(crate) mod store;
pub(crate) mod story;
mod udp;

use std::{env, process::ExitCode};

pub(crate) fn main() -> ExitCode {
    let arguments: Vec<String> = env::args_os().skip(1).map(|it| it.to_string_lossy().into()).collect();
    let result = if arguments.is_empty() { story::tell(0) } else { udp::run(&arguments) };
    if let Err(error) = result {
        eprintln!("error: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}
