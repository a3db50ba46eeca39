//! Catching up: a node that lacks entries fetches them from any node that has them. Committed entries never
//! change, so it does not matter which node sends them.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{Aside, NodeId, OutboxOf, Time};

use super::{
    entry::Entries,
    epoch::Epoch,
    id::{Index, LogId},
    message::{Body, chunk_bound},
    snapshot::{Assembly, Snapshot},
    state::{Log, State},
};

/// How many snapshot chunks are sent per request. The receiver then requests more.
pub(crate) const CHUNKS_PER_REQUEST: u32 = 16;

/// A snapshot that is being fetched. Always from one node, because others may have split theirs differently.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Partial {
    from: NodeId,
    last: LogId,
    /// When its first chunk arrived.
    since: Aside<Time>,
    /// Whether the sender has dropped the previous snapshot in mid-transfer, as it does in a crash. Then any
    /// other sender is preferred.
    is_restarted: bool,
    pub(crate) held: Assembly,
}

/// The latest request, which is not retransmitted before its response is overdue.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fetch {
    to: NodeId,
    after: Index,
    held: Option<(LogId, u32)>,
    at: Time,
}

/// The node from which this one last received missing data. It retains its log for this node, whereas another
/// would resend the same data, or begin another snapshot.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Source {
    node: NodeId,
    contact_at: Time,
    /// Until then, more of its responses are expected.
    busy_until: Time,
}

impl Log {
    /// Requests the entries after this node's log from `to`, unless another transfer is in progress.
    pub(crate) fn fetch(&mut self, now: Time, to: NodeId, out: &mut OutboxOf<Self>) {
        if self.is_installing() {
            return self.report_installing(now, out);
        }
        if self.partial.as_ref().is_some_and(|partial| partial.is_restarted && partial.from != to) {
            return self.request(now, to, out);
        }
        // A candidate needs the entries of one particular node.
        let is_bound = self.partial.is_some() || !matches!(self.state, State::Candidate(_));
        if !(is_bound && self.source.is_some_and(|source| now < source.busy_until)) {
            self.request(now, self.snapshot_source(now).unwrap_or(to), out);
        }
    }

    /// Whether a fetched snapshot is not on disk yet. With a slow disk, further ones would pile up in memory.
    pub(crate) fn is_installing(&self) -> bool {
        self.disk.log < self.slots.base().index
    }

    /// A disk may be far slower than the link, and reports no progress. So this asks the node that will send
    /// the entries after the snapshot to retain them.
    #[cold]
    pub(crate) fn report_installing(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        if let Some(node) = self.leader.or(self.source.map(|source| source.node)) {
            self.keep_source(now, node);
            self.send(node, Body::Nudge, out);
        }
    }

    /// This node cannot accept more at the moment. That is not the source's fault, so it does not time out.
    fn keep_source(&mut self, now: Time, node: NodeId) {
        if let Some(source) = self.source.as_mut().filter(|source| source.node == node) {
            source.contact_at = now;
        }
    }

    /// The sender of the incomplete snapshot, unless it has been unresponsive for two election timeouts and a
    /// quarter of the time that the transfer has taken.
    fn snapshot_source(&self, now: Time) -> Option<NodeId> {
        let partial = self.partial.as_ref()?;
        let source = self.source.filter(|source| source.node == partial.from)?;
        let invested = source.contact_at.since(*partial.since);
        let patience = self.config.election_timeout.saturating_mul(2).saturating_add(invested / 4);
        (now.since(source.contact_at) < patience).then_some(source.node)
    }

    /// The node that has sent something new within the longest election timeout, unless another one is
    /// preferred.
    pub(crate) fn recent_source(&self, now: Time) -> Option<NodeId> {
        let recent = self.config.election_timeout.saturating_mul(2);
        let is_reliable = self.partial.as_ref().is_none_or(|partial| !partial.is_restarted);
        self.source
            .filter(|source| is_reliable && now.since(source.contact_at) <= recent)
            .map(|source| source.node)
    }

    /// `node` has sent a chunk or new entries. If `more` will follow, waits twice as long as this response
    /// took, so that a slow link is not filled with duplicates.
    fn on_source_progress(&mut self, now: Time, node: NodeId, more: bool) {
        let before = self.source.filter(|source| source.node == node);
        let took = before.map_or(Duration::ZERO, |source| now.since(source.contact_at));
        let patience = took.clamp(self.config.heartbeat, self.config.election_timeout).saturating_mul(2);
        let busy_until = if more { now + patience } else { now };
        self.source = Some(Source { node, contact_at: now, busy_until });
        if more && self.own_slot.is_none() && self.recent_source(now).is_some() {
            self.election_at = busy_until; // no heartbeat reminds this node to retry
        }
    }

    /// Frees an incomplete snapshot if the log is already committed up to its last entry.
    #[cold]
    pub(crate) fn drop_obsolete_chunks(&mut self) {
        self.partial.take_if(|partial| partial.last.index <= self.committed);
    }

    fn request(&mut self, now: Time, to: NodeId, out: &mut OutboxOf<Self>) {
        let after = self.known_from(to);
        let partial = self.partial.as_ref().filter(|partial| partial.from == to);
        let held = partial.map(|partial| (partial.last, partial.held.count()));
        let patience = self.config.heartbeat.saturating_mul(2);
        let same = |fetch: &Fetch| (fetch.to, fetch.after, fetch.held) == (to, after, held);
        if self.fetch.is_some_and(|fetch| same(&fetch) && now < fetch.at + patience) {
            return;
        }
        self.fetch = Some(Fetch { to, after, held, at: now });
        self.send(to, Body::Fetch { after, held }, out);
    }

    /// Up to where this node's log is known to equal that of `other`.
    fn known_from(&self, other: NodeId) -> Index {
        match &self.state {
            State::Follower(following) if self.leader == Some(other) => following.matched,
            State::Candidate(candidate) if candidate.fetches_from(other) => candidate.fetched(),
            State::Follower(_) | State::PreCandidate(_) | State::Candidate(_) | State::Leader(_) => {
                Index::ZERO
            }
        }
        .max(self.committed)
    }

    /// Fetches from a node with a higher commit index, unless this node's own leader will send the entries.
    pub(crate) fn fetch_committed(
        &mut self,
        now: Time,
        from: NodeId,
        committed: Index,
        out: &mut OutboxOf<Self>,
    ) {
        let waits =
            matches!(self.state, State::Follower(_) | State::PreCandidate(_)) && self.leader.is_none();
        if waits && committed > self.committed {
            self.fetch(now, from, out);
        }
    }

    /// Accepts the entries that are committed at the sender. A candidate that is adopting the sender's log
    /// accepts uncommitted ones, too.
    pub(crate) fn on_fetched(
        &mut self,
        now: Time,
        (from, committed): (NodeId, Index),
        (prev, entries): (LogId, Entries),
        copies_vote: bool,
        out: &mut OutboxOf<Self>,
    ) {
        let end = prev.index.plus(entries.len() as u64);
        let copies = copies_vote && matches!(&self.state, State::Candidate(it) if it.fetches_from(from));
        if !self.is_valid_accept(prev, &entries) {
            self.counters.nonsense += 1;
            return;
        }
        if matches!(self.state, State::Leader(_)) || !self.matches(prev) || (!copies && end > committed) {
            self.counters.stale += 1;
            return;
        }
        if self.write(prev.index, entries, committed, out).is_none() {
            return self.keep_source(now, from);
        }
        let (epoch, is_new) = (self.epoch(), committed.min(end) > self.committed);
        self.advance_commit(now, committed.min(end), out);
        if copies && self.epoch() == epoch {
            return self.on_log_fetched(now, from, end, out);
        }
        if !is_new || matches!(self.state, State::Candidate(_)) {
            return self.fetch_committed(now, from, committed, out);
        }
        // A node's own leader sends the remaining entries without a request.
        let more = committed > end && self.leader != Some(from);
        self.on_source_progress(now, from, more);
        if more {
            self.request(now, from, out);
        }
    }

    pub(crate) fn on_part(
        &mut self,
        now: Time,
        (from, committed): (NodeId, Index),
        (last, epoch): (LogId, Epoch),
        (part, parts, bytes): (u32, u32, Bytes),
        out: &mut OutboxOf<Self>,
    ) {
        let fits = chunk_bound(&epoch.voters, &bytes) <= self.config.batch_bytes_max;
        if part >= parts || !fits || last.index > committed || last.index == Index::END {
            self.counters.nonsense += 1;
            return;
        }
        if last.index <= self.committed || matches!(self.state, State::Leader(_)) || self.is_installing() {
            return;
        }
        let same = |partial: &Partial| partial.from == from && partial.last == last;
        // Another snapshot replaces an incomplete one only if that one's sender has dropped a snapshot, or is
        // unresponsive.
        let is_over = |partial: &Partial| {
            let is_over =
                if partial.from == from { partial.last.index < last.index } else { partial.is_restarted };
            is_over || self.snapshot_source(now).is_none()
        };
        if self.partial.as_ref().is_none_or(|partial| part == 0 && !same(partial) && is_over(partial)) {
            let (since, held) = (Aside::new(now), Assembly::new(Vec::new()));
            let is_restarted = self.partial.as_ref().is_some_and(|partial| partial.from == from);
            self.partial = Some(Partial { from, last, since, is_restarted, held });
        }
        if self.refuses_snapshot().is_some() {
            return;
        }
        let Some(partial) = self.partial.as_mut().filter(|partial| same(partial)) else { return };
        let held = partial.held.count();
        partial.held.insert(part, bytes, CHUNKS_PER_REQUEST as usize);
        let count = partial.held.count();
        if count == parts {
            let parts = self.partial.take().map(|partial| partial.held.into_chunks()).unwrap_or_default();
            self.install(Snapshot::new(last, self.epoch_to_install(epoch), parts), out);
            self.advance_commit(now, last.index, out);
        }
        self.on_source_progress(now, from, count < parts || self.leader != Some(from));
        if count == parts || count / CHUNKS_PER_REQUEST > held / CHUNKS_PER_REQUEST {
            self.request(now, from, out);
        }
    }
}
