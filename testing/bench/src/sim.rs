//! Compares the simulator with other crates. All run the example register of `quorate-machine`.
//!
//! A [`Race`] runs once in quorate-sim and turmoil, and counts messages. A [`Search`] explores every order of events with
//! `quorate_sim::explore` and stateright, and counts states.

mod quorate;
mod race;
mod search;
mod shelf;
mod stateright;
pub mod subjects;
mod turmoil;

pub use crate::sim::{
    race::{Outcome, Race, Runner},
    search::{Found, Search, Searcher},
    shelf::{Held, Place, Shelf, ShelfConfig},
};
