#![forbid(unsafe_code)]
// The first definition of a link wins: these in rustdoc, those of the README in the repository.
//! [commands]: guide::commands
//! [limits]: guide::limits
//! [design and guarantees]: guide::design
//!
#![doc = include_str!("../README.md")]

mod clock_step;
#[doc(hidden)]
pub mod command;
pub mod core;
pub mod dump;
mod glob;
#[cfg(doc)]
pub mod guide;
mod health;
mod keepalive;
pub mod node;
mod number;
mod operation;
mod platform;
mod query;
mod reply;
pub mod rescue;
pub mod restore;
pub mod server;
mod store;
mod transaction;
mod wall_clock;

// Types of the public interface, so that users depend on this crate alone.
pub use quorate_host::Identity;
pub use quorate_machine::NodeId;

pub use crate::{
    node::{Network, Node, NodeConfig},
    store::ImageError,
};
// For the command `quorate` and the tests; not part of the public API.
#[doc(hidden)]
pub use crate::{
    clock_step::ClockStep,
    operation::{Batch, Change, Condition, DecodeError, End, ExpireWhen, Expiry, Operation, Set, SetAnswer},
    query::{Query, Scan, TtlShape},
    reply::Reply,
    store::{DumpedItem, Items, Store, Usage, items},
    transaction::{Step, Transaction, Version},
};
