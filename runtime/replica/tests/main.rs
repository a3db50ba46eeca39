//! All tests of the crate in one program, so that what they share is compiled and linked once.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

extern crate alloc;

mod archive;
mod behind;
mod cluster;
mod databases;
mod endurance;
mod explored;
mod lab;
mod ledger;
mod limits;
mod members;
mod on_leader;
mod operating;
mod persistent;
mod persistent_archive;
mod persistent_cluster;
mod persistent_faults;
mod persistent_sessions;
mod persistent_slow;
mod persistent_starts;
mod persistent_streams;
mod read_back;
mod reader;
mod restarts;
mod sessions;
mod sim;
mod snapshots;
mod versions;
