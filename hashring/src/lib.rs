#![cfg_attr(docsrs, feature(doc_cfg))]
#![no_std]
#![forbid(unsafe_code)]
// The first definition of a link wins, so rustdoc uses the targets in `links.md`, not those in the README.
#![doc = include_str!("links.md")]
#![doc = include_str!("../README.md")]

extern crate alloc;

mod anchor;
pub mod bounded;
#[cfg(feature = "compat")]
mod compat;
mod counted;
pub mod error;
pub mod guide;
mod hash;
pub mod iter;
mod jump;
mod jumpback;
mod maglev;
mod map;
mod mod_n;
mod named;
mod node;
mod nodes;
pub mod numbered;
mod parse;
mod place;
pub mod plan;
pub mod range;
mod rendezvous;
mod ring;
#[cfg(feature = "serde")]
mod serial;
pub mod slots;
pub mod spread;
mod walk;

#[cfg(feature = "compat")]
pub use crate::ring::RingDialect;
#[doc(no_inline)]
pub use crate::{bounded::*, error::*, iter::*, numbered::*, plan::Plan, range::*, slots::*, spread::*};
pub use crate::{
    hash::{Hashing, KeyHash},
    maglev::{Maglev, MaglevSize},
    map::NodeMap,
    node::{Node, Weight},
    nodes::{NodeIx, Nodes},
    place::{Elastic, Place, PlaceExt},
    rendezvous::Hrw,
    ring::Ring,
};
