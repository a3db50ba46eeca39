//! Compares failure detectors with other crates, on the same heartbeats: speed, memory and false positives.
//!
//! The others compute φ by a logistic approximation of the normal distribution. None has a deadline, so the
//! caller has to poll. The module of chitchat's detector is private, so only its formula takes part.

mod candidates;
mod check;
mod cpu_share;
mod memory;
mod peers;
mod quality;
mod single;

use crate::contest::{LazyContest, Table};

pub use self::{
    candidates::{AnyDetector, Candidate, candidates},
    cpu_share::{WATCHERS, Watcher},
    memory::{DETECTORS, SIZED_DETECTORS, SizedDetector},
    peers::{PekkoPort, PhiAccrual, PingDetector},
    quality::{Evaluation, LEVELS, RATES, Setting, TRACES, calibrated, evaluate},
};

/// The table of times.
pub const TABLE: Table<LazyContest> = ("one peer", single::contests);
