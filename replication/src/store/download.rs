//! The receiver's side of a transfer.

use alloc::{boxed::Box, sync::Arc, vec, vec::Vec};
use core::{
    hash::{Hash, Hasher},
    time::Duration,
};

use quorate_machine::{OutboxOf, Ticket, Time};

use super::{
    deltas::Deltas,
    gaps::{GAPS_MAX, GapRequests},
    image::ChunkEnd,
    interval::Interval,
    message::Delta,
    round::{Kind, Resent, transfer_origin},
    sender_choice::Pace,
    state::Store,
    window,
};
use crate::clock::Origin;

/// The shortest and the longest wait for the first chunk of a repeated request. Each request fills a window.
const RESTART_WAIT_MIN: Duration = Duration::from_millis(100);
const RESTART_WAIT_MAX: Duration = Duration::from_secs(2);
/// The longest wait once chunks have proved to be late rather than lost. More requests would congest the link.
const RESTART_WAIT_MAX_IF_LATE: Duration = Duration::from_secs(20);

/// The transfer that this node receives. It is replaced only when all its chunks are durable.
#[derive(Clone, Debug)]
pub(crate) struct Download {
    /// The sender.
    pub(crate) slot: usize,
    round: u64,
    origin: Origin,
    /// The round of the first request, which later ones have repeated.
    first_round: u64,
    started_at: Time,
    /// How long a gap waits at least. It doubles with each request that brings no chunk in time.
    restart_wait: Duration,
    /// Whether a chunk of this request has arrived.
    has_chunk: bool,
    /// Whether a chunk from any sender has arrived after its request was replaced.
    has_late_chunk: bool,
    stage: Stage,
    /// The ticket of the last chunk, until that is durable.
    pub(super) unsynced: Option<Ticket>,
    /// The chunk whose sync is being timed.
    timed: Option<(Ticket, Time)>,
    /// Chunks that wait for an earlier one.
    pub(super) early: Deltas,
    pub(crate) gaps: GapRequests,
    /// The latest round at the time of the last request or acknowledgement.
    requested_in: u64,
    pub(crate) pace: Pace,
}

#[derive(Clone, Debug, Hash)]
enum Stage {
    /// Waits for the first chunk.
    First,
    /// Waits for the chunk after this one.
    After(Box<ChunkEnd>),
    /// The rest must be requested from the peer in this slot.
    Interrupted(usize),
    /// The request must be repeated. Any chunks on disk belong to an earlier transfer.
    Unanswered,
    /// The sender cannot continue, so the transfer must start over.
    Broken,
    /// Needs no more chunks.
    Complete,
}

/// Omits the time and the ticket, which are specific to one run.
impl Hash for Download {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.slot, self.round, &self.stage, self.is_syncing(), &self.early).hash(state);
    }
}

impl Download {
    pub(crate) const fn is_syncing(&self) -> bool {
        self.unsynced.is_some()
    }

    /// How long a chunk takes to become durable.
    pub(crate) fn sync_takes(&self, now: Time) -> Duration {
        let so_far = self.timed.map_or(Duration::ZERO, |(_, at)| now.since(at));
        self.pace.sync_takes.max(so_far)
    }

    /// The end of the last chunk, if the transfer waits for the next one.
    pub(crate) fn end(&self) -> Option<&ChunkEnd> {
        if let Stage::After(end) = &self.stage { Some(end) } else { None }
    }

    /// All that the transfer may still bring; `None` if it waits for no chunk.
    pub(super) fn rest(&self) -> Option<Interval> {
        match &self.stage {
            Stage::First => Interval::new(self.origin, 0, u64::MAX),
            Stage::After(end) => Interval::new(self.origin, end.upto.total(), u64::MAX),
            Stage::Interrupted(_) | Stage::Unanswered | Stage::Broken | Stage::Complete => None,
        }
    }

    /// The chunks that later messages have overtaken. The sender has `responded` to that round.
    fn missing(&self, responded: u64) -> Vec<Interval> {
        let Some(rest) = self.rest() else { return Vec::new() };
        if let Some(last) = self.early.end(self.origin) {
            return self.early.gaps(Interval { last, ..rest }, GAPS_MAX);
        }

        // The last acknowledgement has made the sender send more, before it responded to a later probe.
        let is_overtaken = responded > self.requested_in && !self.is_syncing();
        if is_overtaken { vec![rest] } else { Vec::new() }
    }

    fn next_restart_wait(&self) -> Duration {
        let wait_max = if self.has_late_chunk { RESTART_WAIT_MAX_IF_LATE } else { RESTART_WAIT_MAX };
        self.restart_wait.saturating_mul(2).clamp(RESTART_WAIT_MIN, wait_max)
    }

    fn interval_of(&self, chunk: &Delta) -> Interval {
        Interval::of_chunk(self.origin, chunk.since.as_ref(), chunk)
    }

    /// Whether a chunk of this transfer has not arrived yet.
    fn lacks(&self, chunk: Interval) -> bool {
        self.rest().is_some_and(|rest| rest.overlaps(chunk)) && !self.early.gaps(chunk, 1).is_empty()
    }

    fn interrupt(&mut self, next: usize) {
        match self.stage {
            Stage::First if next == self.slot => self.stage = Stage::Unanswered,
            Stage::First | Stage::After(_) => self.stage = Stage::Interrupted(next),
            Stage::Interrupted(_) | Stage::Unanswered | Stage::Broken | Stage::Complete => {}
        }
    }

    fn take_next(&mut self) -> Option<Arc<Delta>> {
        let rest = self.rest()?;
        let entry = self.early.pop_if(|chunk| chunk.interval.after <= rest.after)?;
        Some(entry.changes)
    }
}

impl Store {
    /// The sender of the chunks on disk, if they are still of use.
    pub(crate) fn interrupted_sender(&self) -> Option<usize> {
        let end = &self.disk.chunks.as_ref()?.end;
        if self.issued.descends(&end.seen) {
            return None;
        }
        self.peers.iter().position(|peer| peer.id == end.from)
    }

    /// Requests what this node lacks from a peer, after the chunks that it has from that peer.
    pub(crate) fn start_download(&mut self, now: Time, slot: usize, out: &mut OutboxOf<Self>) {
        let resumes = self.interrupted_sender() == Some(slot);
        self.request_chunks(now, slot, resumes, out);
    }

    fn request_chunks(&mut self, now: Time, slot: usize, resumes: bool, out: &mut OutboxOf<Self>) {
        let number = self.rounds.advance();
        let round = Kind::Transfer.round(number);

        let first_round = match &self.download {
            Some(earlier) if earlier.slot == slot && !matches!(earlier.stage, Stage::Broken) => {
                earlier.first_round
            }
            _ => round,
        };
        let chunks = if resumes { self.disk.chunks.as_ref() } else { None };
        let restart_wait = match &self.download {
            Some(earlier) if earlier.slot == slot && !earlier.has_chunk => earlier.next_restart_wait(),
            _ => Duration::ZERO,
        };
        let has_late_chunk = self.download.as_ref().is_some_and(|earlier| earlier.has_late_chunk);
        let pace = match &self.download {
            Some(earlier) if earlier.slot == slot => earlier.pace.clone(),
            Some(earlier) => {
                // It must respond again before it is considered again.
                self.peers[earlier.slot].resume_gap_requests();
                earlier.pace.for_next_sender()
            }
            None => Pace::default(),
        };

        self.ask(slot, round, chunks.map(|chunks| &chunks.end.upto), out);
        self.download = Some(Download {
            slot,
            round,
            origin: transfer_origin(self.peers[slot].id, round),
            first_round,
            started_at: now,
            restart_wait,
            has_chunk: false,
            has_late_chunk,
            stage: chunks.map_or(Stage::First, |chunks| Stage::After(Box::new(chunks.end.clone()))),
            unsynced: None,
            timed: None,
            early: Deltas::default(),
            gaps: GapRequests::default(),
            requested_in: number,
            pace,
        });
    }

    /// Requests the rest anew, from the same sender or another one, once the chunks so far are durable.
    pub(crate) fn continue_download_from(&mut self, now: Time, slot: usize, out: &mut OutboxOf<Self>) {
        let Some(download) = &mut self.download else { return };
        download.interrupt(slot);
        self.finish_download(now, out);
    }

    pub(crate) fn request_lost_chunks(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let Some(download) = &mut self.download else { return };
        let Download { slot, round, .. } = *download;
        let responded = self.peers[slot].responded;

        let missing = download.missing(responded);
        let wait_min = if download.has_chunk { Duration::ZERO } else { download.restart_wait };
        let gaps = download.gaps.poll(now, &missing, wait_min, responded, self.rounds.latest + 1);
        let wants_all = download.gaps.is_useful();

        // If no later chunk has arrived, what is lost may be the request or the acknowledgement.
        if gaps.last().is_some_and(|gap| gap.last == u64::MAX) {
            let upto = download.end().map(|end| end.upto.clone());
            self.ask(slot, round, upto.as_ref(), out);
        }
        self.ask_for_gaps(slot, &gaps, wants_all, out);
    }

    /// Handles a response to the request for a transfer.
    pub(crate) fn on_chunk(
        &mut self,
        now: Time,
        slot: usize,
        round: u64,
        resent: Option<Resent>,
        chunk: &Arc<Delta>,
        out: &mut OutboxOf<Self>,
    ) {
        let Some(download) = &mut self.download else { return };
        download.has_late_chunk |= round < download.round;
        if download.slot != slot {
            return;
        }
        download.has_chunk |= round == download.round;

        let Some(download) = &self.download else { return };
        if round != download.round && !self.is_next_chunk(download, round, chunk) {
            return;
        }

        let interval = download.interval_of(chunk);
        let is_useful = download.lacks(interval);
        self.receive_chunk(now, chunk.clone(), out);
        while let Some(chunk) = self.download.as_mut().and_then(Download::take_next) {
            self.receive_chunk(now, chunk, out);
        }
        self.receive_buffered(out);

        if let Some(resent) = resent {
            self.on_resent_chunk(now, resent, interval, is_useful, out);
        }
        self.finish_download(now, out);
    }

    /// Ends the request for a gap with the last chunk of its response. A long gap needs a new request for the rest.
    fn on_resent_chunk(
        &mut self,
        now: Time,
        resent: Resent,
        chunk: Interval,
        is_useful: bool,
        out: &mut OutboxOf<Self>,
    ) {
        let Some(download) = &mut self.download else { return };
        if !resent.is_last {
            return;
        }

        download.gaps.on_response(now, chunk, is_useful);
        if is_useful && resent.is_long {
            let slot = download.slot;
            self.continue_download_from(now, slot, out);
        }
    }

    /// Whether a response to an earlier request fits into the transfer. It was taken for lost, but only overtaken.
    fn is_next_chunk(&self, download: &Download, round: u64, chunk: &Delta) -> bool {
        let is_earlier = (download.first_round..download.round).contains(&round);
        if !is_earlier || self.issued.descends(&chunk.seen) {
            return false;
        }
        match &download.stage {
            Stage::First => chunk.part.is_some() && self.has_base_state(chunk),
            Stage::After(end) => end.is_continued_by(self.peers[download.slot].id, chunk),
            Stage::Interrupted(_) | Stage::Unanswered | Stage::Broken | Stage::Complete => false,
        }
    }

    fn receive_chunk(&mut self, now: Time, chunk: Arc<Delta>, out: &mut OutboxOf<Self>) {
        let has_base_state = self.has_base_state(&chunk);
        let Some(download) = &mut self.download else { return };
        let Some(rest) = download.rest() else { return };
        let from = self.peers[download.slot].id;
        let interval = download.interval_of(&chunk);

        if self.issued.descends(&chunk.seen) {
            download.stage = Stage::Complete;
            return;
        }

        let is_next = match download.end() {
            None => has_base_state,
            Some(end) => (has_base_state && chunk.part.is_none()) || end.is_continued_by(from, &chunk),
        };
        if is_next {
            self.accept_chunk(now, chunk, out);
            return;
        }

        // A chunk that begins in the right place, and still does not fit, shows that the sender cannot continue.
        if download.end().is_some_and(|end| chunk.since.as_ref() == Some(&end.upto)) {
            download.stage = Stage::Broken;
            return;
        }
        if !interval.overlaps(rest) {
            return; // a duplicate
        }

        let is_partly_held = download.lacks(interval) && download.early.overlaps(interval);
        if interval.has_start_of(rest) || is_partly_held {
            // The sender has cut its chunks at other places than before its restart, or than for an earlier request.
            download.interrupt(download.slot);
        } else if download.early.bytes() < window::LIMIT_MAX {
            download.early.insert(now, interval, chunk);
        } else {
            self.counters.dropped += 1;
        }
    }

    fn accept_chunk(&mut self, now: Time, chunk: Arc<Delta>, out: &mut OutboxOf<Self>) {
        let Some(mut download) = self.download.take() else { return };
        let from = self.peers[download.slot].id;
        download.stage = if chunk.upto().is_some() {
            Stage::After(Box::new(ChunkEnd::of(from, &chunk)))
        } else {
            Stage::Complete
        };
        download.pace.on_chunk(chunk.bytes());

        self.learn(from, chunk, true, out);
        download.unsynced = self.unsynced.back().map(|unsynced| unsynced.ticket);
        if download.timed.is_none() {
            download.timed = download.unsynced.map(|ticket| (ticket, now));
        }
        self.download = Some(download);
    }

    /// Acknowledges the chunks that are durable, which lets the sender send more.
    pub(crate) fn acknowledge_chunks(&mut self, out: &mut OutboxOf<Self>) {
        let (Some(download), Some(chunks)) = (&mut self.download, &self.disk.chunks) else { return };
        if !matches!(download.stage, Stage::After(_)) {
            return;
        }

        download.requested_in = self.rounds.latest;
        let Download { slot, round, .. } = *download;
        self.ask(slot, round, Some(&chunks.end.upto), out);
    }

    pub(crate) fn on_download_persisted(&mut self, now: Time, upto: Ticket, out: &mut OutboxOf<Self>) {
        let Some(download) = &mut self.download else { return };
        if let Some((ticket, at)) = download.timed
            && ticket <= upto
        {
            download.pace.sync_takes = now.since(at);
            download.timed = None;
        }

        if download.unsynced.is_some_and(|ticket| ticket <= upto) {
            download.unsynced = None;
            self.finish_download(now, out);
        }
    }

    /// Ends or replaces the transfer once its chunks are durable. A request says only what is on disk, so an
    /// earlier one would fetch the same keys again.
    pub(crate) fn finish_download(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let Some(download) = &self.download else { return };
        if download.is_syncing() {
            return;
        }

        let Download { slot, started_at, .. } = *download;
        match &download.stage {
            // Other peers have filled the gaps.
            Stage::First if self.peers[slot].inbox.waits_since().is_none() => self.end_download(),
            Stage::After(end) if self.issued.descends(&end.seen) => self.end_download(),
            Stage::First | Stage::After(_) => {}
            Stage::Interrupted(next) => self.start_download(now, *next, out),
            Stage::Unanswered | Stage::Broken => self.request_chunks(now, slot, false, out),
            Stage::Complete => {
                self.end_download();
                // What still waits from before the transfer needs writes that the sender has lost with its disk.
                self.peers[slot].inbox.drop_until(started_at);
                self.receive_buffered(out);
                self.forget_early_pushes();
            }
        }
    }

    fn end_download(&mut self) {
        self.download = None;
        for peer in &mut self.peers {
            peer.resume_gap_requests();
            peer.sample = None;
        }
    }
}
