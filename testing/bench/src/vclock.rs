//! Compares logical clocks with other crates. All entrants of a [`Contest`] do the same work, and must
//! compute the same result.

mod clocks;
mod encoding;
mod grid;
mod hlc;
mod interval_tree;
mod sets;

use quorate_machine::Rng;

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

/// The Fisher–Yates shuffle.
fn shuffle<T>(items: &mut [T], rng: &mut Rng) {
    for last in (1..items.len()).rev() {
        let other = usize::try_from(rng.below(last as u64 + 1)).expect("it is an index");
        items.swap(last, other);
    }
}
