//! Finds the writes that peers have and this node lacks, and requests them.
//!
//! Each peer is asked for whatever its own messages depend on, unless enough others are (`sources.rs`). So the
//! progress between two nodes depends on a third one only briefly, and in a cluster of three not at all.

use alloc::{sync::Arc, vec::Vec};
use core::time::Duration;

use quorate_machine::{OutboxOf, Time};

use super::{
    gaps::{GAPS_MAX, GapRequests},
    interval::Interval,
    message::Delta,
    push::ACK_TIMEOUT,
    round::{GapRequest, Resent},
    state::{Peer, Store},
};
use crate::clock::Clock;

/// How often a node that waits for writes checks its progress, unless `compare_every` is shorter.
const CHECK_EVERY: Duration = Duration::from_millis(100);

impl Peer {
    pub(super) fn gap_requests(&self) -> [&GapRequests; 2] {
        [&self.own_gaps, &self.relayed_gaps]
    }

    /// Its responses cannot fill the gaps, so a transfer must.
    fn abandon_gap_requests(&mut self) {
        self.fall_back_to_transfer();
        self.own_gaps = GapRequests::default();
        self.relayed_gaps = GapRequests::default();
    }
}

impl Store {
    /// Requests the gaps that are overdue, starts a transfer if one is needed, and keeps a timer running while
    /// any writes are missing.
    pub(crate) fn repair(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        if self.rounds.is_unused() {
            // The process has just started. Any other sender would discard the chunks on disk.
            if let Some(slot) = self.interrupted_sender() {
                self.start_download(now, slot, out);
            }
        }

        let is_idle = |peer: &Peer| peer.inbox.waits_since().is_none();
        let lacks_nothing = self.download.is_none() && self.peers.iter().all(is_idle);
        if lacks_nothing && self.check_at.is_none() {
            return; // the usual case
        }

        for slot in 0..self.peers.len() {
            self.request_pushes(now, slot, out);
        }
        self.request_lost_chunks(now, out);
        if self.download.is_none()
            && let Some(slot) = self.choose_sender(now)
        {
            self.start_download(now, slot, out);
        }

        let of_peers = self.peers.iter().flat_map(Peer::gap_requests);
        let of_download = self.download.iter().map(|download| &download.gaps);
        self.request_at = of_peers.chain(of_download).filter_map(GapRequests::deadline).min();
        if lacks_nothing {
            self.check_at = None;
        } else if self.check_at.is_none() {
            self.check_at = Some(now + self.check_every());
        }
    }

    pub(crate) fn check_every(&self) -> Duration {
        CHECK_EVERY.min(self.config.compare_every)
    }

    /// Of the peers that could send a transfer, the one whose inbox has waited longest. An author of the missing
    /// writes has a head start, because it pauses its pushes during its transfer, and so sends nothing twice.
    fn choose_sender(&self, now: Time) -> Option<usize> {
        let is_eligible = |peer: &Peer| {
            let mut writes = peer.known.iter();
            let is_author = writes.any(|last| last.actor.node == peer.id && !self.issued.contains(last));
            let has_waited = peer.inbox.waits_since().is_some_and(|at| now.since(at) >= self.check_every());
            is_author || has_waited || self.is_urgent(peer)
        };
        let senders =
            self.peers.iter().enumerate().filter(|(_, peer)| peer.offers_transfer() && is_eligible(peer));
        senders.min_by_key(|(_, peer)| peer.inbox.waits_since()).map(|(slot, _)| slot)
    }

    /// Whether a command on either node may be waiting for the writes that a peer has reported.
    fn is_urgent(&self, peer: &Peer) -> bool {
        !self.requests.is_empty() || peer.inbox.wants_ack()
    }

    fn request_pushes(&mut self, now: Time, slot: usize, out: &mut OutboxOf<Self>) {
        let mut gaps = self.gaps_to_request(now, slot);
        gaps.retain(|gap| self.is_source(now, slot, *gap));

        let id = self.peers[slot].id;
        let (own, relayed): (Vec<_>, Vec<_>) = gaps.into_iter().partition(|gap| gap.origin.node == id);
        self.request_own_pushes(now, slot, &own, out);
        self.request_relayed_pushes(now, slot, relayed, out);
    }

    /// The gaps that a peer is to fill. Falls back to a transfer if its inbox waits although there are none.
    fn gaps_to_request(&mut self, now: Time, slot: usize) -> Vec<Interval> {
        let Some(state) = self.peers[slot].state_to_repair() else { return Vec::new() };
        let is_sender = self.download.as_ref().is_some_and(|download| download.slot == slot);
        // More writes would only pile up in front of such a disk.
        let is_disk_stuck = self.unsynced.front().is_some_and(|first| now.since(first.at) >= ACK_TIMEOUT);
        if is_sender || is_disk_stuck {
            return Vec::new();
        }

        let gaps = self.gaps_in(state);
        if gaps.is_empty() {
            // The early pushes wait for something that this peer has never mentioned.
            self.peers[slot].fall_back_to_transfer();
        }
        gaps
    }

    /// While the disk is busy, each response would be dropped and cause another request, as would each duplicate.
    fn gap_wait_min(&self) -> Duration {
        if self.is_disk_busy() { self.check_every() } else { Duration::ZERO }
    }

    /// Requests writes from their author.
    fn request_own_pushes(&mut self, now: Time, slot: usize, gaps: &[Interval], out: &mut OutboxOf<Self>) {
        let wait_min = self.gap_wait_min();
        let peer = &mut self.peers[slot];
        let overdue = peer.own_gaps.poll(now, gaps, wait_min, peer.responded, self.rounds.latest + 1);
        let wants_all = peer.own_gaps.is_useful();
        self.ask_for_gaps(slot, &overdue, wants_all, out);
    }

    /// Requests the writes of other nodes from a peer.
    fn request_relayed_pushes(
        &mut self,
        now: Time,
        slot: usize,
        mut gaps: Vec<Interval>,
        out: &mut OutboxOf<Self>,
    ) {
        // If no command waits, the author gets its chance as long as its writes keep arriving.
        let peer = &self.peers[slot];
        let mut wait_min = self.gap_wait_min();
        if !self.is_urgent(peer) && !peer.relayed_gaps.is_useful() {
            wait_min = self.check_every();
            for gap in &mut gaps {
                gap.last = gap.after + 1;
            }
        }

        let peer = &mut self.peers[slot];
        let overdue = peer.relayed_gaps.poll(now, &gaps, wait_min, peer.responded, self.rounds.latest + 1);
        let wants_all = peer.relayed_gaps.is_useful();
        self.ask_for_gaps(slot, &overdue, wants_all, out);
    }

    /// The first writes of a state that have not arrived.
    fn gaps_in(&self, state: &Clock) -> Vec<Interval> {
        let mut gaps = Vec::new();
        for last in state.iter() {
            if let Some(lacking) = Interval::new(last.actor, self.issued.get(last.actor), last.counter.get())
            {
                gaps.extend(self.early.gaps(lacking, GAPS_MAX - gaps.len()));
            }
        }
        gaps
    }

    /// Sends the requests in a new round. A probe of that round can only follow them.
    pub(crate) fn ask_for_gaps(
        &mut self,
        slot: usize,
        gaps: &[Interval],
        wants_all: bool,
        out: &mut OutboxOf<Self>,
    ) {
        if gaps.is_empty() {
            return;
        }

        let number = self.rounds.advance();
        for gap in gaps {
            let (request, start) = GapRequest::for_gap(*gap, number, wants_all);
            self.ask(slot, request.round(), Some(&start), out);
        }
    }

    /// Handles a push that this node has requested. Its clock is an earlier state of its author, so it says
    /// nothing about the peer.
    pub(crate) fn on_resent_push(
        &mut self,
        now: Time,
        slot: usize,
        resent: Resent,
        changes: Arc<Delta>,
        out: &mut OutboxOf<Self>,
    ) {
        let Some(interval) = Interval::of_push(&changes) else { return };
        let was_missing = self.lacks(interval);
        if was_missing {
            if !self.keep_resent_push(now, interval, changes, out) {
                // Another request would only bring it again, once for each gap that it covers.
                self.peers[slot].abandon_gap_requests();
                return;
            }
            self.receive_buffered(out);
        }
        if !resent.is_last {
            return;
        }

        let is_useful = was_missing && !self.lacks(interval);
        let peer = &mut self.peers[slot];
        let requests =
            if interval.origin.node == peer.id { &mut peer.own_gaps } else { &mut peer.relayed_gaps };
        requests.on_response(now, interval, is_useful);
        if is_useful && resent.is_long {
            peer.fall_back_to_transfer();
        }
    }

    /// Applies a requested push, or holds it until its base state has arrived. If a busy disk drops it, `gap_wait_min`
    /// delays the next request.
    ///
    /// Returns `false` if it cannot be held, because the early pushes fill their buffer, or because it overlaps one of
    /// them. A peer can have several pushes in one delta, from a transfer that its earlier process had requested.
    fn keep_resent_push(
        &mut self,
        now: Time,
        interval: Interval,
        changes: Arc<Delta>,
        out: &mut OutboxOf<Self>,
    ) -> bool {
        if self.has_base_state(&changes) {
            self.apply_push(interval, changes, out);
            return true;
        }

        self.hold(now, changes);
        !self.lacks(interval)
    }

    fn lacks(&self, writes: Interval) -> bool {
        self.issued.get(writes.origin) < writes.last && !self.early.gaps(writes, 1).is_empty()
    }

    /// Handles the response of a peer that cannot fill a gap. Only a transfer can, if the gap is still there.
    pub(crate) fn on_gap_rejected(
        &mut self,
        now: Time,
        slot: usize,
        request: GapRequest,
        out: &mut OutboxOf<Self>,
    ) {
        let peer = &mut self.peers[slot];
        if peer.own_gaps.has(request) || peer.relayed_gaps.has(request) {
            peer.abandon_gap_requests();
        }

        if self.download.as_ref().is_some_and(|download| download.slot == slot && download.gaps.has(request))
        {
            self.continue_download_from(now, slot, out);
        }
    }

    /// Probes while a response is outstanding. The response to the probe shows whether the other one is lost.
    pub(crate) fn check_progress(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let awaits_chunks = self.check_download(now, out);
        let awaits_pushes = self.peers.iter().flat_map(Peer::gap_requests).any(GapRequests::awaits_response);
        if awaits_chunks || awaits_pushes {
            self.probe_all(out);
        }
    }
}
