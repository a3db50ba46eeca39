//! The groups of a node take their snapshots one at a time, with pauses. A snapshot blocks the node, and
//! after a burst of writes all groups want one. Together they could delay its heartbeats until it counts as
//! down.

use std::{collections::VecDeque, time::Duration};

use quorate_machine::Time;

use crate::id::GroupId;

#[derive(Clone, Default)]
pub(super) struct Snapshots {
    queue: VecDeque<GroupId>,
    /// When the latest snapshot started, until the next wake shows how long it took.
    started_at: Option<Time>,
    paused_until: Time,
}

impl Snapshots {
    pub(super) fn request(&mut self, group: GroupId) {
        self.queue.push_back(group);
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        // After a snapshot, an immediate wake measures how long it took.
        if self.started_at.is_some() {
            return self.started_at;
        }
        if self.queue.is_empty() { None } else { Some(self.paused_until) }
    }

    /// The group that takes its snapshot in this wake. The pause after a snapshot is as long as the snapshot
    /// took, up to `pause_max`.
    pub(super) fn next(&mut self, now: Time, pause_max: Duration) -> Option<GroupId> {
        if let Some(started_at) = self.started_at.take() {
            self.paused_until = now + now.since(started_at).min(pause_max);
        }
        if now < self.paused_until {
            return None;
        }
        let group = self.queue.pop_front()?;
        self.started_at = Some(now);
        Some(group)
    }
}
