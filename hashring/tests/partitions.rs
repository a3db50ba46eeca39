//! Slots, ranges, and plans for the difference between two tables.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

mod executor;
mod failover;
mod loads;
mod plans;
mod range_model;
mod range_progress;
mod ranges;
mod rebalancing;
mod slots;
mod sources;
mod stored;
mod tables;
mod waves;
