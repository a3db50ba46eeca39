//! Nodes that run transactions and sagas.

mod endings;
mod limits;
mod operator;
mod orders;
mod samples;
pub mod three_phase;
pub mod transfers;
pub mod trips;
pub mod vms;
