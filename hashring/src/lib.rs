#![cfg_attr(docsrs, feature(doc_cfg))]
#![no_std]
#![forbid(unsafe_code)]
// The first definition of a link wins, so rustdoc uses the targets in `links.md`, not those in the README.
#![doc = include_str!("links.md")]
#![doc = include_str!("../README.md")]

extern crate alloc;

// A map of the source. Read these first; they are all that most programs use:
//
// 1. `hash`, `node`, `nodes`   the hashes of keys, and the nodes of a table
// 2. `place`                   the traits that tables implement
// 3. `ring`                    `Ring`, the default table
// 4. `map`                     `NodeMap`, a table with a value per node
//
// The rest are extras. Read only those that you need:
//
// - `rendezvous`, `maglev`, `slots`, `range`   other tables
// - `jump`, `jumpback`, `anchor`, `mod_n`      tables for numbered shards, which `numbered` exports
// - `bounded`                                  a load limit on top of a table
// - `spread`                                   replicas in different zones
// - `plan`                                     what moves between two tables
// - `compat`                                   the hash functions of other systems
// - `serial`, `parse`                          the serde and text formats
//
// `counted`, `named` and `walk` hold code that several tables share. The remaining modules hold errors,
// iterators and the guide.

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
