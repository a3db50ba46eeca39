use crate::{NodeId, Tag, Ticket};

/// An input for a state machine. `Receive` results from a peer's `Send`, `Persisted` from a `Persist`, and
/// `Wake` from the deadline. `Submit` comes from the caller, and its outcome is an `Emit`.
///
/// Exhaustive, because every state machine and driver must handle every input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input<M, C> {
    /// A message from a peer. `from` is authentic; the message may be late, duplicated or invalid.
    Receive {
        /// The sender.
        from: NodeId,
        /// The message.
        message: M,
    },
    /// A command from the local caller. Exactly one event will carry its tag.
    Submit {
        /// The caller's number for this command.
        tag: Tag,
        /// The command.
        command: C,
    },
    /// All records up to and including this ticket are durable. May come late or twice, or never.
    Persisted(Ticket),
    /// The deadline may have passed. Before the deadline, this does nothing.
    Wake,
}

/// An effect for the driver to perform. Perform effects in the order in which they are listed.
///
/// Exhaustive, because every driver must perform every effect. A state machine that needs anything else emits
/// an event, and the driver responds with a command.
#[doc(alias("Ready", "Output"))]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect<M, R, E> {
    /// Send this message now. It may be lost, duplicated, reordered or delayed. Never addressed to the sender
    /// itself.
    Send {
        /// The receiver.
        to: NodeId,
        /// The message.
        message: M,
    },
    /// Append this record to the write-ahead log (WAL), in order.
    Persist {
        /// Acknowledge this ticket once the record is durable. `None` if nothing waits for it: it may become
        /// durable with the next synced record.
        ticket: Option<Ticket>,
        /// The record.
        record: R,
    },
    /// Pass this event to the local caller.
    Emit(E),
}
