//! Slots, ranges, and plans for the difference between two tables.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

mod loads;
mod plans;
mod range_model;
mod ranges;
mod rebalancing;
mod slots;
mod stored;
mod tables;
mod waves;
