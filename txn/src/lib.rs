#![cfg_attr(docsrs, feature(doc_cfg))]
#![no_std]
#![forbid(unsafe_code)]
#![cfg_attr(
    not(all(feature = "json", feature = "three-phase")),
    allow(rustdoc::broken_intra_doc_links, reason = "links to optional items")
)]
// The first definition of a link wins: those of `links.md` on docs.rs, those of the README in the repository.
#![doc = include_str!("links.md")]
#![doc = include_str!("../README.md")]

extern crate alloc;

#[cfg(feature = "commit")]
pub mod commit;
pub mod guide;
#[cfg(any(feature = "commit", feature = "saga"))]
mod id;
#[cfg(feature = "saga")]
pub mod saga;
#[cfg(feature = "three-phase")]
pub mod three_phase;

// Types of the public interface, so that users depend on this crate alone.
#[doc(no_inline)]
pub use bytes::Bytes;
#[doc(no_inline)]
pub use quorate_machine::{
    Durable, Effect, Input, InputOf, Lab, Machine, NodeId, Outbox, OutboxOf, ParseNodeIdError, Rejected,
    Seed, Stepper, Tag, Ticket, Time,
};

#[cfg(any(feature = "commit", feature = "saga"))]
pub use crate::id::ParseIdError;
