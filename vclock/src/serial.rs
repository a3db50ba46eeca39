//! `serde` for all values. Inconsistent input is rejected.

mod clock;
mod context;
mod dense;
mod key;
mod map;
mod range;

#[cfg(feature = "broadcast")]
pub(crate) use self::map::tree;
pub(crate) use self::{
    map::{by_actor, write_by_actor},
    range::UncheckedRange,
};
