//! Serving nodes that catch up. A node sends what is committed, or its snapshot, and keeps what a transfer
//! still needs.

use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

use quorate_machine::{NodeId, OutboxOf, Time};

use super::{
    catch_up::CHUNKS_PER_REQUEST,
    entry::Entries,
    id::{Index, LogId},
    message::{Body, Header},
    snapshot::Snapshot,
    state::{Log, State},
};
use crate::shared::retention::{Compaction, Position, Retention};

/// The nodes that catch up from this one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Serving {
    retention: Retention,
    /// The snapshot that each is receiving. It may be older than the latest one, but the log has the entries
    /// after it.
    transfers: Vec<(NodeId, Snapshot)>,
}

impl Serving {
    fn end_transfer(&mut self, to: NodeId) -> Option<Snapshot> {
        let place = self.transfers.iter().position(|(node, _)| *node == to)?;
        let (_, snapshot) = self.transfers.remove(place);
        Some(snapshot)
    }

    /// The last index of the snapshot that this node was sent.
    pub(crate) fn snapshot_sent_to(&self, node: NodeId) -> Option<Index> {
        self.transfers.iter().find(|(to, _)| *to == node).map(|(_, snapshot)| snapshot.last.index)
    }

    /// The log begins after `base` now. Drops the snapshots that the log no longer continues, and those of
    /// receivers that have stalled.
    pub(crate) fn prune(&mut self, base: Index) {
        let retention = &self.retention;
        self.transfers.retain(|(node, snapshot)| snapshot.last.index >= base && retention.contains(*node));
    }

    pub(crate) fn digest(&self, mut hasher: &mut dyn Hasher) {
        self.transfers.hash(&mut hasher);
    }
}

impl Log {
    /// Responds to a request for the entries after `after`, or for a snapshot if they are compacted. `held`
    /// names the snapshot of which the requester has chunks, and their number. `copies_vote`: the requester
    /// is a candidate that adopts this log, so it gets uncommitted entries, too.
    pub(crate) fn on_fetch(
        &mut self,
        now: Time,
        header: Header,
        after: Index,
        held: Option<(LogId, u32)>,
        copies_vote: bool,
        out: &mut OutboxOf<Self>,
    ) {
        let Header { from, epoch, committed, .. } = header;
        let base = self.slots.base().index;
        if self.own_slot.is_none() && after > self.committed.min(self.disk.log) {
            // A membership change waits for a joining node that is up but behind.
            self.send(from, Body::Nudge, out);
        }
        if epoch > self.epoch() {
            self.fetch(now, from, out);
            return;
        }

        if after >= base {
            self.serving.end_transfer(from);
            if committed < self.committed {
                self.serving.retention.observe(now, from, Position::in_log(after.0));
            } else {
                self.serving.retention.release(from); // it has caught up, or only probes
            }
        }

        if epoch == self.epoch() {
            let resends_as_leader = self.rewind(now, from, after);
            if resends_as_leader {
                return;
            }
        }
        if self.durable_epoch < self.epoch() {
            return; // the requester would rely on this node to stay in its epoch
        }

        // A membership change probes with an old index, although its node needs no snapshot.
        if after.max(committed) < base {
            self.send_chunks(now, from, held, out);
            return;
        }

        let after = after.max(base);
        let last = if copies_vote { self.slots.last_sealed() } else { self.committed };
        // A response shows that this node has the log up to `after` on disk. A membership change waits for
        // that.
        if after > last.min(self.disk.log) {
            return;
        }

        let Some(prev) = self.slots.id_at(after) else { return };
        // Each response costs a round trip, so it is as large as a message may be.
        let entries = Entries(self.slots.slice_within(after.next(), last, self.slots.limits()));
        self.send(from, Body::Fetched { prev, entries }, out);
    }

    /// `node` is up and has the log up to `committed`. It may be writing a snapshot, so this counts as
    /// progress. Only the byte limit bounds what a hung disk costs.
    pub(crate) fn keep_log_for(&mut self, now: Time, node: NodeId, committed: Index) {
        if (self.slots.base().index..self.committed).contains(&committed) {
            self.serving.retention.release(node);
            self.serving.retention.observe(now, node, Position::in_log(committed.0));
        }
    }

    /// Continues the snapshot of which the receiver holds chunks, if this node still has it. Otherwise begins
    /// the latest one.
    fn send_chunks(&mut self, now: Time, to: NodeId, held: Option<(LogId, u32)>, out: &mut OutboxOf<Self>) {
        let held_of = |snapshot: &Snapshot| match held {
            Some((last, chunks)) if last == snapshot.last => Some(chunks),
            Some(_) | None => None,
        };
        let begun = self.serving.end_transfer(to).filter(|snapshot| held_of(snapshot).is_some());
        let Some(snapshot) = begun.or_else(|| self.snapshot.clone()) else { return };

        let last = snapshot.last;
        let parts = snapshot.count();
        let held = held_of(&snapshot).unwrap_or(0);
        let epoch = self.epoch_to_send(&snapshot.epoch);
        let chunks = snapshot.parts().iter().skip(held as usize).take(CHUNKS_PER_REQUEST as usize);
        for (part, bytes) in (held..parts).zip(chunks) {
            self.send(to, Body::Part { last, epoch: epoch.clone(), part, parts, bytes: bytes.clone() }, out);
        }

        self.serving.retention.observe(now, to, Position::in_snapshot(last.index.0, held));
        self.serving.transfers.push((to, snapshot));
    }

    /// Removes the entries that a new snapshot up to `last` includes, except the latest ones and those still
    /// needed by a node that is catching up.
    pub(crate) fn trim_log(&mut self, last: Index, snapshot_bytes: usize) {
        let now = self.clock.latest();
        let retention = &mut self.serving.retention;

        // A follower fetches only until its leader takes over. Then its progress shows in what it accepts.
        if let State::Leader(leading) = &self.state {
            for (node, peer) in self.epochs.current().voters.ids().iter().zip(&leading.peers) {
                if retention.contains(*node) {
                    retention.observe(now, *node, Position::in_log(peer.accepted.0));
                }
            }
        }

        let compaction = Compaction {
            base: self.slots.base().index.0,
            last: last.0,
            snapshot_bytes,
            log_keep_entries: self.config.log_keep_entries,
            log_bytes_max: self.config.log_bytes_max,
            election_timeout: self.config.election_timeout,
        };
        let base = Index(retention.compact(now, compaction, |after| self.slots.bytes_after(Index(after))));
        self.slots.compact(base);
    }
}
