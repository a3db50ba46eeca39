#![cfg_attr(docsrs, feature(doc_cfg))]
#![no_std]
#![forbid(unsafe_code)]
// The first definition of a link wins: those of `links.md` on docs.rs, those of the README in the repository.
#![doc = include_str!("links.md")]
#![doc = include_str!("../README.md")]

extern crate alloc;

pub mod calibration;
mod detector;
pub mod gauss;
pub mod grain;
pub mod guide;
pub mod memory;
pub mod model;
pub mod monitor;
mod nanos;
pub mod qos;
#[cfg(feature = "serde")]
mod serial;
mod stamp;
mod threshold;
mod timer_queue;
pub mod trace;

// Types of the public interface, so that users depend on this crate alone.
#[doc(no_inline)]
pub use quorate_machine::{
    Chance, Durable, Effect, Input, InputOf, Lab, Machine, NodeId, Outbox, OutboxOf, ParseNodeIdError,
    Rejected, Stepper, Tag, Ticket, Time,
};

pub use crate::{
    detector::{Counts, Detector},
    model::{Learned, Model, Sample},
    stamp::{Beat, Stamp},
    threshold::{Threshold, ThresholdError},
};
