//! The event loop.

use std::{collections::HashMap, io};

use quorate_machine::{Durable, Effect, NodeId, Stepper, Tag, Ticket, Time};
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};

use crate::{
    client::{Reply, Request},
    wal::{Synced, Wal, Write, write_batches},
};

/// How many inputs are fed before the effects are performed.
const BATCH_MAX: usize = 256;

/// Your transport and application. Its methods must not block.
pub(crate) trait App<M: Durable> {
    /// Queues the message for a peer, or drops it if that queue is full.
    fn send(&mut self, to: NodeId, message: M::Message);

    /// Applies the event, and returns `event.tag()`.
    fn handle(&mut self, event: &M::Event) -> Option<Tag>;

    /// The application's own commands, such as a snapshot. Called when all events are handled.
    fn commands(&mut self, machine: &M) -> Vec<M::Command>;
}

/// Runs a state machine that was recovered at `Time::ZERO`, until `requests` closes or the disk fails.
pub(crate) async fn drive<M: Durable<Record: Send + 'static>, W: Wal<M::Record>>(
    mut machine: M,
    wal: W,
    app: impl App<M>,
    peers: mpsc::Receiver<(NodeId, M::Message)>,
    requests: mpsc::Receiver<Request<M>>,
) -> io::Result<W> {
    let (writes, queue) = mpsc::channel(1024);
    let (confirm, synced) =
        watch::channel(Synced { ticket: Ticket::NONE, checkpoints: 0, is_wal_long: false });
    let disk_task = tokio::task::spawn_blocking(move || write_batches(wal, queue, &confirm));

    machine.expect_checkpoints();
    let driver = Driver {
        node: Stepper::new(machine),
        app,
        started: Instant::now(),
        peers,
        requests,
        replies: HashMap::new(),
        writes,
        synced,
        checkpoints: 0,
        is_checkpoint_due: false,
    };

    // Whatever has stopped the loop, the disk task now ends, and returns the WAL or its error.
    let _ = driver.run().await;
    disk_task.await?
}

/// The client was dropped, or the disk task has failed.
struct Stopped;

struct Driver<M: Durable, A> {
    node: Stepper<M>,
    app: A,
    started: Instant,
    peers: mpsc::Receiver<(NodeId, M::Message)>,
    requests: mpsc::Receiver<Request<M>>,
    replies: HashMap<Tag, Reply<M::Event>>,
    writes: mpsc::Sender<Write<M::Record>>,
    synced: watch::Receiver<Synced>,
    /// How many checkpoints were passed to the disk task.
    checkpoints: u64,
    is_checkpoint_due: bool,
}

impl<M: Durable, A: App<M>> Driver<M, A> {
    async fn run(mut self) -> Result<(), Stopped> {
        loop {
            self.perform_effects().await?;

            // The stepper takes a checkpoint only while no event is queued.
            if self.is_checkpoint_due {
                self.checkpoint().await?;
            }

            for command in self.app.commands(self.node.machine()) {
                self.node.submit(self.now(), command);
            }
            self.feed_inputs().await?;
        }
    }

    async fn perform_effects(&mut self) -> Result<(), Stopped> {
        let now = self.now();
        while let Some(effect) = self.node.poll(now) {
            match effect {
                Effect::Send { to, message } => self.app.send(to, message),
                Effect::Persist { ticket, record } => self.write(Write::Append { ticket, record }).await?,
                Effect::Emit(event) => self.on_event(event),
            }
        }
        Ok(())
    }

    fn on_event(&mut self, event: M::Event) {
        let Some(tag) = self.app.handle(&event) else { return };
        if let Some(reply) = self.replies.remove(&tag) {
            reply.send(event);
        }
    }

    async fn checkpoint(&mut self) -> Result<(), Stopped> {
        let mut records = Vec::new();
        let ticket = self.node.checkpoint(|all| {
            records = all;
            Ok(())
        })?;
        let Some(ticket) = ticket else { return Ok(()) };

        self.checkpoints += 1;
        self.is_checkpoint_due = false;
        self.write(Write::Checkpoint { ticket, records }).await
    }

    /// Waits while the disk's queue is full.
    async fn write(&mut self, write: Write<M::Record>) -> Result<(), Stopped> {
        self.writes.send(write).await.map_err(|_| Stopped)
    }

    /// Waits for a batch of inputs, or for the state machine's deadline.
    async fn feed_inputs(&mut self) -> Result<(), Stopped> {
        let timeout = self.node.timeout(self.now());
        let mut messages = Vec::new();
        let mut requests = Vec::new();

        tokio::select! {
            changed = self.synced.changed() => {
                if changed.is_err() {
                    return Err(Stopped);
                }
                self.on_synced();
            }
            // A closed channel returns 0, which disables this branch.
            1.. = self.peers.recv_many(&mut messages, BATCH_MAX) => {
                for (from, message) in messages {
                    self.node.receive(self.now(), from, message);
                }
            }
            count = self.requests.recv_many(&mut requests, BATCH_MAX) => {
                if count == 0 {
                    return Err(Stopped);
                }
                for request in requests {
                    let tag = self.node.submit(self.now(), request.command);
                    self.replies.insert(tag, request.reply);
                }
            }
            // Work that is due must not sleep: tokio rounds each sleep up to its next tick of 1 ms.
            () = tokio::task::yield_now(), if timeout.as_micros() == 0 => {}
            () = tokio::time::sleep(timeout) => {}
        }
        Ok(())
    }

    fn on_synced(&mut self) {
        let synced = *self.synced.borrow_and_update();
        self.node.persisted(self.now(), synced.ticket);

        // The last checkpoint may still be queued.
        self.is_checkpoint_due = synced.is_wal_long && synced.checkpoints == self.checkpoints;
    }

    fn now(&self) -> Time {
        Time::ZERO + self.started.elapsed()
    }
}
