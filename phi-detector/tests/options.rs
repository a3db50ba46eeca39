//! Every model keeps its promises with every memory, threshold, pause and minimum deviation.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

mod models;
mod promises;
