//! Models and memories, and the detector of one peer.
#![allow(clippy::float_cmp, reason = "what is the same is the same to the bit")]

mod chen;
mod compatible;
mod defects;
mod heartbeats;
pub(crate) mod kinds;
mod memories;
mod pauses;
mod properties;
mod recovery;
mod reference_values;
mod tails;
