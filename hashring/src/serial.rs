//! Serialization of tables: stores the inputs of a table, never the computed result.
//!
//! A stored table has a version (`"ring/1"`), its hash function, its parameters and its nodes. Reading it
//! computes the same table on any platform. Unknown versions and impossible tables are errors.

mod anchor;
mod config;
#[cfg(feature = "compat")]
mod dialect;
#[expect(unreachable_pub, reason = "the same file is a public module of `quorate-machine`")]
mod duration;
mod hashing;
mod maglev;
mod nodes;
mod plain;
mod plans;
mod ranges;
mod ring;
mod slots;
mod variant;
mod version;
mod wide;

pub(crate) use duration::duration;
pub(crate) use version::{Version, Versioned};
