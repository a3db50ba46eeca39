//! All tests of replication in one program, so that what they share is compiled and linked once.
#![allow(clippy::panic, reason = "the message says why the test failed")]
#![allow(clippy::wildcard_enum_match_arm, reason = "tests ignore what they are not about")]

mod admission;
mod aimed;
mod backlog;
mod backup_example;
mod backups;
mod bad_node;
mod baseline;
mod bursts;
mod clusters;
mod config;
mod config_files;
#[allow(unreachable_pub, reason = "the tests of the mutants call these as well")]
mod deletions;
mod digests;
#[allow(unreachable_pub, reason = "the tests of the mutants call these as well")]
mod disks;
mod extreme_settings;
mod few;
mod flow;
mod follower;
mod follower_encodings;
mod gap_responses;
mod gaps;
#[allow(unreachable_pub, reason = "the tests of the mutants use it as well")]
mod lab;
mod laws;
mod levels;
#[allow(unreachable_pub, reason = "the tests of the mutants call these as well")]
mod limits;
mod links;
mod long_sessions;
#[allow(unreachable_pub, reason = "the tests of the mutants call these as well")]
mod lost_states;
#[allow(unreachable_pub, reason = "the tests of the mutants call these as well")]
mod members;
mod overload;
#[allow(unreachable_pub, reason = "the tests of the mutants call these as well")]
mod scenarios;
mod sessions;
mod sources;
mod tokens;
#[allow(unreachable_pub, reason = "the tests of the mutants call these as well")]
mod transfers;
