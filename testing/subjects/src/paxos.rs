//! Simulated Paxos clusters.

#[cfg(feature = "paxos")]
mod envelopes;
pub mod identities;
pub mod log;
#[cfg(feature = "paxos")]
pub mod registers;
