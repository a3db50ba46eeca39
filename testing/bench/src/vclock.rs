//! Compares logical clocks with other crates. All entrants of a [`Contest`] do the same work, and must
//! compute the same result.

mod clocks;
mod encoding;
mod grid;
mod hlc;
mod interval_tree;
mod sets;

use crate::contest::{Contest, Table};
pub use crate::vclock::{
    clocks::{Crdts, Quorate, VclockCrate, VectorClock},
    sets::{MultiValueRegister, dense_dots, random_dots},
};

/// All tables.
pub const TABLES: [Table<Contest>; 10] = [
    ("compare", grid::compare),
    ("merge", grid::merge),
    ("dense merge", grid::dense_merge),
    ("increment", grid::increment),
    ("causal context, insert", sets::contexts),
    ("siblings", sets::siblings),
    ("hybrid clock", hlc::contests),
    ("interval tree clock", interval_tree::contests),
    ("encode", encoding::encoding),
    ("decode", encoding::decoding),
];
