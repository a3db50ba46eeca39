//! Tests state machines that are combined in a `Pair`: two durable protocols, and the example `discovery`.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by a panic")]

#[path = "../../discovery/main.rs"]
#[allow(dead_code, reason = "the tests of processes run its main")]
mod discovery;
mod discovery_faults;
mod discovery_rules;
mod durable_halves;
mod seeds;
