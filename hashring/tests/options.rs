//! Every table keeps its promises with every hash function, with weights, and with each kind of key.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

mod balance;
mod case;
mod ranges;
mod tables;
