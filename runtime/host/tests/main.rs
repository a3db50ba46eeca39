//! All tests of the host in one program, so that what they share is compiled and linked once.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::panic,
    clippy::std_instead_of_alloc,
    clippy::std_instead_of_core,
    clippy::unwrap_used,
    reason = "a test with clocks, files and sockets, which fails by panicking"
)]

mod cluster;
mod common;
mod dialer;
mod fairness;
mod folder;
mod last_events;
mod leftover;
mod network;
mod old_copies;
mod peers;
mod reconnect;
mod recovery;
mod replaced;
mod restored;
mod secured;
mod seed;
mod site;
mod stale_names;
mod stamps;
mod sum;
mod wal_ids;
