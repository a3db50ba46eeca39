//! All tests of the journal in one program, so that what they share is compiled and linked once.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::panic,
    clippy::std_instead_of_alloc,
    clippy::std_instead_of_core,
    clippy::unwrap_used,
    reason = "a test with files, which fails by panicking"
)]

mod damaged_files;
mod folder;
mod last_events;
mod panics;
mod power_failure;
mod read_only;
mod readme;
mod recovery;
mod replaced;
mod runner;
mod text;
mod waiting;

/// In the program of the mutants, this passes the current one on to the journal's thread.
fn inherit_mutant() -> impl Fn() + Send + Sync {
    || {}
}
