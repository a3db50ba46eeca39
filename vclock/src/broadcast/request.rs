//! Repair requests. A response can be megabytes long, so it is requested again only once it has left the link.
//!
//! A peer sends all parts of a response together, so its next digest after any of them ends the response.
//! If digests arrive but no response does, it is either lost or queued behind them. A *probe* finds out: it
//! requests only the first message of a gap, and its response ends the request like any other.
//!
//! Missing messages may also be merely late. So a long gap is requested in growing steps (slow start), and
//! duplicates make the node more careful.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};
use core::hash::{Hash, Hasher};

use quorate_machine::{Aside, NodeId, OutboxOf};

use super::{
    anti_entropy::RANGES_MAX,
    entry::{Entry, Origin, bounds, entry_bytes},
    loss::IDLE_TICKS_MAX,
    message::Want,
    state::Broadcast,
};
use crate::{Dot, DotRange};

/// After how many ticks with digests but no response a probe is sent.
const PROBE_TICKS: [u32; 6] = [2, 4, 8, 16, 32, 48];
/// For this many ticks after a request, a probe is sent at each one, unless that is likely to be expensive.
const EAGER_TICKS: u32 = 8;
/// After how many such ticks a request is abandoned. A peer may be unable to answer it, but not the next one.
const ABANDON_TICKS: u32 = 64;

/// How many messages of a gap are requested at first, and by what factor a complete response raises that.
pub(super) const RANGE_MIN: u64 = 2;
const RANGE_GROWTH: u64 = 4;
/// After a complete response, this much is requested even if the messages are small.
const RANGE_BYTES: usize = 256 << 10;

/// For how many ticks each duplicate suspends the eager probes, and all of them together.
const CAREFUL_TICKS: u32 = 2;
const CAREFUL_TICKS_MAX: u32 = 20;

/// How much this node dares to request, given the outcome of its recent requests.
#[derive(Clone, Debug, Hash)]
struct Caution {
    /// The maximum number of messages that are requested of each gap.
    range_max: u64,
    careful_ticks: u32,
}

/// A request whose response is not complete.
#[derive(Clone, Debug, Default, Hash)]
struct Request {
    ranges: Vec<DotRange<Origin>>,
    /// Whether a part of the response has arrived.
    has_response: bool,
    /// Whether a digest of the peer has arrived since the last tick. A duplicate counts, because it also shows
    /// that the link works. This only times the probes.
    has_digest: Aside<bool>,
    /// The ticks at which that was so. The others do not count: a large response may have been in transit.
    unanswered_ticks: u32,
    /// The ticks since the request, or since the last part of its response.
    idle_ticks: u32,
}

impl Request {
    fn has(&self, dot: &Dot<Origin>) -> bool {
        self.ranges.iter().any(|range| range.contains(dot))
    }

    const fn on_response(&mut self) {
        self.has_response = true;
        self.idle_ticks = 0;
    }
}

/// The open requests, and what decides the next one.
#[derive(Clone, Debug)]
pub(super) struct Requests {
    open: BTreeMap<NodeId, Request>,
    /// The number of requests so far; it selects the next peer to ask.
    turn: usize,
    caution: Caution,
}

impl Requests {
    pub(super) fn new() -> Self {
        Self { open: BTreeMap::new(), turn: 0, caution: Caution { range_max: RANGE_MIN, careful_ticks: 0 } }
    }

    /// Whether this node waits for a response of the peer.
    pub(super) fn is_open(&self, peer: NodeId) -> bool {
        self.open.contains_key(&peer)
    }

    /// Whether a peer has left a request unanswered for so long that the others are asked.
    pub(super) fn is_stalled(&self) -> bool {
        self.open.values().any(|request| request.idle_ticks >= IDLE_TICKS_MAX)
    }

    pub(super) fn is_requested(&self, dot: &Dot<Origin>) -> bool {
        self.open.values().any(|request| request.has(dot))
    }

    /// Forgets the request to a peer that has started a new incarnation.
    pub(super) fn cancel(&mut self, peer: NodeId) {
        self.open.remove(&peer);
    }

    /// Counts the messages as a part of the peer's response if the first was requested.
    pub(super) fn on_data(&mut self, from: NodeId, entries: &[Arc<Entry>]) {
        let Some(request) = self.open.get_mut(&from) else { return };
        if entries.first().is_some_and(|first| request.has(&first.dot)) {
            request.on_response();
        }
    }

    pub(super) fn on_snapshot(&mut self, from: NodeId) {
        if let Some(request) = self.open.get_mut(&from) {
            request.on_response();
        }
    }

    pub(super) fn on_duplicate(&mut self) {
        self.caution.range_max = RANGE_MIN;
        self.caution.careful_ticks = CAREFUL_TICKS_MAX.min(self.caution.careful_ticks + CAREFUL_TICKS);
    }

    pub(super) fn digest_open(&self, mut hasher: &mut dyn Hasher) {
        self.open.hash(&mut hasher);
    }

    pub(super) fn digest_next(&self, mut hasher: &mut dyn Hasher) {
        (self.turn, &self.caution).hash(&mut hasher);
    }
}

impl Broadcast {
    /// Advances the open requests by a tick, and returns the probes that are due.
    pub(super) fn probes(&mut self) -> BTreeMap<NodeId, Want> {
        self.requests.caution.careful_ticks = self.requests.caution.careful_ticks.saturating_sub(1);

        let mut probes = BTreeMap::new();
        for (peer, mut request) in core::mem::take(&mut self.requests.open) {
            let missing = self.still_missing(&request);
            if missing.is_empty() || !self.is_peer(peer) || request.unanswered_ticks >= ABANDON_TICKS {
                self.end_request(&request);
                continue;
            }

            request.idle_ticks = request.idle_ticks.saturating_add(1);
            if let Some(probe) = self.probe(&mut request, missing) {
                probes.insert(peer, probe);
            }
            self.requests.open.insert(peer, request);
        }
        probes
    }

    fn probe(&self, request: &mut Request, mut ranges: Vec<DotRange<Origin>>) -> Option<Want> {
        let has_digest = core::mem::take(&mut *request.has_digest);
        if has_digest {
            request.unanswered_ticks += 1;
        }

        // A node that has nothing of an origin may be new, and then each response is a snapshot.
        let may_need_snapshot = ranges.iter().any(|range| self.buffer.delivered().get(&range.actor) == 0);
        let is_recent = !request.has_response && request.idle_ticks <= EAGER_TICKS;
        let is_eager = is_recent && self.requests.caution.careful_ticks == 0 && !may_need_snapshot;
        if !is_eager {
            if !has_digest || !PROBE_TICKS.contains(&request.unanswered_ticks) {
                return None;
            }
            ranges.truncate(1);
        }

        for range in &mut ranges {
            range.last = range.first;
        }
        Some(Want { ranges, cut: self.snapshots.cut() })
    }

    /// Handles a digest of a peer. If it ends a response, requests what is still missing.
    pub(super) fn continue_repair(&mut self, from: NodeId, out: &mut OutboxOf<Self>) {
        let Some(request) = self.requests.open.get_mut(&from) else { return };
        if !request.has_response {
            *request.has_digest = true;
            return;
        }
        let first = request.ranges.first().map(|range| bounds(*range).0);
        if let Some(request) = self.requests.open.remove(&from) {
            self.end_request(&request);
        }

        // A full store drops the response. Then the next attempt waits for a tick.
        if !first.is_some_and(|dot| self.has_entry(&dot)) {
            return;
        }
        if let Some((peer, want)) = self.next_request() {
            self.send_digest(peer, true, Some(want), out);
        }
    }

    /// Opens a request for the overdue messages, unless a response is still expected. The peers take turns.
    pub(super) fn next_request(&mut self) -> Option<(NodeId, Want)> {
        if self.requests.open.values().any(|request| request.idle_ticks < IDLE_TICKS_MAX) {
            return None;
        }
        let Some((lacking, turn)) = self.missing_ranges() else {
            self.requests.caution.range_max = RANGE_MIN;
            return None;
        };
        let sought = *lacking.first()?;
        self.requests.turn = self.requests.turn.wrapping_add(1);

        let mut candidates = self.peers();
        candidates.retain(|peer| !self.requests.is_open(*peer));
        candidates.retain(|peer| self.delivered_by(*peer, sought.actor) >= sought.first.get());
        // A contact may have been removed, and its snapshot may include messages that the members ignore.
        if candidates.iter().any(|peer| self.members.contains(*peer)) {
            candidates.retain(|peer| self.members.contains(*peer));
        }
        let peer = *candidates.get(turn.checked_rem(candidates.len())?)?;

        let available = |range: DotRange<Origin>| {
            let dared = range.first.get().saturating_add(self.requests.caution.range_max - 1);
            let last = range.last.get().min(self.delivered_by(peer, range.actor)).min(dared);
            DotRange::new(range.actor, range.first.get(), last)
        };
        let ranges: Vec<_> = lacking.into_iter().filter_map(available).collect();
        self.requests.open.insert(peer, Request { ranges: ranges.clone(), ..Request::default() });
        Some((peer, Want { ranges, cut: self.snapshots.cut() }))
    }

    /// Sets the size of the next request from how much of this one has arrived.
    fn end_request(&mut self, request: &Request) {
        let Some(longest) = request.ranges.iter().max_by_key(|range| range.len()) else { return };
        let missing = self.still_missing(request).into_iter().filter(|range| range.actor == longest.actor);
        let missing = missing.map(|range| range.len()).fold(0, u64::saturating_add);
        if missing > 0 {
            self.requests.caution.range_max = longest.len().saturating_sub(missing).max(RANGE_MIN);
            return;
        }

        let (first, _) = bounds(*longest);
        let example = self.store.get(&first);
        let by_size = example.map_or(0, |entry| RANGE_BYTES / entry_bytes(entry));
        self.requests.caution.range_max = longest.len().saturating_mul(RANGE_GROWTH).max(by_size as u64);
    }

    /// The requested messages that have not arrived, from any peer.
    fn still_missing(&self, request: &Request) -> Vec<DotRange<Origin>> {
        request.ranges.iter().flat_map(|range| self.not_received(*range)).take(RANGES_MAX).collect()
    }

    /// The missing ranges in the order in which to request them, and the number of complete rotations so far.
    ///
    /// Each origin's next messages come first, because a full store accepts only these. Their order rotates,
    /// because a response has a maximum size, and because some of them may be lost on all nodes.
    fn missing_ranges(&self) -> Option<(Vec<DotRange<Origin>>, usize)> {
        let delivered = self.buffer.delivered();
        let lacking =
            self.losses.overdue().diff(delivered).flat_map(|range| self.not_received(range.cloned()));
        let (mut next, mut later): (Vec<_>, Vec<_>) =
            lacking.partition(|range| range.first.get() - 1 == delivered.get(&range.actor));
        if next.is_empty() {
            core::mem::swap(&mut next, &mut later);
        }

        let count = next.len();
        next.rotate_left(self.requests.turn.checked_rem(count)?);
        next.append(&mut later);
        next.truncate(RANGES_MAX);
        Some((next, self.requests.turn / count))
    }

    /// The parts of the range that are not delivered, on disk or being written, by themselves or in a snapshot.
    fn not_received(&self, range: DotRange<Origin>) -> Vec<DotRange<Origin>> {
        let mut covered = self.buffer.delivered().get(&range.actor);
        if let Some(snapshot) = self.snapshots.issued() {
            covered = covered.max(snapshot.cut.get(&range.actor));
        }
        let first = range.first.get().max(covered.saturating_add(1));
        let Some(range) = DotRange::new(range.actor, first, range.last.get()) else { return Vec::new() };
        self.store.not_held(range)
    }
}
