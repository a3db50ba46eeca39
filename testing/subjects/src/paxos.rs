//! Simulated Paxos clusters.

#[cfg(feature = "paxos")]
mod envelopes;
mod identities;
pub mod log;
#[cfg(feature = "paxos")]
pub mod registers;
