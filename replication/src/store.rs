//! A leaderless key-value store in the style of Dynamo. Every node accepts reads and writes, even during a
//! network partition.
//!
//! Every node has all keys. Each command has a consistency level: one replica is fast and always available,
//! and majority quorums for reads and writes are linearizable. Concurrent writes are kept as siblings until a
//! client merges them. The [guide](crate::guide) covers conflicts, membership changes and limits.

mod anti_entropy;
mod backlog;
mod config;
mod deltas;
mod dot_index;
mod download;
mod event;
mod gaps;
mod image;
mod inbox;
mod interval;
mod keys;
mod later;
mod loss;
mod message;
mod pending;
mod push;
mod queue;
mod quorum_read;
mod receive;
mod record;
mod recover;
mod request;
mod request_table;
mod resend;
mod round;
mod sender_choice;
#[cfg(feature = "serde")]
mod serial;
mod sources;
mod state;
mod status;
mod step;
mod upload;
mod wait;
mod window;
mod write;

use alloc::collections::VecDeque;

pub use self::{
    config::{Config, ConfigError},
    event::{Command, Copies, Event, Refusal},
    image::{Image, RecordError},
    message::{Change, Changes, Message, Part, Version, Versions},
    record::Record,
    recover::RecoverError,
    state::Store,
    status::{Counters, Status},
};

/// Removes the first item if the condition holds for it.
fn pop_front_if<T>(queue: &mut VecDeque<T>, condition: impl Fn(&T) -> bool) -> Option<T> {
    if condition(queue.front()?) { queue.pop_front() } else { None }
}
