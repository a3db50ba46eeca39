//! Publishes the node's state, so that its metrics can be read outside the event loop.

use std::time::Duration;

use quorate_machine::Time;
use quorate_replica::Member;
use tokio::sync::watch;

use super::publish_if_changed;
use crate::{
    core::{Core, Waiting},
    store::Usage,
};

/// The interval between updates of [`Progress`]. Listing the members in every turn would slow down commands.
const SAMPLE_EVERY: Duration = Duration::from_millis(20);

/// The state of the store, for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Gauges {
    pub(crate) usage: Usage,
    pub(crate) is_disk_full: bool,
}

/// The progress of replication, for metrics.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress {
    pub(crate) committed: u64,
    pub(crate) applied: u64,
    pub(crate) first: u64,
    pub(crate) last: u64,
    pub(crate) snapshot: u64,
    pub(crate) is_catching_up: bool,
    pub(crate) members: Vec<Member>,
}

#[derive(Debug)]
pub(super) struct Metrics {
    gauges: watch::Sender<Gauges>,
    progress: watch::Sender<Progress>,
    waiting: watch::Sender<Option<Waiting>>,
    /// When `progress` is updated next.
    sample_at: Time,
}

impl Metrics {
    pub(super) fn new() -> Self {
        Self {
            gauges: watch::Sender::default(),
            progress: watch::Sender::default(),
            waiting: watch::Sender::default(),
            sample_at: Time::ZERO,
        }
    }

    pub(super) fn gauges(&self) -> watch::Receiver<Gauges> {
        self.gauges.subscribe()
    }

    pub(super) fn progress(&self) -> watch::Receiver<Progress> {
        self.progress.subscribe()
    }

    pub(super) fn waiting(&self) -> watch::Receiver<Option<Waiting>> {
        self.waiting.subscribe()
    }

    /// Publishes the state after a turn.
    pub(super) fn publish(&mut self, now: Time, core: &Core) {
        self.sample_progress(now, core);

        let gauges = Gauges { usage: core.store().usage(), is_disk_full: core.is_disk_full() };
        publish_if_changed(&self.gauges, gauges);
        publish_if_changed(&self.waiting, core.waiting());
    }

    fn sample_progress(&mut self, now: Time, core: &Core) {
        if now < self.sample_at {
            return;
        }

        self.sample_at = now + SAMPLE_EVERY;
        let raft = core.raft().status();
        self.progress.send_replace(Progress {
            committed: core.committed().0,
            applied: core.applied().0,
            first: raft.first.0,
            last: raft.last.index.0,
            snapshot: raft.snapshot.index.0,
            is_catching_up: core.is_catching_up(),
            members: core.members(),
        });
    }
}
