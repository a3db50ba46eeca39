//! Any [`Durable`](quorate_machine::Durable) machine, with a replicated log for its disk.
//!
//! [`OnLeader`] runs one instance of the machine on the leader of a Raft cluster. The instance's records are durable once they are committed.
//! If the leader's computer is lost, the next leader recovers the instance from them, and it goes on. So a coordinator of transactions, or a
//! runner of sagas, is not lost with its computer.
//!
//! Of a leader that was replaced and has not noticed it, an old instance may still run for a moment. What it emits and sends without a
//! durable record can come twice, as after any crash; what it writes has no effect.
//!
//! Nodes outside the cluster reach the instance through [`Outside`], whichever member runs it.

mod event;
mod instance;
mod node;
mod outside;

pub use self::{
    event::{Config, Event, Message, RecoverError},
    node::OnLeader,
    outside::{Group, Outside},
};
