//! Statistics of detectors over many heartbeats, and exact accounts.
//!
//! Seeds are fixed, so a test always passes or always fails. Each bound states how often it would fail for a
//! correct model if seeds were random.

mod accounting;
mod calibrated;
mod confidence_limits;
mod lateness;
mod synthetic;
