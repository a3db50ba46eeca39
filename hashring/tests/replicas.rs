//! Replicas over failure domains, and bounded loads.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

mod bounds;
mod given;
mod spreading;
