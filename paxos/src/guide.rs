//! How to embed the replicated [`log`](crate::log): driver loop, restart, snapshots, membership change and reads.
//!
//! # The driver loop
//!
//! A [`Log`](crate::log::Log) does no I/O. Your driver feeds it messages and commands through a [`Stepper`](crate::Stepper), and
//! performs its effects in order: it sends messages, appends records to a write-ahead log (WAL), and handles events.
//!
//! All examples on this page use this driver. Its WAL is a `Vec`, and its application is a list of the committed proposals.
//!
#![doc = concat!("```\n", include_str!("../docs/guide/node.rs"), "```")]
#![doc = include_str!("../docs/guide/log.md")]
