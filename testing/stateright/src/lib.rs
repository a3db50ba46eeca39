//! Runs any [`Durable`](quorate_machine::Durable) state machine in the model checker Stateright, with a disk, a
//! clock, clients and faults.
//!
//! Implement [`App`] for the clients of your cluster, and give it to a [`Check`]. A [`History`] lets Stateright's
//! `LinearizabilityTester` judge what the clients see. `tests/registers.rs` is a short example.
//!
//! | file | job |
//! |---|---|
//! | `app.rs`, `scope.rs` | what a protocol provides, and the bounds of a check |
//! | `node.rs`, `process.rs`, `hashed.rs` | one node as an actor, its state, and its messages |
//! | `world.rs`, `cluster.rs` | the state of a cluster, and the operations on it |
//! | `model.rs` | which actions are possible, and what each one does |
//! | `chooser.rs` | how likely each action is in a random walk |
//! | `script.rs` | prepares the state from which a search begins |
//! | `check.rs`, `history.rs` | runs Stateright's checkers, and its linearizability tester |
#![allow(clippy::wildcard_enum_match_arm, reason = "most matches select a few of the actions of Stateright")]

mod app;
mod check;
mod chooser;
mod cluster;
mod hashed;
mod history;
mod model;
mod node;
mod process;
mod scope;
mod script;
mod world;

pub use crate::{
    app::{App, Kind, Value},
    check::{Check, Failure, Report},
    cluster::Cluster,
    hashed::fingerprint,
    history::History,
    scope::{Budget, Scope},
    script::Script,
    world::World,
};
