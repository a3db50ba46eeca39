//! Repair requests. A response can be megabytes long, so it is requested again only once it has left the link.
//!
//! A peer sends all parts of a response together, so its next digest after any of them ends the response.
//! If digests arrive but no response does, it is either lost or queued behind them. A *probe* finds out: it
//! requests a single message, and its response ends the request like any other.

use alloc::{collections::BTreeMap, sync::Arc, vec, vec::Vec};

use quorate_machine::{NodeId, OutboxOf};

use super::{
    anti_entropy::{RANGES_MAX, bounds},
    entry::{Entry, Origin},
    loss::IDLE_TICKS_MAX,
    message::Want,
    state::Broadcast,
};
use crate::{Dot, DotRange};

/// After how many ticks with digests but no response a probe is sent.
const PROBE_TICKS: [u32; 6] = [2, 4, 8, 16, 32, 48];
/// After how many such ticks a request is abandoned. A peer may be unable to answer it, but not the next one.
const ABANDON_TICKS: u32 = 64;

/// A request whose response is not complete.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Request {
    ranges: Vec<DotRange<Origin>>,
    /// Whether a part of the response has arrived.
    has_response: bool,
    /// Whether a digest of the peer has arrived since the last tick.
    has_digest: bool,
    /// The ticks at which that was so. The others do not count: a large response may have been in transit.
    unanswered_ticks: u32,
    /// The ticks since the request, or since the last part of its response.
    idle_ticks: u32,
}

impl Request {
    pub(super) fn on_data(&mut self, entries: &[Arc<Entry>]) {
        let Some(first) = entries.first() else { return };
        if self.ranges.iter().any(|range| range.contains(&first.dot)) {
            self.on_response();
        }
    }

    pub(super) const fn on_response(&mut self) {
        self.has_response = true;
        self.idle_ticks = 0;
    }
}

impl Broadcast {
    /// Advances the open requests by a tick, and returns the probes that are due.
    pub(super) fn probes(&mut self) -> BTreeMap<NodeId, Want> {
        let mut probes = BTreeMap::new();
        for (peer, mut request) in core::mem::take(&mut self.requests) {
            let Some(missing) = self.first_missing(&request) else { continue };
            if !self.is_peer(peer) || request.unanswered_ticks >= ABANDON_TICKS {
                continue;
            }

            request.idle_ticks = request.idle_ticks.saturating_add(1);
            if request.has_digest {
                request.has_digest = false;
                request.unanswered_ticks += 1;
                if PROBE_TICKS.contains(&request.unanswered_ticks) {
                    let ranges = vec![DotRange { last: missing.first, ..missing }];
                    probes.insert(peer, Want { ranges, cut: self.cut() });
                }
            }
            self.requests.insert(peer, request);
        }
        probes
    }

    /// Handles a digest of a peer. If it ends a response, requests what is still missing.
    pub(super) fn continue_repair(&mut self, from: NodeId, out: &mut OutboxOf<Self>) {
        let Some(request) = self.requests.get_mut(&from) else { return };
        if !request.has_response {
            request.has_digest = true;
            return;
        }
        let first = request.ranges.first().map(|range| bounds(*range).0);
        self.requests.remove(&from);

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
        if self.requests.values().any(|request| request.idle_ticks < IDLE_TICKS_MAX) {
            return None;
        }
        let (lacking, turn) = self.missing_ranges()?;
        let sought = *lacking.first()?;
        self.turn = self.turn.wrapping_add(1);

        let mut candidates = self.peers();
        candidates.retain(|peer| !self.requests.contains_key(peer));
        candidates.retain(|peer| self.delivered_by(*peer, sought.actor) >= sought.first.get());
        let peer = *candidates.get(turn.checked_rem(candidates.len())?)?;

        let available = |range: DotRange<Origin>| {
            let last = range.last.get().min(self.delivered_by(peer, range.actor));
            DotRange::new(range.actor, range.first.get(), last)
        };
        let ranges: Vec<_> = lacking.into_iter().filter_map(available).collect();
        self.requests.insert(peer, Request { ranges: ranges.clone(), ..Request::default() });
        Some((peer, Want { ranges, cut: self.cut() }))
    }

    /// The first requested messages that have not arrived, from any peer.
    fn first_missing(&self, request: &Request) -> Option<DotRange<Origin>> {
        request.ranges.iter().find_map(|range| self.not_received(*range).first().copied())
    }

    /// The missing ranges in the order in which to request them, and the number of complete rotations so far.
    ///
    /// Each origin's next messages come first, because a full store accepts only these. Their order rotates,
    /// because a response has a maximum size, and because some of them may be lost on all nodes.
    fn missing_ranges(&self) -> Option<(Vec<DotRange<Origin>>, usize)> {
        let delivered = self.buffer.delivered();
        let lacking = self.overdue.diff(delivered).flat_map(|range| self.not_received(range.cloned()));
        let (mut next, mut later): (Vec<_>, Vec<_>) =
            lacking.partition(|range| range.first.get() - 1 == delivered.get(&range.actor));
        if next.is_empty() {
            core::mem::swap(&mut next, &mut later);
        }

        let count = next.len();
        next.rotate_left(self.turn.checked_rem(count)?);
        next.append(&mut later);
        next.truncate(RANGES_MAX);
        Some((next, self.turn / count))
    }

    /// The parts of the range that are not delivered, on disk or being written, by themselves or in a snapshot.
    fn not_received(&self, range: DotRange<Origin>) -> Vec<DotRange<Origin>> {
        let mut covered = self.buffer.delivered().get(&range.actor);
        if let Some(snapshot) = &self.snapshot_issued {
            covered = covered.max(snapshot.cut.get(&range.actor));
        }
        let first = range.first.get().max(covered.saturating_add(1));
        let Some(range) = DotRange::new(range.actor, first, range.last.get()) else { return Vec::new() };

        let not_stored = self.not_stored(range).into_iter();
        not_stored.flat_map(|range| gaps(range, &self.pending)).collect()
    }

    /// The parts of the range that are not in the store.
    pub(super) fn not_stored(&self, range: DotRange<Origin>) -> Vec<DotRange<Origin>> {
        gaps(range, &self.store)
    }
}

/// The parts of the range that are not in `held`.
fn gaps(range: DotRange<Origin>, held: &BTreeMap<Dot<Origin>, Arc<Entry>>) -> Vec<DotRange<Origin>> {
    let (first, last) = bounds(range);
    let mut gaps = Vec::new();
    let mut from = Some(range.first.get());
    for (dot, _) in held.range(first..=last) {
        let before = from.and_then(|from| DotRange::new(range.actor, from, dot.counter.get() - 1));
        gaps.extend(before);
        from = dot.counter.get().checked_add(1);
    }
    gaps.extend(from.and_then(|from| DotRange::new(range.actor, from, range.last.get())));
    gaps
}
