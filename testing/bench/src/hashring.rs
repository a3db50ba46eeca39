//! Compares consistent hashing with other crates. All entrants of a [`Contest`] do the same work.
//!
//! All hash the same keys of 16 bytes with SipHash-1-3 and a key of zeros, if the hash can be chosen. Crates with the same
//! tokens or the same function must return the same owners, which is asserted. The owners of the others must
//! pass the checks in `check.rs`.

mod addresses;
mod changes;
mod check;
mod floor;
mod keys;
mod numbered;
mod rings;
mod scored;

use crate::contest::{Contest, Made, Table};

/// All tables.
pub const TABLES: [Table<Made>; 15] = [
    ("from bytes to owner", floor::contests),
    ("ring", rings::lookups),
    ("ring of many nodes", rings::many),
    ("one address", addresses::one),
    ("three addresses", addresses::three),
    ("ring of addresses", addresses::build),
    ("ketama", rings::ketama),
    ("three copies", rings::copies),
    ("21 probes", rings::probes),
    ("jump", numbered::jump),
    ("by number", numbered::numbers),
    ("anchor", numbered::anchor),
    ("rendezvous", scored::rendezvous),
    ("Maglev", scored::maglev),
    ("changes", changes::contests),
];

pub use self::changes::{built, kept};

fn made(contest: impl FnOnce() -> Contest + 'static) -> Made {
    Box::new(contest)
}
