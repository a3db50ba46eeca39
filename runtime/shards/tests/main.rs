//! All tests that share a process.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod bank;
mod calls;
mod lab;
mod placement;
mod resting;
mod running;
