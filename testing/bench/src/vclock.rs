//! Compares logical clocks with other crates. All entrants of a [`Contest`] do the same work, and must
//! compute the same result.

mod clocks;
mod encoding;
mod grid;
mod hlc;
mod sets;

use crate::contest::{Contest, Table};
pub use crate::vclock::sets::{dense_dots, random_dots};

/// All tables.
pub const TABLES: [Table<Contest>; 7] = [
    ("compare", grid::compare),
    ("merge", grid::merge),
    ("dense merge", grid::dense_merge),
    ("causal context, insert", sets::contexts),
    ("hybrid clock", hlc::contests),
    ("encode", encoding::encoding),
    ("decode", encoding::decoding),
];
