//! The state of a node's catch-up: from which node it fetches, what it has requested, and which chunks of a
//! snapshot have arrived.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{Aside, NodeId, Time};

use super::{
    catch_up::Request,
    config::Config,
    id::{Index, LogId},
    snapshot::Assembly,
};
use crate::shared::identity::Peer;

/// What this node is fetching from others.
#[derive(Clone, Debug, Default)]
pub(crate) struct Download {
    partial: Option<Partial>,
    fetch: Option<Fetch>,
    source: Option<Source>,
}

/// A snapshot that is being fetched. Always from one node and WAL, because others may have split theirs differently.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Partial {
    from: Peer,
    last: LogId,
    /// When its first chunk arrived.
    since: Aside<Time>,
    /// Whether the sender has dropped the previous snapshot in mid-transfer, as it does in a crash. Then any
    /// other sender is preferred.
    is_restarted: bool,
    held: Assembly,
}

impl Partial {
    /// The chunks that have arrived.
    pub(crate) const fn held(&self) -> &Assembly {
        &self.held
    }

    fn is_of(&self, from: Peer, last: LogId) -> bool {
        self.from == from && self.last == last
    }
}

/// The latest request, which is not retransmitted before its response is overdue.
#[derive(Clone, Copy, Debug)]
struct Fetch {
    to: Peer,
    request: Request,
    at: Time,
}

/// The node from which this one last received missing data. It retains its log for this node, whereas another
/// would resend the same data, or begin another snapshot.
#[derive(Clone, Copy, Debug)]
struct Source {
    node: Peer,
    contact_at: Time,
    /// Until then, more of its responses are expected.
    busy_until: Time,
}

impl Download {
    /// The snapshot that is being fetched.
    pub(crate) const fn partial(&self) -> Option<&Partial> {
        self.partial.as_ref()
    }

    /// The node from which this one last received missing data.
    pub(crate) fn source(&self) -> Option<Peer> {
        self.source.map(|source| source.node)
    }

    /// Whether more responses of the source are expected.
    pub(crate) fn is_source_busy(&self, now: Time) -> bool {
        self.source.is_some_and(|source| now < source.busy_until)
    }

    /// Whether `node` should replace a sender that has dropped a snapshot in mid-transfer.
    pub(crate) fn prefers(&self, node: Peer) -> bool {
        self.partial.as_ref().is_some_and(|partial| partial.is_restarted && partial.from != node)
    }

    /// The sender of the incomplete snapshot, unless it has been unresponsive for two election timeouts and a
    /// quarter of the time that the transfer has taken.
    pub(crate) fn snapshot_source(&self, now: Time, config: &Config) -> Option<Peer> {
        let partial = self.partial.as_ref()?;
        let source = self.source.filter(|source| source.node == partial.from)?;
        let invested = source.contact_at.since(*partial.since);
        let patience = config.election_timeout.saturating_mul(2).saturating_add(invested / 4);
        if now.since(source.contact_at) < patience { Some(source.node) } else { None }
    }

    /// The node that has sent something new within the longest election timeout, unless another one is
    /// preferred.
    pub(crate) fn recent_source(&self, now: Time, config: &Config) -> Option<Peer> {
        let recent = config.election_timeout.saturating_mul(2);
        let is_reliable = self.partial.as_ref().is_none_or(|partial| !partial.is_restarted);
        let source = self.source?;
        if is_reliable && now.since(source.contact_at) <= recent { Some(source.node) } else { None }
    }

    /// This node cannot accept more at the moment. That is not the source's fault, so it does not time out.
    pub(crate) fn keep_source(&mut self, now: Time, node: Peer) {
        let Some(source) = &mut self.source else { return };
        if source.node == node {
            source.contact_at = now;
        }
    }

    /// `node` has sent a chunk or new entries. If `more` will follow, waits twice as long as this response
    /// took, so that a slow link is not filled with duplicates. Returns when that wait ends.
    pub(crate) fn on_progress(&mut self, now: Time, node: Peer, more: bool, config: &Config) -> Time {
        let before = self.source.filter(|source| source.node == node);
        let took = before.map_or(Duration::ZERO, |source| now.since(source.contact_at));
        let patience = took.clamp(config.heartbeat, config.election_timeout).saturating_mul(2);
        let busy_until = if more { now + patience } else { now };

        self.source = Some(Source { node, contact_at: now, busy_until });
        busy_until
    }

    /// Whether the same request was sent to this node, and its response is not overdue yet.
    pub(crate) fn awaits(&self, now: Time, to: Peer, request: Request, config: &Config) -> bool {
        let Some(fetch) = self.fetch else { return false };
        let patience = config.heartbeat.saturating_mul(2);
        fetch.to == to && fetch.request == request && now < fetch.at + patience
    }

    /// Whether the latest request was sent to another node than this one, and its response is not overdue yet.
    pub(crate) fn awaits_other(&self, now: Time, node: NodeId, config: &Config) -> bool {
        let Some(fetch) = self.fetch else { return false };
        fetch.to.node != node && self.awaits(now, fetch.to, fetch.request, config)
    }

    pub(crate) const fn on_requested(&mut self, now: Time, to: Peer, request: Request) {
        self.fetch = Some(Fetch { to, request, at: now });
    }

    /// The last entry of the incomplete snapshot and the number of its chunks, if `node` is its sender.
    pub(crate) fn held_from(&self, node: Peer) -> Option<(LogId, u32)> {
        let partial = self.partial.as_ref()?;
        if partial.from == node { Some((partial.last, partial.held.count())) } else { None }
    }

    /// Whether a chunk of the snapshot up to `last` begins a transfer. An incomplete snapshot is replaced only if
    /// its sender has dropped a snapshot, or is unresponsive.
    pub(crate) fn is_begun_by(&self, now: Time, from: Peer, last: LogId, part: u32, config: &Config) -> bool {
        let Some(partial) = &self.partial else { return true };
        if part != 0 || partial.is_of(from, last) {
            return false;
        }

        let has_dropped =
            if partial.from == from { partial.last.index < last.index } else { partial.is_restarted };
        has_dropped || self.snapshot_source(now, config).is_none()
    }

    pub(crate) fn begin_snapshot(&mut self, now: Time, from: Peer, last: LogId) {
        let since = Aside::new(now);
        let held = Assembly::new(Vec::new());
        let is_restarted = self.partial.as_ref().is_some_and(|partial| partial.from == from);
        self.partial = Some(Partial { from, last, since, is_restarted, held });
    }

    /// The chunks of the incomplete snapshot, if that is the one of `from` up to `last`.
    pub(crate) fn chunks_of(&mut self, from: Peer, last: LogId) -> Option<&mut Assembly> {
        let partial = self.partial.as_mut()?;
        if partial.is_of(from, last) { Some(&mut partial.held) } else { None }
    }

    /// Ends the transfer of a snapshot whose chunks have all arrived.
    pub(crate) fn take_chunks(&mut self) -> Vec<Bytes> {
        self.partial.take().map_or_default(|partial| partial.held.into_chunks())
    }

    /// Frees an incomplete snapshot if the log is now committed up to its last entry.
    #[inline]
    pub(crate) fn on_committed(&mut self, committed: Index) {
        if self.partial.as_ref().is_some_and(|partial| partial.last.index <= committed) {
            self.partial = None;
        }
    }

    pub(crate) fn check(&self, committed: Index) {
        if let Some(partial) = &self.partial {
            partial.held.check();
            assert!(partial.last.index > committed, "obsolete chunks are kept");
        }
    }
}
