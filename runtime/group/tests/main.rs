//! All tests that need no other process, in one program, so that what they share is compiled and linked once.
#![allow(
    clippy::disallowed_methods,
    clippy::panic,
    clippy::unwrap_used,
    reason = "these are tests, in which a flood needs a thread of its own"
)]

mod config_files;
mod incidents;
mod members;
mod readme;
