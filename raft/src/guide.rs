//! How to embed a [`RaftNode`](crate::node::RaftNode): driver loop, restart, snapshots, membership change, reads and storage.
//!
//! The crate's example `raft_udp` does all of it in one file, with a socket and a file.
//!
//! # The driver loop
//!
//! A node does no I/O and reads no clock. Your driver feeds it messages and commands through a [`Stepper`](crate::Stepper), and performs
//! its effects in order: it sends messages, appends records to a write-ahead log (WAL), and handles events.
//!
//! The examples on this page use the following driver. Its WAL is a `Vec`, and its application concatenates the proposals.
//!
#![doc = concat!("```\n", include_str!("../docs/guide/server.rs"), "```")]
#![doc = include_str!("../docs/guide/guide.md")]
