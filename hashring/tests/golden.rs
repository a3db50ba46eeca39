//! Hashes, tokens and placements must never change. They are compared with recorded files.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

mod files;
mod hashes;
mod placements;
mod replicas;
mod serial;
