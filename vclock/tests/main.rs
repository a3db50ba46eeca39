//! All tests in one program, except for those of `serde` formats and those that count allocations.
#![allow(
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test prints what it reached, and fails by panicking"
)]

mod broadcast;
mod clocks;
mod delivery;
mod sets;
mod text;
mod time;

/// Prints the summary of a check.
#[track_caller]
fn reached(check: Result<String, String>) {
    println!("{}", check.unwrap_or_else(|broken| panic!("{broken}")));
}
