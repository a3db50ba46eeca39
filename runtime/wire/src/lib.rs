#![cfg_attr(docsrs, feature(doc_cfg))]
#![no_std]
#![forbid(unsafe_code)]
// The first definition of a link counts: on docs.rs that of `links.md`, in the repository that of the README.
#![doc = include_str!("links.md")]
#![doc = include_str!("../README.md")]

extern crate alloc;

mod checksum;
mod codec;
mod encode;
pub mod frame;
mod header;
pub mod journal;

pub use self::{
    codec::{Codec, Postcard, PostcardError},
    encode::EncodeError,
};
