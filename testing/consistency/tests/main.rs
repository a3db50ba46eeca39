//! All tests in one program, so that what they share is compiled and linked once.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::wildcard_enum_match_arm,
    clippy::cast_possible_truncation,
    reason = "a test prints what it reached, and fails by panicking"
)]

mod common;
mod formats;
mod objects;
mod txn;
mod weak;
