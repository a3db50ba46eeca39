//! All tests of Paxos in one program, so that what they share is compiled and linked once.

mod baseline;
mod config_files;
mod design;
mod embedding;
mod extreme_settings;
mod laws;
mod log;
mod log_explore;
mod log_limits;
mod log_overload;
mod log_repair;
mod protocol;
mod registers;
mod registers_laws;
mod registers_overload;
mod registers_scenarios;
#[allow(unreachable_pub, reason = "the tests of the mutants call these as well")]
mod scenarios;
mod search;
mod seeds;
mod snapshots;
mod star;
mod synod;
mod transports;
mod wire;

// Raft and the Paxos log share these.
#[path = "../../testing/subjects/tests/logs/large_commands.rs"]
mod large_commands;
#[path = "../../testing/subjects/tests/logs/links.rs"]
mod links;
