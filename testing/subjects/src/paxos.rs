//! Simulated Paxos clusters.

pub mod log;
#[cfg(feature = "paxos")]
pub mod registers;
