//! A sharded key-value store in memory, in the style of Amazon's Dynamo. Gossip finds the nodes, a hash ring gives
//! each key three of them, φ skips the silent ones, and `Siblings` keeps concurrent writes.
//!
//! `README.md` says how to run it, in which order to read its files, and which faults lose a write.
#![allow(clippy::print_stderr, reason = "a program logs")]

mod console;
pub(crate) mod message;
pub(crate) mod node;
mod peers;
mod replica;
pub(crate) mod store;
pub(crate) mod story;
mod udp;

use std::{
    env,
    error::Error,
    io::{self, Write as _},
    process::ExitCode,
};

pub(crate) fn main() -> ExitCode {
    if let Err(error) = run() {
        eprintln!("error: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn run() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args_os().skip(1).map(|it| it.to_string_lossy().into()).collect();
    if !arguments.is_empty() {
        return udp::run(&arguments);
    }

    writeln!(io::stdout(), "{}", story::tell(0)?)?;
    Ok(())
}
