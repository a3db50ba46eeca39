//! Weaker models: causal consistency, sequential consistency and session guarantees.

mod models;
mod sessions;
