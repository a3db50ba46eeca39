//! Tests state machines that are combined in a `Pair`: two durable protocols, and the examples `discovery` and `dynamo`.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by a panic")]

#[path = "../../discovery/main.rs"]
#[allow(dead_code, reason = "the tests of processes run its main")]
mod discovery;
mod discovery_faults;
mod discovery_rules;
mod durable_halves;
#[path = "../../dynamo/main.rs"]
#[allow(dead_code, reason = "the tests of processes run its main")]
mod dynamo;
mod dynamo_faults;
mod dynamo_rules;
mod seeds;
