//! Rings: properties, defects found in other libraries, agreement with other systems, and balance.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails loudly")]

mod dialects;
mod libmemcached;
mod model;
mod shares;
mod tokens;
