//! Balance and movement of keys, as statistics.
//!
//! Seeds are fixed, so a test always passes or always fails. Each bound states how often it would fail for a
//! correct table if seeds were random.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

mod chance;
mod keys;
mod moved;
mod preferred;
mod shares;
