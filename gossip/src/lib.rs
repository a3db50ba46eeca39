#![cfg_attr(docsrs, feature(doc_cfg))]
#![no_std]
#![forbid(unsafe_code)]
// The first definition of a link wins: those of `links.md` on docs.rs, those of the README in the repository.
#![doc = include_str!("links.md")]
#![doc = include_str!("../README.md")]

extern crate alloc;

mod absence;
mod admission;
mod anti_entropy;
mod broadcast;
mod builder;
mod claim;
mod config;
#[cfg(feature = "serde")]
mod config_file;
mod confirmation;
mod dissemination;
mod event;
#[cfg(any(doc, doctest))]
pub mod guide;
mod heal;
mod id_conflict;
mod keys;
mod leave;
mod local_health;
mod mass_failure;
mod member_table;
mod membership;
pub mod message;
mod newest;
mod node;
mod probe;
mod published;
mod received;
mod refutation;
mod step;
mod summary;
mod suspicion;
mod timer;

// Types of the public interface, so that users depend on this crate alone.
#[doc(no_inline)]
pub use bytes::Bytes;
#[doc(no_inline)]
pub use quorate_machine::{
    Durable, Effect, Input, InputOf, Lab, Machine, NodeId, Outbox, OutboxOf, ParseNodeIdError, Rejected,
    Stepper, Tag, Ticket, Time,
};

#[doc(inline)]
pub use crate::message::Message;
pub use crate::{
    builder::Builder,
    config::Config,
    event::{Command, Event, Member, Why},
    node::Gossip,
    summary::{Counters, Summary},
};
#[doc(no_inline)]
pub use crate::{error::*, message::*};

/// Why a configuration or a command is rejected.
pub mod error {
    pub use crate::{config::ConfigError, event::Refusal};
}
