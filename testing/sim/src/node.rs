use alloc::collections::BTreeSet;
use core::{fmt, mem, ops::Range, time::Duration};

use quorate_machine::{NodeId, Outbox, OutboxOf, Rng, Tag, Time};

use crate::{
    clock::LocalClock,
    disk::Disk,
    endurance::LastingFault,
    subject::{ImageOf, RecordOf, Subject},
};

/// One node of the simulated cluster.
pub struct Node<S: Subject> {
    pub(crate) id: NodeId,
    /// `None` while the node is down.
    pub(crate) machine: Option<S::Machine>,
    pub(crate) app: S::App,
    /// Identifies the instance of the process. Events that were scheduled for an earlier one are ignored.
    pub(crate) incarnation: u64,
    pub(crate) disk: Disk<S::Machine>,
    pub(crate) clock: LocalClock,
    /// Each instance of the machine has its own outbox.
    pub(crate) out: OutboxOf<S::Machine>,
    /// The time of the scheduled wake, if there is one.
    pub(crate) next_wake: Option<Time>,
    /// Counts the scheduled wakes. A wake with an older number is ignored.
    pub(crate) wake_generation: u64,
    pub(crate) paused_until: Time,
    /// Until when the disk is full.
    pub(crate) full_until: Time,
    /// Until when each sync takes longer by `slow_by`.
    pub(crate) slow_until: Time,
    pub(crate) slow_by: Duration,
    /// Until when the disk hangs. A sync that begins earlier waits for this time.
    pub(crate) hung_until: Time,
    /// The time that the disk needs to write the bytes that no sync covers yet. It is added to the next sync.
    pub(crate) unwritten: Duration,
    pub(crate) lasting_fault: Option<LastingFault>,
    /// Whether the disk is lost. The node then stays down.
    pub(crate) destroyed: bool,
    /// The unanswered commands of this instance.
    pub(crate) open: BTreeSet<Tag>,
    /// How many records, messages and events the node has produced, across restarts.
    pub(crate) persists: u64,
    pub(crate) sends: u64,
    pub(crate) events: u64,
    pub(crate) rng: Rng,
}

impl<S: Subject> Node<S> {
    pub(crate) fn new(id: NodeId, app: S::App, clock: LocalClock, disk: Disk<S::Machine>, rng: Rng) -> Self {
        Self {
            id,
            machine: None,
            app,
            incarnation: 0,
            disk,
            clock,
            out: Outbox::new(),
            next_wake: None,
            wake_generation: 0,
            paused_until: Time::ZERO,
            full_until: Time::ZERO,
            slow_until: Time::ZERO,
            slow_by: Duration::ZERO,
            hung_until: Time::ZERO,
            unwritten: Duration::ZERO,
            lasting_fault: None,
            destroyed: false,
            open: BTreeSet::new(),
            persists: 0,
            sends: 0,
            events: 0,
            rng,
        }
    }

    /// Draws a duration. An empty range takes no random number.
    pub(crate) fn draw(&mut self, range: &Range<Duration>) -> Duration {
        if range.is_empty() { range.start } else { self.rng.span(range.clone()) }
    }

    /// How long a sync that begins now takes.
    pub(crate) fn sync_duration(&mut self, usual: &Range<Duration>, now: Time) -> Duration {
        let slower = if now < self.slow_until { self.slow_by } else { Duration::ZERO };
        self.draw(usual) + slower + self.hung_until.since(now) + mem::take(&mut self.unwritten)
    }

    /// The node's id.
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// The running state machine, or `None` while the node is down.
    pub const fn machine(&self) -> Option<&S::Machine> {
        self.machine.as_ref()
    }

    /// Whether the disk was destroyed. The node then stays down, and [`Node::image`] is its last image.
    pub const fn is_destroyed(&self) -> bool {
        self.destroyed
    }

    /// The node's fault during the endurance phase, if it has one.
    pub const fn lasting_fault(&self) -> Option<LastingFault> {
        self.lasting_fault
    }

    /// The image from which the node would recover if it lost all unsynced records now.
    pub const fn image(&self) -> &ImageOf<S> {
        self.disk.image()
    }

    /// The records that the disk received but has not made durable yet, in order.
    pub fn unsynced(&self) -> impl Iterator<Item = &RecordOf<S>> {
        self.disk.unsynced()
    }

    /// The application.
    pub const fn app(&self) -> &S::App {
        &self.app
    }

    /// How often the node has restarted.
    pub const fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// The commands that this instance has not responded to yet.
    pub fn unanswered(&self) -> impl Iterator<Item = Tag> {
        self.open.iter().copied()
    }
}

impl<S: Subject> fmt::Debug for Node<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, incarnation, machine, .. } = self;
        write!(f, "{id} ({}, incarnation {incarnation})", if machine.is_some() { "up" } else { "down" })
    }
}

/// The index of the node: 0 for n1, and so on. For the invalid id 0 it is `usize::MAX`.
pub(crate) fn node_index(node: NodeId) -> usize {
    usize::try_from(node.0).ok().and_then(|id| id.checked_sub(1)).unwrap_or(usize::MAX)
}
