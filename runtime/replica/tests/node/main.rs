//! A replica as a cluster of one node, with a disk that never fails.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

extern crate alloc;

mod behind;
mod lab;
mod limits;
mod members;
mod read_back;
mod reader;
mod restarts;
mod sessions;
mod snapshots;
mod versions;
