//! The subjects of the simulator's tests, for its benchmarks.

pub use quorate_subjects::{raft as cluster, register, toy};
