//! A store whose nodes all take reads and writes, also while they cannot reach each other.
//!
//! Every node has all keys. A call says how many nodes must confirm it: one is fast and always works, a majority for reads and writes makes
//! them linearizable. What was written on two sides of a partition stays side by side until somebody merges it.
//! The [guide](crate::guide) shows the event loop, restarts and conflict resolution.

mod config;
mod event;
mod image;
mod keys;
mod message;
mod pending;
mod record;
mod recover;
mod request;
#[cfg(feature = "serde")]
mod serial;
mod spread;
mod state;
mod status;
mod step;
mod writes;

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
    queue.front().filter(|first| condition(first))?;
    queue.pop_front()
}
