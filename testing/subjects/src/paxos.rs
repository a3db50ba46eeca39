//! Simulated Paxos clusters.

pub mod identities;
pub mod log;
#[cfg(feature = "paxos")]
pub mod registers;
