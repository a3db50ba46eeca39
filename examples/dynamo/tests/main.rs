//! Tests the store's rules, and runs it in the simulator.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by a panic")]

#[path = "../main.rs"]
#[allow(dead_code, reason = "the tests of processes run its main")]
mod dynamo;
mod faults;
mod rules;
