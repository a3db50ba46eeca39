//! Simulated clusters that replicate without consensus.

mod scripted;
pub mod store;
