#![forbid(unsafe_code)]
// The first definition of a link counts: these replace the relative ones of the README, which only work in the repository.
//! [up to some tenths of a second]: https://github.com/quorate-rs/quorate/blob/main/store/kv/docs/limits.md#long-steps
//! [Transactions]: https://github.com/quorate-rs/quorate/blob/main/store/kv/docs/commands.md#transactions
//! [Commands]: https://github.com/quorate-rs/quorate/blob/main/store/kv/docs/commands.md
//! [Guarantees]: https://github.com/quorate-rs/quorate/blob/main/store/kv/docs/guarantees.md
//! [Limits]: https://github.com/quorate-rs/quorate/blob/main/store/kv/docs/limits.md
//! [How it works]: https://github.com/quorate-rs/quorate/blob/main/store/kv/docs/how-it-works.md
//!
#![doc = include_str!("../README.md")]

mod alone;
pub mod command;
pub mod core;
pub mod dump;
mod glob;
mod health;
pub mod node;
mod number;
mod operation;
mod platform;
mod query;
mod reply;
pub mod rescue;
pub mod server;
mod store;
mod transaction;
mod wall;

// Types of the public interface, so that users depend on this crate alone.
pub use quorate_host::Identity;
pub use quorate_machine::NodeId;

pub use crate::{
    node::{Network, Node, NodeConfig},
    operation::{Batch, Change, Condition, DecodeError, End, ExpireWhen, Expiry, Operation, Set, SetAnswer},
    query::{Query, Scan, TtlShape},
    reply::Reply,
    store::{DumpedItem, ImageError, Items, Store, Usage, items},
    transaction::{Step, Transaction, Version},
};
