//! Clusters that replicate without consensus.

mod scripted;
pub mod store;
