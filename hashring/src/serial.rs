//! Serialization of tables: stores the inputs of a table, never the computed result.
//!
//! A stored table has a version (`"ring/1"`), its hash function, its parameters and its nodes. Reading it
//! computes the same table on any platform. Unknown versions and impossible tables are errors.

mod anchor;
mod config;
mod hashing;
mod maglev;
mod nodes;
mod plain;
mod plans;
mod ranges;
mod ring;
mod slots;
mod version;
mod wide;

pub(crate) use version::{Version, Versioned};
