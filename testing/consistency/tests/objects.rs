//! Objects: linearizability for any specification, explanations, and recorded histories.
#![allow(clippy::enum_glob_use, clippy::wildcard_imports, reason = "histories name many operations")]

mod containers;
mod exhaustive;
mod explain;
mod generated;
mod history;
mod intervals;
mod minimize;
mod online;
mod page;
mod recorded;
mod search;
mod specs;
mod staleness;
mod unseen;
mod wing_gong;
