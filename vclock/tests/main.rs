//! All tests in one program, except for those of `serde` formats and those that count allocations.
#![allow(
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test prints the case that it tries, and fails by panicking"
)]

mod broadcast;
mod clocks;
mod common;
mod delivery;
mod extreme_settings;
mod sets;
mod text;
mod time;
