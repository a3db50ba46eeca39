//! Persistent (on-disk) state machines, which keep their state in a database and may be larger than memory.
//!
//! Implement [`PersistentStateMachine`] and wrap it in [`Persistent`]. `quorate-service` runs it. To drive it
//! yourself, call [`initialize`] before the node's first start, or [`bootstrap`] for a database with data. At each start, open an [`Applier`], recover a
//! [`Detached`](crate::detached::Detached) node with [`Applier::setup`], and pass jobs and their outcomes
//! between the two.
//!
//! Raft's snapshot is only a *marker*, which states that the database has synced the log up to its index. A
//! follower whose next entry is compacted pulls a *snapshot stream*. It has the entries that the follower
//! lacks, if they are in the leader's [`Archive`]. Otherwise it has the rows of the leader's database, then
//! the *backlog* of entries that the leader has applied since. The follower's Raft gets the marker only when
//! its own database has synced that far. So this invariant holds on every node:
//!
//! **index of the marker in the write-ahead log (WAL) ≤ applied index that the database has synced**

mod applier;
mod archive;
mod backpressure;
mod batch;
mod catch_up;
mod contract;
mod database;
mod error;
mod item;
mod message;
mod metadata;
#[doc(hidden)]
pub mod offline;
mod pacing;
mod receiver;
mod sender;
mod sessions;
mod settings;
mod setup;
mod sink;
mod source;
mod spool;
mod state_kind;
mod state_machine;
mod task;

pub use self::{
    applier::Applier,
    archive::Archive,
    batch::{Batch, Replies},
    catch_up::StreamCounters,
    contract::{ContractError, check_contract},
    error::DatabaseError,
    message::Message,
    metadata::{Metadata, Owner},
    offline::{bootstrap, initialize},
    settings::Settings,
    setup::Setup,
    spool::Spool,
    state_machine::{Persistent, PersistentStateMachine, Rows},
};
pub(crate) use self::{
    message::{Body, Source},
    sessions::Request,
    state_kind::StateKind,
    task::{Report, Task},
};
