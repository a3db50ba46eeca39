//! A leader-elected singleton with failover: runs any [`Durable`](quorate_machine::Durable) state machine
//! with the replicated log as its write-ahead log.
//!
//! [`OnLeader`] runs one instance of the state machine on the leader of a Raft cluster. The instance's
//! records are durable once they are committed. If the leader's host is lost, the next leader recovers the
//! instance from them. That makes a transaction coordinator or a saga orchestrator highly available.
//!
//! A leader that was replaced and has not noticed it may still run its old instance for a moment. That
//! instance is fenced: its writes have no effect. Events and messages that do not wait for a durable record
//! can be duplicated, as after any crash.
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
