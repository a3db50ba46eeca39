//! Iterators over preference lists and arcs, with their cursors and items.

pub use crate::{
    map::PreferenceList,
    ring::RingArc,
    walk::{Preferences, Walk},
};
