//! A leader's side of a snapshot transfer: which chunks it sends, and which it sends again.

use core::{ops::Range, time::Duration};

use bytes::Bytes;
use quorate_machine::{Aside, Time};

use crate::{
    id::LogId,
    shared::{repair::Repair, retention::Position},
    snapshot::Snapshot,
};

/// A snapshot that is being sent to one follower. If the leader takes a newer one meanwhile, this transfer
/// still completes, as long as it makes progress and the log after it is retained (`retention.rs`).
#[derive(Clone, Debug, Hash)]
pub(crate) struct SnapshotTransfer {
    snapshot: Snapshot,
    /// How many chunks the follower is known to hold.
    received: u32,
    /// The count in its latest response. Lower than `received` if responses were reordered, or if the
    /// follower has restarted and lost some chunks.
    reported: u32,
    /// The next chunk to send for the first time.
    next: u32,
    /// Whether the follower has received nothing new since the last heartbeat.
    stalled: bool,
    /// The chunks to send again.
    lost: Range<u32>,
    repair: Repair,
    /// The leader's round when the latest chunk was sent. `None` before the first one.
    sent_in: Option<u64>,
    /// Whether the follower has recently acknowledged a message, which means that it has all chunks and is
    /// waiting for its disk.
    is_being_written: Aside<bool>,
}

impl SnapshotTransfer {
    pub(crate) fn new(snapshot: Snapshot) -> Self {
        Self {
            snapshot,
            received: 0,
            reported: 0,
            next: 0,
            stalled: false,
            lost: 0..0,
            repair: Repair::default(),
            sent_in: None,
            is_being_written: Aside::new(false),
        }
    }

    /// A transfer to a follower that may be down. It sends no chunks before the first [`retry`](Self::retry).
    pub(crate) fn waiting(snapshot: Snapshot) -> Self {
        Self { next: snapshot.count(), stalled: true, ..Self::new(snapshot) }
    }

    pub(crate) const fn has_begun(&self) -> bool {
        self.sent_in.is_some()
    }

    pub(crate) fn position(&self) -> Option<Position> {
        self.has_begun().then(|| Position::in_snapshot(self.last().index.0, self.received))
    }

    pub(crate) fn on_acknowledged(&mut self) {
        *self.is_being_written = true;
    }

    /// Whether the follower has shown since the last call that it is writing the snapshot to disk.
    pub(crate) fn take_is_being_written(&mut self) -> bool {
        core::mem::take(&mut *self.is_being_written)
    }

    pub(crate) fn last(&self) -> LogId {
        self.snapshot.last
    }

    /// Called at each heartbeat. If the follower has received nothing new since the last one, resends
    /// its first missing chunk. If all chunks are acknowledged, resends the last one, so that the follower
    /// reports how many it really holds.
    ///
    /// Chunks count as lost only when the follower has responded to a later `round`. Until then they may be
    /// queued on a slow link.
    pub(crate) fn retry(&mut self, now: Time, round: u64, heartbeat: Duration) {
        let was_stalled = core::mem::replace(&mut self.stalled, true);
        if !was_stalled || self.may_be_queued(round) {
            return;
        }
        if !self.has_begun() {
            self.next = 0;
            return;
        }

        self.received = self.reported;
        let missing = self.received.min(self.parts().saturating_sub(1));
        self.lost = self.repair.on_missing_chunk(now, missing..self.next, &self.snapshot.parts, heartbeat);
    }

    /// Whether a chunk was sent in or after `round`, the latest one to which the follower has responded.
    fn may_be_queued(&self, round: u64) -> bool {
        self.sent_in.is_some_and(|sent_in| sent_in >= round)
    }

    /// Only [`retry`](Self::retry) retransmits chunks. If each late response did, the retransmissions would
    /// cause more late responses.
    pub(crate) fn on_received(&mut self, parts: u32) {
        self.reported = parts;
        if parts > self.received {
            self.received = parts;
            self.stalled = false;
            self.next = self.next.max(parts);
            self.lost.start = self.lost.start.max(parts);
        }
    }

    pub(crate) fn parts(&self) -> u32 {
        self.snapshot.count()
    }

    /// A follower drops the chunks that precede its receipt of the first one, so that one is sent alone.
    /// Retransmissions obey the window too: a follower that has dropped its chunks may lack thousands.
    pub(crate) fn next_chunk(&mut self, window: u32, round: u64) -> Option<(u32, Bytes)> {
        let window = if self.received == 0 { 1 } else { window };
        let end = self.received.saturating_add(window).min(self.parts());
        let is_retransmission = !self.lost.is_empty();
        let part = if is_retransmission { self.lost.start } else { self.next };
        if part >= end {
            return None;
        }
        if is_retransmission {
            self.lost.start += 1;
        }

        let bytes = self.snapshot.parts.get(part as usize)?.clone();
        self.next = self.next.max(part + 1);
        self.sent_in = Some(round);
        Some((part, bytes))
    }
}
