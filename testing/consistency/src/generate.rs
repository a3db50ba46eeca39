//! Random histories of objects and databases, either correct or with a known violation. Use them to test
//! checkers and other tools.
//!
//! The result depends only on the seed and the [`Shape`]. [`right`] generates correct histories of any
//! specification. With the feature `formats`, [`objects()`] and [`transactions()`] generate recordings, and
//! `plant` adds a violation. A simulated database shows only anomalies that its isolation level allows, and
//! not all of those.

mod rng;
mod run;
mod specified;

#[cfg(feature = "formats")]
mod database;
#[cfg(feature = "formats")]
mod objects;
#[cfg(feature = "formats")]
mod transactions;
#[cfg(feature = "formats")]
mod violation;

#[cfg(feature = "formats")]
pub use self::{
    database::Isolation,
    objects::{Objects, objects},
    transactions::{TransactionKind, Transactions, transactions},
    violation::plant,
};
pub use self::{
    rng::Rng,
    run::{Happening, Object, Shape, run},
    specified::{Domain, HistoryOf, OpOf, RetOf, StateOf, changed, rebuild, right},
};
#[cfg(feature = "formats")]
pub use crate::format::ObjectKind;

/// The line of a generated recording's first entry. In the native format, line 1 has the header.
#[cfg(feature = "formats")]
const FIRST_ENTRY_LINE: usize = 2;
