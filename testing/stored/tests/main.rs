//! Opens data that released versions wrote (README.md describes how). It also checks the standard traits
//! of all primitives, and that a state machine can store their types.
#![allow(clippy::panic, clippy::unwrap_used, reason = "a test fails by panicking")]

mod conventions;
mod counter;
#[path = "../../../runtime/service/examples/seats/hall.rs"]
mod hall;
mod hashring;
mod initial_voters;
mod list;
mod marks;
mod migrated;
mod names;
mod on_leader;
#[path = "../a3471d22/orders.rs"]
mod orders;
mod own_types;
mod paxos_wal_ids;
mod persistent;
mod primitives;
mod raft_wal_ids;
mod rejoin;
mod replication;
mod runner;
mod running;
mod sagas;
mod scripts;
mod seats;
mod service;
mod service_sagas;
mod setting;
mod shards;
#[path = "../c3b4687a/state_machines.rs"]
mod state_machines;
mod store;
#[path = "../cbc89a48/tariff.rs"]
mod tariff;
mod transfers;
mod trips;
