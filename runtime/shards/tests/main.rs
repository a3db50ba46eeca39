//! All tests that share a process.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod backup;
mod bank;
mod baseline;
mod calls;
mod cluster;
mod cluster_version;
mod damaged;
mod encoding;
mod extreme_settings;
mod founding;
mod lab;
mod misread;
mod nodes;
mod operator;
mod overload;
mod pacing;
mod placement;
mod quiescence;
mod races;
mod restored;
mod running;
mod sim;
mod transactions;
mod unstorable;
