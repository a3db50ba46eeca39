//! Compares logical clocks with other crates. All entrants of a [`Contest`] do the same work, and must
//! compute the same result.

mod broadcast;
mod clocks;
mod codes;
mod delivery;
mod grid;
mod sets;
mod stamps;
mod times;

use crate::contest::{Contest, Table};
pub use crate::vclock::{
    broadcast::broadcast,
    clocks::{Clocks, Hashed, Sorted, Tree},
    delivery::reversed,
    sets::{Registers, dense_dots, random_dots},
};

/// All tables.
pub const TABLES: [Table<Contest>; 9] = [
    ("compare", grid::compare),
    ("merge", grid::merge),
    ("increment", grid::increment),
    ("causal context, insert", sets::contexts),
    ("siblings", sets::siblings),
    ("hybrid clock", times::contests),
    ("interval tree clock", stamps::contests),
    ("encode", codes::encoding),
    ("decode", codes::decoding),
];
