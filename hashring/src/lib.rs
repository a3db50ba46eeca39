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
// - `rendezvous`                            another table
// - `spread`                                replicas in different zones
// - `jump`, `jumpback`, `anchor`, `mod_n`   tables for numbered shards (feature `tables`)
// - `maglev`, `bounded`                     tables for load balancers (feature `tables`)
// - `slots`, `range`                        tables with assigned regions (feature `rebalance`)
// - `plan`                                  what moves between two tables (feature `rebalance`)
// - `compat`                                the hash functions of other systems
// - `serial`                                the serde formats
//
// `counted`, `named`, `tag` and `walk` hold code that several tables share. The remaining modules hold errors,
// iterators and the guide.

#[cfg(feature = "tables")]
mod anchor;
#[cfg(feature = "tables")]
pub mod bounded;
#[cfg(feature = "compat")]
mod compat;
#[cfg(feature = "tables")]
mod counted;
pub mod error;
pub mod guide;
mod hash;
pub mod iter;
#[cfg(feature = "tables")]
mod jump;
#[cfg(feature = "tables")]
mod jumpback;
#[cfg(feature = "tables")]
mod maglev;
mod map;
#[cfg(feature = "tables")]
mod mod_n;
mod named;
mod node;
mod nodes;
mod place;
#[cfg(feature = "rebalance")]
pub mod plan;
#[cfg(feature = "rebalance")]
pub mod range;
mod rendezvous;
mod ring;
#[cfg(feature = "serde")]
mod serial;
#[cfg(feature = "rebalance")]
pub mod slots;
pub mod spread;
#[cfg(any(feature = "compat", feature = "rebalance"))]
mod tag;
mod walk;

#[cfg(feature = "tables")]
#[doc(no_inline)]
pub use crate::bounded::Bounded;
#[cfg(feature = "load-split")]
#[doc(no_inline)]
pub use crate::range::LoadSplit;
#[cfg(feature = "compat")]
pub use crate::ring::RingDialect;
#[cfg(feature = "tables")]
pub use crate::{
    anchor::Anchor,
    jump::{Jump, jump},
    jumpback::{JumpBack, jump_back},
    maglev::{Maglev, MaglevSize},
    mod_n::ModN,
};
#[doc(no_inline)]
pub use crate::{
    error::*,
    spread::{Rule, RuleError, Spread},
};
pub use crate::{
    hash::{Hashing, KeyHash},
    map::{NodeMap, NodeOrName},
    node::{Node, Weight},
    nodes::{NodeIx, Nodes},
    place::{Elastic, Place, PlaceExt},
    rendezvous::Hrw,
    ring::Ring,
};
#[cfg(feature = "rebalance")]
#[doc(no_inline)]
pub use crate::{
    plan::Plan,
    range::{HotKeys, RangeMap},
    slots::{SlotSpec, Slots},
};
