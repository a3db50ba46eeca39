//! The receiver's side of a transfer.

use alloc::{boxed::Box, vec::Vec};
use core::{
    hash::{Hash, Hasher},
    time::Duration,
};

use quorate_machine::{OutboxOf, Ticket, Time};

use super::{
    image::{ChunkEnd, Image},
    loss::UNRESPONSIVE_AFTER,
    message::Changes,
    round::Kind,
    state::Store,
    window,
};

/// The longest wait for an unresponsive sender while another peer could take over.
const PATIENCE_MAX: Duration = Duration::from_secs(5);

/// The maximum number of chunks that wait for an earlier one.
const EARLY_MAX: usize = 256;

/// The transfer that this node receives. It is replaced only when all its chunks are durable.
#[derive(Clone, Debug)]
pub(crate) struct Download {
    /// The sender.
    pub(crate) slot: usize,
    round: u64,
    /// The round of the first request, which later ones have repeated.
    first_round: u64,
    started_at: Time,
    stage: Stage,
    /// The ticket of the last chunk, until that is durable.
    unsynced: Option<Ticket>,
    /// Chunks that have overtaken an earlier one.
    early: Vec<Changes>,
    /// The latest round at the time of the last request or acknowledgement.
    requested_in: u64,
    /// Whether a chunk has arrived since the last check.
    pub(crate) has_advanced: bool,
    pub(crate) unresponsive_for: Duration,
    /// The shortest wait for an unresponsive sender.
    patience: Duration,
}

#[derive(Clone, Debug, Hash)]
enum Stage {
    /// Waits for the first chunk.
    First,
    /// Waits for the chunk after this one.
    After(Box<ChunkEnd>),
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

    /// Another sender must start over, so the wait grows with the progress: by a second per megabyte.
    pub(crate) fn is_sender_lost(&self, disk: &Image) -> bool {
        let bytes = match (&self.stage, &disk.chunks) {
            (Stage::After(_), Some(chunks)) => chunks.bytes,
            _ => 0,
        };
        let patience = self.patience + Duration::from_micros(bytes as u64);
        self.unresponsive_for >= patience.min(PATIENCE_MAX)
    }

    fn hold(&mut self, chunk: Changes) {
        let bytes: usize = self.early.iter().map(Changes::bytes).sum();
        let is_held = self.early.iter().any(|held| held.since == chunk.since);
        if !is_held && self.early.len() < EARLY_MAX && bytes < window::LIMIT_MAX {
            self.early.push(chunk);
        }
    }

    fn take_next(&mut self) -> Option<Changes> {
        let Stage::After(end) = &self.stage else { return None };
        let at = self.early.iter().position(|chunk| chunk.since.as_ref() == Some(&end.upto))?;
        Some(self.early.swap_remove(at))
    }
}

impl Store {
    /// The sender of the chunks on disk, if they are still of use.
    pub(crate) fn interrupted_sender(&self) -> Option<usize> {
        let end = &self.disk.chunks.as_ref()?.end;
        if self.issued.includes(&end.seen) {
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
        let patience = match &self.download {
            None => UNRESPONSIVE_AFTER,
            Some(earlier) if earlier.slot == slot => earlier.patience,
            // A link is also silent while it carries a large chunk, so the senders could alternate forever.
            Some(earlier) => earlier.patience.saturating_mul(2),
        };

        self.ask(slot, round, chunks.map(|chunks| &chunks.end.upto), out);
        self.download = Some(Download {
            slot,
            round,
            first_round,
            started_at: now,
            stage: chunks.map_or(Stage::First, |chunks| Stage::After(Box::new(chunks.end.clone()))),
            unsynced: None,
            early: Vec::new(),
            requested_in: number,
            has_advanced: false,
            unresponsive_for: Duration::ZERO,
            patience,
        });
    }

    /// Handles a response as far as it concerns the transfer: as a chunk, or as evidence of a loss.
    pub(crate) fn advance_download(
        &mut self,
        now: Time,
        slot: usize,
        round: u64,
        changes: &Changes,
        out: &mut OutboxOf<Self>,
    ) {
        let Some(download) = &self.download else { return };
        if download.slot != slot {
            return;
        }

        if round != download.round && !self.is_next_chunk(download, round, changes) {
            // The sender responds in order, so the chunks that were requested earlier would have arrived.
            let is_later = self.rounds.number(round).is_some_and(|number| number > download.requested_in);
            if Kind::of(round) == Kind::Probe && is_later && !download.is_syncing() {
                self.start_download(now, slot, out);
            }
            return;
        }

        self.receive_chunk(changes.clone(), out);
        while let Some(chunk) = self.download.as_mut().and_then(Download::take_next) {
            self.receive_chunk(chunk, out);
        }
        self.receive_buffered(out);
        self.finish_download(now, out);
    }

    /// Whether a response to an earlier request fits into the transfer. It was taken for lost, but only overtaken.
    fn is_next_chunk(&self, download: &Download, round: u64, chunk: &Changes) -> bool {
        let is_earlier = (download.first_round..download.round).contains(&round);
        if !is_earlier || self.issued.includes(&chunk.seen) {
            return false;
        }
        match &download.stage {
            Stage::First => chunk.part.is_some() && self.has_base_state(chunk),
            Stage::After(end) => end.is_continued_by(self.peers[download.slot].id, chunk),
            Stage::Broken | Stage::Complete => false,
        }
    }

    fn receive_chunk(&mut self, chunk: Changes, out: &mut OutboxOf<Self>) {
        let has_base_state = self.has_base_state(&chunk);
        let Some(download) = &mut self.download else { return };
        let from = self.peers[download.slot].id;

        match &download.stage {
            Stage::Broken | Stage::Complete => {}
            _ if self.issued.includes(&chunk.seen) => download.stage = Stage::Complete,
            Stage::First if has_base_state => self.accept_chunk(chunk, out),
            Stage::After(_) if has_base_state && chunk.part.is_none() => self.accept_chunk(chunk, out),
            Stage::After(end) if end.is_continued_by(from, &chunk) => self.accept_chunk(chunk, out),
            Stage::After(end) if chunk.since.as_ref() == Some(&end.upto) => download.stage = Stage::Broken,
            Stage::After(end) if chunk.upto().is_some_and(|upto| end.upto.includes(upto)) => {} // a duplicate
            Stage::First | Stage::After(_) => {
                let is_new_gap = download.early.is_empty();
                download.hold(chunk);
                if is_new_gap {
                    self.probe_all(out); // the response will show whether the missing chunk is late or lost
                }
            }
        }
    }

    fn accept_chunk(&mut self, chunk: Changes, out: &mut OutboxOf<Self>) {
        let Some(mut download) = self.download.take() else { return };
        let from = self.peers[download.slot].id;
        download.stage = if chunk.upto().is_some() {
            Stage::After(Box::new(ChunkEnd::of(from, &chunk)))
        } else {
            Stage::Complete
        };
        download.has_advanced = true;

        self.learn(from, chunk, true, out);
        download.unsynced = self.unsynced.back().map(|(ticket, _)| *ticket);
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
        let has_gap = !download.early.is_empty();

        self.ask(slot, round, Some(&chunks.end.upto), out);
        if has_gap {
            self.probe_all(out);
        }
    }

    pub(crate) fn on_download_persisted(&mut self, now: Time, upto: Ticket, out: &mut OutboxOf<Self>) {
        let Some(download) = &mut self.download else { return };
        if download.unsynced.is_some_and(|ticket| ticket <= upto) {
            download.unsynced = None;
            self.finish_download(now, out);
        }
    }

    /// Ends a complete or broken transfer once it is durable. A request says only what is on disk, so an earlier
    /// one would fetch the same keys again.
    fn finish_download(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let Some(download) = &self.download else { return };
        if download.is_syncing() {
            return;
        }

        let Download { slot, started_at, .. } = *download;
        match download.stage {
            Stage::First | Stage::After(_) => {}
            Stage::Broken => self.request_chunks(now, slot, false, out),
            Stage::Complete => {
                self.download = None;
                // What still waits from before the transfer needs writes that the sender has lost with its disk.
                let inbox = &mut self.peers[slot].inbox;
                while inbox.waits_since().is_some_and(|at| at <= started_at) {
                    inbox.pop();
                }
                self.receive_buffered(out);
            }
        }
    }
}
