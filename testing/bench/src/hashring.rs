//! Compares consistent hashing with other crates. All entrants of a [`Contest`] do the same work.
//!
//! All entrants hash the same keys of 16 bytes, with SipHash-1-3 and a key of zeros if the hash can be chosen.
//! Crates with the same tokens or the same function must return the same owners. The owners that the other
//! crates return must pass the checks in `check.rs`.

mod addresses;
mod changes;
mod check;
mod keys;
mod numbered;
mod rings;
mod scored;

pub use self::changes::{SIZED_RINGS, SizedRing};
use crate::contest::{Contest, LazyContest, Table};

/// The tables to measure with warm caches.
pub const TABLES: [Table<LazyContest>; 12] = [
    ("ring", rings::lookups),
    ("one address", addresses::owner_contests),
    ("three addresses", addresses::replica_contests),
    ("ring of addresses", addresses::build_contests),
    ("ketama", rings::ketama),
    ("21 probes", rings::probes),
    ("jump", numbered::jump),
    ("by number", numbered::stateless),
    ("anchor", numbered::anchor),
    ("rendezvous", scored::rendezvous),
    ("Maglev", scored::maglev),
    ("changes", changes::contests),
];

/// The table to measure with cold caches as well, because large rings depend on them most.
pub const COLD_RING: Table<LazyContest> = ("cold ring", rings::lookups);

fn lazy(contest: impl FnOnce() -> Contest + 'static) -> LazyContest {
    Box::new(contest)
}
