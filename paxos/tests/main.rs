//! All tests of Paxos in one program, so that what they share is compiled and linked once.

mod applied;
mod baseline;
mod design;
mod embedding;
mod laws;
mod log;
mod log_explore;
mod log_limits;
mod log_overload;
mod log_repair;
mod notices;
mod protocol;
mod registers;
mod registers_laws;
mod registers_overload;
mod registers_scenarios;
#[allow(unreachable_pub, reason = "the tests of the mutants call these as well")]
#[allow(deprecated, reason = "`Command::ChangeVoters` must keep working")]
mod scenarios;
mod search;
mod seeds;
mod star;
mod synod;
mod transports;

// Raft and the Paxos log share these.
#[path = "../../testing/subjects/tests/logs/large_commands.rs"]
mod large_commands;
#[path = "../../testing/subjects/tests/logs/links.rs"]
mod links;
