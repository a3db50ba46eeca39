//! Algorithms for numbered shards of equal weight: jump hash, AnchorHash and modulo hashing.

pub use crate::{
    anchor::Anchor,
    jump::{Jump, jump},
    jumpback::{JumpBack, jump_back},
    mod_n::ModN,
};
