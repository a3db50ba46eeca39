#![cfg_attr(docsrs, feature(doc_cfg))]
#![no_std]
#![forbid(unsafe_code)]
#![cfg_attr(not(feature = "serde"), allow(rustdoc::broken_intra_doc_links, reason = "links to Script"))]
// The first definition of a link wins: those of `links.md` on docs.rs, those of the README in the repository.
#![doc = include_str!("links.md")]
#![doc = include_str!("../README.md")]

extern crate alloc;

pub mod commit;
pub mod guide;
mod id;
pub mod saga;
pub mod three_phase;

// Types of the public interface, so that users depend on this crate alone.
#[doc(no_inline)]
pub use bytes::Bytes;
#[doc(no_inline)]
pub use quorate_machine::{
    Durable, Effect, Input, InputOf, Lab, Machine, NodeId, Outbox, OutboxOf, ParseNodeIdError, Rejected,
    Seed, Stepper, Tag, Ticket, Time,
};

pub use crate::id::ParseIdError;
