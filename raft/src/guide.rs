#![doc = include_str!("../docs/guide/guide.md")]
//! # The driver of these examples
//!
//! This is `server.rs`. Its WAL is a `Vec`, and its application concatenates the proposals. The crate's
//! example `raft_udp` does the same with a socket and a file.
//!
#![doc = concat!("```\n", include_str!("../docs/guide/server.rs"), "```")]
