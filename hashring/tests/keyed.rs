//! Tables that score or number their nodes: `Jump`, `JumpBack`, `Anchor`, `Maglev` and `Hrw`.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

mod anchor;
mod jump;
mod kinds;
mod laws;
mod maglev;
mod mod_n;
mod named;
mod stored;
mod ties;
