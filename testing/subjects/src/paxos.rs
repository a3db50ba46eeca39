//! Clusters of Paxos.

pub mod log;
#[cfg(feature = "paxos")]
pub mod registers;
