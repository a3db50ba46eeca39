//! Where the protocol's rules put their effects.
//!
//! [`Raft`](crate::Raft) and [`RaftNode`](crate::node::RaftNode) have different event types. Both get their
//! events directly through this trait, because copying effects from one outbox to another would slow down
//! every step.

use quorate_machine::{NodeId, Outbox, Ticket};

use crate::{event::Event, message::Message, storage::record::Record};

/// An [`Outbox`] that takes Raft's events, whichever event type it holds.
pub(crate) trait Effects {
    type Event;

    fn outbox(&mut self) -> &mut Outbox<Message, Record, Self::Event>;

    fn emit_with(&mut self, event: impl FnOnce() -> Event);

    fn emit(&mut self, event: Event) {
        self.emit_with(|| event);
    }

    fn send(&mut self, to: NodeId, message: Message) {
        self.outbox().send(to, message);
    }

    fn send_with(&mut self, to: NodeId, message: impl FnOnce() -> Message) {
        self.outbox().send_with(to, message);
    }

    fn persist(&mut self, record: Record) -> Ticket {
        self.outbox().persist(record)
    }

    fn persist_with(&mut self, record: impl FnOnce() -> Record) -> Ticket {
        self.outbox().persist_with(record)
    }

    fn note(&mut self, record: Record) {
        self.outbox().note(record);
    }

    fn has_issued(&mut self, ticket: Ticket) -> bool {
        self.outbox().has_issued(ticket)
    }
}

impl Effects for Outbox<Message, Record, Event> {
    type Event = Event;

    fn outbox(&mut self) -> &mut Self {
        self
    }

    fn emit_with(&mut self, event: impl FnOnce() -> Event) {
        Self::emit_with(self, event);
    }
}
