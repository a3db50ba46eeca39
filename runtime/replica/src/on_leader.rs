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
//! Records are encoded with postcard, so they have the limits of
//! [`StateMachine::Command`](crate::StateMachine::Command). One that cannot be read back is not written: the instance
//! restarts, and its open commands end as [`Event::Unknown`]. A checkpoint with such a record postpones log compaction,
//! and the node stops once its log is full. [`OnLeader::last_record_error`] reports both.
//!
//! Nodes outside the cluster reach the instance through [`Outside`], whichever member runs it.

mod encoding;
mod event;
mod instance;
mod node;
mod outside;

pub use self::{
    encoding::RecordError,
    event::{Config, Event, Message, RecoverError},
    node::OnLeader,
    outside::{Group, Outside},
};
