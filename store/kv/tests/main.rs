//! All tests of the store are one program, so that shared code is compiled and linked once.
#![allow(
    clippy::disallowed_types,
    clippy::needless_pass_by_value,
    clippy::panic,
    clippy::unwrap_used,
    clippy::wildcard_enum_match_arm,
    reason = "a test fails by panicking, quickcheck passes by value, and certificates expire"
)]

mod clock;
mod command;
#[cfg(target_os = "linux")]
mod disk;
mod extreme_settings;
mod inline;
mod lab;
mod large_commands;
mod laws;
mod locks;
mod memory_limit;
mod operation;
mod peers;
#[cfg(unix)]
mod redis;
mod replies;
mod rescue;
mod roles;
mod server;
mod session;
mod sim;
mod store;
mod transactions;
mod watch;
