//! Compares logical clocks with other crates. All entrants of a [`Contest`] do the same work, and must
//! compute the same result.

mod clocks;
mod codes;
mod grid;
mod sets;
mod stamps;
mod times;

use crate::contest::{Contest, Table};
pub use crate::vclock::{
    clocks::{Clocks, Hashed, Sorted, Tree},
    sets::{Registers, dense_dots, random_dots},
};

/// All tables.
pub const TABLES: [Table<Contest>; 10] = [
    ("compare", grid::compare),
    ("merge", grid::merge),
    ("dense merge", grid::dense_merge),
    ("increment", grid::increment),
    ("causal context, insert", sets::contexts),
    ("siblings", sets::siblings),
    ("hybrid clock", times::contests),
    ("interval tree clock", stamps::contests),
    ("encode", codes::encoding),
    ("decode", codes::decoding),
];
