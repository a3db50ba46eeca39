//! Lamport, hybrid, interval tree and Bloom clocks.
#![allow(
    clippy::panic,
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a test says what it reached, and fails loudly"
)]

mod bloom;
mod checks;
mod hlc;
mod itc;
mod lamport;
mod serial;
mod system;

/// Prints the summary of a check.
fn reached(check: Result<String, String>) {
    println!("{}", check.unwrap_or_else(|broken| panic!("{broken}")));
}
