//! Compares the simulator with other crates. All run the example register of `quorate-machine`.
//!
//! A [`Workload`] runs once in quorate-sim and turmoil, and counts messages. A [`Search`] explores every order
//! of events with `quorate_sim::explore` and stateright, and counts states.

mod quorate;
mod registers;
mod search;
mod stateright;
pub mod subjects;
mod turmoil;
mod workload;

pub use crate::sim::{
    registers::{Keyed, RegisterId, RegisterSet, RegisterSetConfig},
    search::{ModelChecker, Search, SearchCounts},
    workload::{Outcome, Simulator, Workload},
};
