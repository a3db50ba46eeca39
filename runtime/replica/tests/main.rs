//! All tests of the crate in one program, so that what they share is compiled and linked once.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::cast_sign_loss,
    clippy::cast_possible_wrap,
    clippy::wildcard_enum_match_arm,
    reason = "a test fails by panicking, prints its tally, and matches only the events that it needs"
)]

extern crate alloc;

mod archive;
mod barriers;
mod baseline;
mod behind;
mod changed_types;
mod cluster;
mod cluster_encoding;
mod cluster_version;
mod databases;
mod endurance;
mod envelope;
mod explored;
mod extreme_settings;
mod initial_state;
mod lab;
mod ledger;
mod limits;
mod lost_disks;
mod marks;
mod members;
mod migration;
mod misread;
mod names;
mod on_leader;
mod on_leader_records;
mod on_leader_txn;
mod operating;
mod overload;
mod overload_clients;
mod pending_writes;
mod persistent;
mod persistent_archive;
mod persistent_cluster;
mod persistent_faults;
mod persistent_joining;
mod persistent_sessions;
mod persistent_slow;
mod persistent_starts;
mod persistent_streams;
mod read_back;
mod reader;
mod ready;
mod restarts;
mod restored;
mod seeds;
mod serde_passes;
mod sessions;
mod sim;
mod snapshots;
mod transports;
mod unstorable;
mod versions;
