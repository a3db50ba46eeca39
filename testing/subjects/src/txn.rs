//! Nodes that run transactions and sagas.

pub mod commit;
mod endings;
mod limits;
mod operator;
mod orders;
pub mod saga;
mod samples;
pub mod three_phase;
pub mod transfers;
pub mod trips;
pub mod vms;
