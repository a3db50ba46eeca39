//! Requesting a snapshot from the application, and accepting it.

use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::{OutboxOf, Tag, Time};

use super::{Event, RaftNode};
use crate::{Index, Refusal, membership::members};

/// The application has been asked for a snapshot.
#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    /// The last index of the node's snapshot at the time of the request. Any newer snapshot ends the request.
    replaces: Index,
    /// When to ask again. Not immediately after a rejected snapshot: a driver that answers every request
    /// would never leave its loop.
    pub(super) repeat_at: Time,
}

impl RaftNode {
    pub(super) fn request_snapshot(&mut self, out: &mut OutboxOf<Self>) {
        let replaces = self.raft.snapshots.last().index;
        if self.request.is_some_and(|request| request.replaces != replaces) {
            self.request = None;
        }

        if self.request.is_none() && self.should_compact() {
            let repeat_at = self.raft.clock.latest() + self.raft.config.outcome_timeout;
            self.request = Some(Request { replaces, repeat_at });
            out.emit(Event::SnapshotNeeded { upto: self.raft.delivered });
        }
    }

    pub(super) fn compact(
        &mut self,
        tag: Tag,
        upto: Index,
        state: &Bytes,
        out: &mut OutboxOf<Self>,
    ) -> Result<(), Refusal> {
        let parts = split(state, self.raft.config.snapshot_part_bytes_max);
        self.raft.compact(tag, upto, parts, out).map_err(|(_, refusal)| refusal)
    }
}

/// Splits the application's state into the chunks of a snapshot.
pub(super) fn split(state: &Bytes, bytes_max: usize) -> Vec<Bytes> {
    let mut parts: Vec<Bytes> = state.chunks(bytes_max).map(|chunk| state.slice_ref(chunk)).collect();
    // A snapshot needs a chunk, and its last one must not look like the membership.
    if parts.last().is_none_or(|last| members::has_membership_prefix(last)) {
        parts.push(Bytes::new());
    }
    parts
}
