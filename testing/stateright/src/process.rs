//! The state of one node: its state machine, clock and disk.

use std::{
    collections::VecDeque,
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
    time::Duration,
};

use quorate_machine::{Durable, Input, InputOf, Machine, Outbox, OutboxOf, Ticket, Time};

use crate::app::{App, EventOf, ImageOf, RecordOf};

/// What survives a crash.
#[derive(Clone, Debug, Default, PartialEq, Hash)]
pub(crate) struct Disk<I> {
    pub(crate) image: Arc<I>,
    /// The disks that the node has lost, oldest first.
    pub(crate) lost: Vec<Arc<I>>,
    pub(crate) starts: u64,
}

/// A running node. Two are equal if their digests are.
#[derive(Clone, Debug)]
pub(crate) struct Process<A: App> {
    pub(crate) machine: A::M,
    pub(crate) out: OutboxOf<A::M>,
    pub(crate) now: Time,
    pub(crate) disk: Disk<ImageOf<A>>,
    pub(crate) unsynced: VecDeque<(Option<Ticket>, RecordOf<A>)>,
    /// The cluster passes these to the `App` after each step.
    pub(crate) events: Vec<EventOf<A>>,
    /// The digest omits the clock, so this count keeps the states before and after a timeout apart.
    pub(crate) timeouts: u8,
    pub(crate) messages_sent: u64,
    digest: u64,
}

impl<A: App> Process<A> {
    pub(crate) fn new(machine: A::M, disk: Disk<ImageOf<A>>) -> Self {
        Self {
            machine,
            out: Outbox::new(),
            now: Time::ZERO,
            disk,
            unsynced: VecDeque::new(),
            events: Vec::new(),
            timeouts: 0,
            messages_sent: 0,
            digest: 0,
        }
    }

    /// The time until the state machine's deadline.
    pub(crate) fn wait(&self) -> Option<Duration> {
        let deadline = self.machine.deadline().filter(|deadline| *deadline < Time::MAX)?;
        Some(deadline.since(self.now))
    }

    /// Whether the state machine asks to be woken immediately.
    pub(crate) fn is_due(&self) -> bool {
        self.wait().is_some_and(|wait| wait <= Duration::from_micros(1))
    }

    /// Advances the clock to the deadline.
    pub(crate) fn wake(&mut self) -> InputOf<A::M> {
        self.now += self.wait().unwrap_or_default();
        Input::Wake
    }

    /// Makes the oldest `count` records durable.
    pub(crate) fn sync(&mut self, count: usize) -> InputOf<A::M> {
        let image = Arc::make_mut(&mut self.disk.image);
        let mut last = Ticket::NONE;
        for (ticket, record) in self.unsynced.drain(..count) {
            A::M::absorb(image, record).expect("a record fits the image");
            last = ticket.unwrap_or(last);
        }
        Input::Persisted(last)
    }

    pub(crate) fn sync_all(&mut self) -> InputOf<A::M> {
        self.sync(self.unsynced.len())
    }

    /// Replaces the disk and the unsynced records with a checkpoint.
    pub(crate) fn checkpoint(&mut self) -> InputOf<A::M> {
        let mut image = Default::default();
        self.machine.checkpoint(&mut |record| A::M::absorb(&mut image, record).expect("a valid checkpoint"));

        self.disk.image = Arc::new(image);
        self.unsynced.clear();
        Input::Persisted(self.out.issued())
    }

    /// Hashes all but instants and tickets. A search treats nodes with equal digests as the same.
    pub(crate) fn update_digest(&mut self) {
        let mut hasher = DefaultHasher::new();
        self.machine.digest(&mut hasher);
        (&self.disk, self.timeouts, self.is_due()).hash(&mut hasher);
        for (_, record) in &self.unsynced {
            record.hash(&mut hasher);
        }
        self.digest = hasher.finish();
    }
}

impl<A: App> Hash for Process<A> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.digest.hash(hasher);
    }
}

impl<A: App> PartialEq for Process<A> {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}
