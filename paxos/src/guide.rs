#![doc = include_str!("../docs/guide/log.md")]
//! # The driver of these examples
//!
//! This is `node.rs`. Its WAL is a `Vec`, and its application is a list of the committed proposals.
//!
#![doc = concat!("```\n", include_str!("../docs/guide/node.rs"), "```")]
