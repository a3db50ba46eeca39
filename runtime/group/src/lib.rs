#![forbid(unsafe_code)]
#![doc = include_str!("../README.md")]
#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "this crate runs a state machine, so it needs a clock and random seeds"
)]
#![allow(clippy::std_instead_of_core, clippy::std_instead_of_alloc, reason = "all of this crate needs std")]

mod address;
mod config;
mod config_file;
mod datagram;
mod error;
mod event;
mod event_loop;
mod member;
mod platform;
mod protection;
mod secret_file;
mod transport;
mod view;

// Types of the public interface, so that users depend on this crate alone.
#[doc(no_inline)]
pub use bytes::Bytes;
#[doc(no_inline)]
pub use quorate_gossip::{
    Builder as GossipBuilder, Config as GossipConfig, ConfigError as GossipConfigError, Refusal, Summary, Why,
};
#[doc(no_inline)]
pub use quorate_machine::NodeId;

pub use crate::{
    config::Config,
    error::Error,
    event::Event,
    member::Member,
    view::{Datagrams, MemberState, View},
};
