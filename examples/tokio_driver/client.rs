//! Submits commands, with admission control.

use std::sync::Arc;

use quorate_machine::Machine;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

/// The limit for a node's commands in flight. The cluster should complete this much from every node within a
/// third of the protocol's timeout. For full throughput, it must exceed the bandwidth-delay product.
pub(crate) const IN_FLIGHT_BYTES_MAX: usize = 1 << 20;
/// What a command counts in addition to its payload.
pub(crate) const COMMAND_BYTES: usize = 256;

pub(crate) struct Request<M: Machine> {
    pub(crate) command: M::Command,
    pub(crate) reply: Reply<M::Event>,
}

/// A command is in flight until this is dropped, even if its caller has gone.
pub(crate) struct Reply<E> {
    sender: oneshot::Sender<E>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl<E> Reply<E> {
    pub(crate) fn send(self, outcome: E) {
        // The caller may have gone.
        let _ = self.sender.send(outcome);
    }
}

/// Submits commands to `drive`. Share it in an `Arc`, and drop it to stop the node.
pub(crate) struct Client<M: Machine> {
    requests: mpsc::Sender<Request<M>>,
    capacity: Arc<Semaphore>,
}

impl<M: Machine> Client<M> {
    pub(crate) fn new() -> (Self, mpsc::Receiver<Request<M>>) {
        let (requests, receiver) = mpsc::channel(1024);
        let capacity = Arc::new(Semaphore::new(IN_FLIGHT_BYTES_MAX));
        (Self { requests, capacity }, receiver)
    }

    /// Waits for capacity, submits the command, and returns the event with its tag. `None` means that the
    /// node has stopped, and the outcome is unknown.
    pub(crate) async fn call(&self, command: M::Command, payload_bytes: usize) -> Option<M::Event> {
        let bytes = (COMMAND_BYTES + payload_bytes).min(IN_FLIGHT_BYTES_MAX);
        let permits = u32::try_from(bytes).ok()?;
        let permit = Arc::clone(&self.capacity).acquire_many_owned(permits).await.ok()?;
        self.submit(command, Some(permit)).await
    }

    /// Like `call`, but does not wait for capacity.
    pub(crate) async fn submit(
        &self,
        command: M::Command,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Option<M::Event> {
        let (sender, outcome) = oneshot::channel();
        let reply = Reply { sender, _permit: permit };
        self.requests.send(Request { command, reply }).await.ok()?;
        outcome.await.ok()
    }
}
