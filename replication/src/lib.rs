#![cfg_attr(docsrs, feature(doc_cfg))]
#![no_std]
#![forbid(unsafe_code)]
#![cfg_attr(
    not(feature = "store"),
    allow(rustdoc::broken_intra_doc_links, reason = "links to optional items")
)]
// The first definition of a link wins: those of `links.md` on docs.rs, those of the README in the repository.
#![doc = include_str!("links.md")]
#![doc = include_str!("../README.md")]

extern crate alloc;

#[cfg(feature = "store")]
mod clock;
#[cfg(feature = "store")]
mod few;
pub mod follower;
pub mod guide;
#[cfg(feature = "store")]
mod seen;
#[cfg(feature = "store")]
pub mod store;

// Types of the public interface, so that users depend on this crate alone.
#[doc(no_inline)]
pub use bytes::Bytes;
#[doc(no_inline)]
pub use quorate_machine::{
    Durable, Effect, Input, InputOf, Lab, Machine, NodeId, Outbox, OutboxOf, ParseNodeIdError, Rejected,
    Seed, Stepper, Tag, Ticket, Time,
};
#[cfg(feature = "store")]
#[doc(no_inline)]
pub use quorate_vclock::wire::DecodeError;

#[cfg(feature = "store")]
pub use crate::{
    clock::{Clock, Dot, Origin},
    few::Few,
    seen::Seen,
    store::{Command, Event, Store},
};
