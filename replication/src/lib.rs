#![cfg_attr(docsrs, feature(doc_cfg))]
#![no_std]
#![forbid(unsafe_code)]
// The first definition of a link wins: those of `links.md` on docs.rs, those of the README in the repository.
#![doc = include_str!("links.md")]
#![doc = include_str!("../README.md")]

extern crate alloc;

mod clock;
mod few;
pub mod follower;
pub mod guide;
mod seen;
pub mod store;

// Types of the public interface, so that users depend on this crate alone.
#[doc(no_inline)]
pub use bytes::Bytes;
#[doc(no_inline)]
pub use quorate_machine::{
    Durable, Effect, Input, InputOf, Lab, Machine, NodeId, Outbox, OutboxOf, ParseNodeIdError, Rejected,
    Seed, Stepper, Tag, Ticket, Time,
};
#[doc(no_inline)]
pub use quorate_vclock::wire::DecodeError;

pub use crate::{
    clock::{Clock, Dot, Origin},
    few::Few,
    seen::Seen,
    store::{Command, Event, Store},
};
