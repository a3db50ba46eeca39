//! Tests state machines that are combined in a `Pair`: two durable protocols, the manual's recipe, and the example `dynamo`.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by a panic")]

mod discovery;
mod durable_halves;
#[path = "../../dynamo/main.rs"]
#[allow(dead_code, reason = "the tests of processes run its main")]
mod dynamo;
mod dynamo_faults;
mod dynamo_rules;
