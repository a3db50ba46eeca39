//! Keeps recent pushes of all nodes, and responds to requests for gaps.

use alloc::{sync::Arc, vec::Vec};
use core::time::Duration;

use quorate_machine::{OutboxOf, Time};

use super::{
    deltas::Entry,
    interval::Interval,
    message::{Delta, Message},
    round::{GapRequest, Resent},
    state::Store,
};
use crate::clock::Clock;

/// The limits of what is kept for a peer that lags. It needs a transfer for the rest.
const RECENT_BYTES_MAX: usize = 64 << 20;
const RECENT_FOR: Duration = Duration::from_secs(8);

/// A gap beyond this many times `batch_bytes` is left to a transfer, which has a window.
const BATCHES_MAX: usize = 16;

impl Store {
    /// Keeps a push that is durable on this node.
    pub(crate) fn remember(&mut self, now: Time, changes: Arc<Delta>) {
        let Some(interval) = Interval::of_push(&changes) else { return };
        let is_needed =
            self.peers.iter().any(|peer| peer.id != interval.origin.node && !peer.has_all_of(interval));
        if is_needed {
            self.recent.insert(now, interval, changes);
            self.recent.shrink_to(RECENT_BYTES_MAX);
        }
    }

    /// Drops the pushes and chunks that no peer is likely to request.
    pub(crate) fn forget_deltas(&mut self, now: Time) {
        self.forget_early_pushes();

        let is_old = |entry: &Entry| now.since(entry.added_at) >= RECENT_FOR;
        let is_everywhere = |entry: &Entry| self.peers.iter().all(|peer| peer.has_all_of(entry.interval));
        self.recent.trim(|entry| is_old(entry) || is_everywhere(entry));

        for peer in &mut self.peers {
            if let Some(upload) = &mut peer.upload {
                upload.chunks.trim(|entry| is_old(entry) || peer.known.descends(&entry.changes.seen));
            }
        }
    }

    /// Sends the deltas in a gap again. Returns `false` if this node does not have the first one.
    pub(crate) fn resend(
        &self,
        slot: usize,
        request: GapRequest,
        start: Option<&Clock>,
        out: &mut OutboxOf<Self>,
    ) -> bool {
        let Some(peer) = self.peers.get(slot) else { return false };
        let Some(gap) = request.gap(start) else { return false };
        let (deltas, transfer) = match &peer.upload {
            Some(upload) if upload.origin == gap.origin => (&upload.chunks, Some(upload.round)),
            _ => (&self.recent, None),
        };

        let long_bytes = BATCHES_MAX * self.batch_bytes();
        let entries = within(deltas.covering(gap), long_bytes);
        let is_long = deltas.covering(gap).nth(entries.len()).is_some();
        let entries = if is_long || !request.wants_all {
            within(entries.into_iter(), self.batch_bytes())
        } else {
            entries
        };

        for (nth, entry) in entries.iter().enumerate() {
            let round = Resent { transfer, is_last: nth + 1 == entries.len(), is_long }.round();
            // The delta shows an earlier state, which must not count towards a read quorum.
            let message = Message::Answer { round, vouches: false, changes: entry.changes.clone() };
            out.send(peer.id, peer.notice.attach(message));
        }
        !entries.is_empty()
    }
}

/// The first entries that fit, but at least one.
fn within<'a>(entries: impl Iterator<Item = &'a Entry>, bytes_max: usize) -> Vec<&'a Entry> {
    let mut taken = Vec::new();
    let mut bytes = 0;
    for entry in entries {
        bytes += entry.changes.bytes();
        if bytes > bytes_max && !taken.is_empty() {
            break;
        }
        taken.push(entry);
    }
    taken
}
