#![forbid(unsafe_code)]
#![doc = include_str!("../README.md")]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    reason = "only the command uses this crate"
)]
#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the command needs clocks, threads and processes"
)]
#![allow(clippy::wildcard_enum_match_arm, reason = "unknown replies and errors are shown unchanged")]
#![allow(clippy::std_instead_of_core, clippy::std_instead_of_alloc, reason = "all of this crate needs std")]

pub mod bench;
pub mod check;
pub mod columns;
pub mod connection;
pub mod exit_code;
pub mod interrupt;
pub mod platform;
pub mod problem;
pub mod recorded;
pub mod reply;
pub mod ring;
pub mod simulation;
pub mod terminal;
pub mod text;
pub mod units;

use crate::problem::Problem;

/// A runtime with one thread, which is enough because commands mostly wait for disks and networks.
pub fn runtime() -> Result<tokio::runtime::Runtime, Problem> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        // By default, tokio polls the sockets after every 61 tasks. With hundreds of clients, that splits
        // their writes into many small log entries.
        .event_interval(1024)
        .build()
        .map_err(|error| Problem::new(format!("the runtime cannot be started: {error}")))
}
