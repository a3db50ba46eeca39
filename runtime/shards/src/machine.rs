//! One node as a sans-IO state machine. [`Shards`](crate::Shards) runs it on sockets and files. Use this
//! module to run it with your own driver, or to test your [`Part`](crate::Part) in a [`Lab`] or in
//! `quorate-sim`.
//!
//! Create a [`Node`] from a [`Config`] with [`Durable::recover`]. A new cluster needs [`Command::new_cluster`]
//! once. Each [`Command`] results in one [`Event::Done`]. Connect to the nodes in [`Node::addresses`]. Messages and
//! records take up to 3 MiB.

mod calls;
mod catch_up;
mod command;
mod config;
mod disk;
mod encoded;
mod exports;
mod founding;
mod full_logs;
mod message;
mod node;
mod peers;
mod record;
mod replicas;
mod restore;
mod retransmit;
mod retry_queue;
mod route;
mod snapshots;
pub(crate) mod status;
mod throttle;
mod timers;
pub(crate) mod view;

pub use quorate_machine::{Durable, Effect, Input, Lab, Machine, NodeId, Outbox, Seed, Tag, Time};

pub use self::{
    command::{Command, Event, Reply},
    config::{Config, RecoverError},
    message::Message,
    node::Node,
    record::{Image, Record},
    restore::restore,
};
pub use crate::backup::take::backup;
