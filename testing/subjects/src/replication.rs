//! Simulated clusters that replicate without consensus.

pub mod links;
mod scripted;
pub mod store;
