//! Moves a transfer to a peer that would finish it much sooner.
//!
//! The receiver measures the rate of the transfer, and that of other peers with a *sample*: a single chunk,
//! which it discards. A peer that has only a little is asked for all of it, next to the transfer.

use core::{mem, time::Duration};

use quorate_machine::{OutboxOf, Time};

use super::{
    download::Download,
    message::Delta,
    round::Kind,
    state::{Peer, Store},
};
use crate::clock::Clock;

/// The shortest and the longest wait for a sender's next chunk, and between two samples.
const PATIENCE_MIN: Duration = Duration::from_millis(300);
const PATIENCE_MAX: Duration = Duration::from_secs(5);
/// After changes of sender, the longest wait for a chunk grows up to this many times.
const PATIENCE_FACTOR_MAX: u32 = 12;

/// A sample has at most one in this many of the missing writes.
const SAMPLE_SHARE: u64 = 16;
/// After this time, an unanswered request for a sample may be repeated.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(2);
/// A sample is valid for at least this long.
const SAMPLE_LIFETIME: Duration = Duration::from_secs(20);

/// How many times sooner another peer must finish to replace the first sender. Each change of the sender
/// quadruples this factor, and doubles the shortest wait for a chunk.
const ADVANTAGE: u128 = 3;

/// The latest sample of a peer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample {
    round: u64,
    requested_at: Time,
    /// Whether the request was for everything that the peer has.
    is_for_all: bool,
    /// `None` until it has arrived.
    result: Option<Measurement>,
    /// When the next one may be requested, even if this one gives no reason to.
    expires_at: Time,
}

#[derive(Clone, Copy, Debug)]
struct Measurement {
    bytes: usize,
    took: Duration,
}

/// How far a transfer has come.
#[derive(Clone, Copy, Debug)]
struct Progress {
    bytes: usize,
    /// The share of its writes that no chunk has covered.
    permille_left: u128,
}

impl Progress {
    /// The progress after these bytes have covered `done` of `all` writes.
    fn new(bytes: usize, done: u64, all: u64) -> Self {
        let all = u128::from(all).max(1);
        let done = u128::from(done).min(all);
        Self { bytes, permille_left: (1_000 * (all - done)).div_ceil(all) }
    }

    /// Whether the rest is more than twice as large as these bytes.
    fn has_twice_as_much_left(self, bytes: u128) -> bool {
        let bytes_left = self.bytes as u128 * self.permille_left / (1_000 - self.permille_left).max(1);
        2 * bytes < bytes_left
    }
}

/// How fast the chunks of one sender arrive.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pace {
    /// The recent bytes, and the time that they have taken. Both are halved now and then.
    bytes: usize,
    elapsed: Duration,
    /// Whether a chunk has arrived since the last check.
    has_advanced: bool,
    idle_for: Duration,
    /// How long the last sync of a chunk took. It delays acknowledgements, so it would slow any sender.
    pub(crate) sync_takes: Duration,
    /// The number of earlier senders. Each makes the next change harder, so that senders cannot alternate.
    changes: u32,
    samples: u32,
    since_sample: Duration,
}

impl Pace {
    pub(crate) fn for_next_sender(&self) -> Self {
        Self { changes: self.changes.saturating_add(1), sync_takes: self.sync_takes, ..Self::default() }
    }

    pub(crate) const fn on_chunk(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_add(bytes);
        self.has_advanced = true;
        self.idle_for = Duration::ZERO;
    }

    fn pass(&mut self, time: Duration, is_idle: bool) {
        if self.elapsed > PATIENCE_MAX {
            self.bytes /= 2;
            self.elapsed /= 2;
        }

        self.elapsed += time;
        self.since_sample += time;
        if is_idle {
            self.idle_for += time;
        }
    }

    /// Whether the sender seems to have stopped. Another one must discard the `received` bytes, so each megabyte
    /// buys a second. The sample buys time too, because chunks that share a link may all arrive at the end.
    fn has_stopped(&self, received: usize, sample: Measurement) -> bool {
        let for_progress = Duration::from_micros(received as u64).max(sample.took.saturating_mul(4));
        let patience = PATIENCE_MIN.saturating_mul(2_u32.saturating_pow(self.changes));
        // Each change fills another window, so on a slow link a fixed limit would make senders alternate forever.
        let limit = PATIENCE_MAX * self.changes.clamp(1, PATIENCE_FACTOR_MAX);
        self.idle_for >= patience.saturating_add(for_progress).min(limit)
    }
}

fn backoff(attempts: u32) -> Duration {
    PATIENCE_MIN.saturating_mul(2_u32.saturating_pow(attempts)).min(PATIENCE_MAX)
}

/// In bytes per second.
fn rate(bytes: usize, time: Duration) -> u128 {
    bytes as u128 * 1_000_000 / time.as_micros().max(1)
}

impl Store {
    /// Measures the transfer, and requests a sample if one is due. Returns whether chunks are overdue.
    pub(crate) fn check_download(&mut self, now: Time, out: &mut OutboxOf<Self>) -> bool {
        self.finish_download(now, out);

        let interval = self.check_every();
        let Some(download) = &mut self.download else { return false };
        let is_idle = !mem::take(&mut download.pace.has_advanced) && !download.is_syncing();
        let awaits_chunks = is_idle || download.gaps.awaits_response();

        // If no message arrives at all, the fault is probably at this end, and another sender would not help.
        if self.peers.iter().any(|peer| peer.heard_at.is_some_and(|at| now.since(at) <= interval)) {
            download.pace.pass(interval, is_idle);
            if download.pace.since_sample >= backoff(download.pace.samples) {
                self.request_sample(now, out);
            }
        }
        awaits_chunks
    }

    /// Asks the peer whose last sample is oldest. One that has been measured is asked again only if it would win.
    fn request_sample(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        let Some(download) = &self.download else { return };
        let is_due = |peer: &Peer| match peer.sample {
            None => true,
            Some(Sample { result: Some(result), expires_at, .. }) => expires_at <= now || self.wins(result),
            Some(Sample { result: None, expires_at, round, .. }) => {
                expires_at <= now && peer.responded >= round
            }
        };
        let others = self.peers.iter().enumerate().filter(|(slot, _)| *slot != download.slot);
        let due = others.filter(|(_, peer)| peer.offers_transfer() && is_due(peer));
        let oldest = due.min_by_key(|(_, peer)| peer.sample.map(|sample| sample.requested_at));
        let Some((slot, peer)) = oldest else { return };

        // The last writes of each origin.
        let mut start = Clock::default();
        for last in peer.known.iter() {
            let missing = last.counter.get().saturating_sub(self.issued.get(last.actor));
            start.set(last.actor, last.counter.get() - missing.div_ceil(SAMPLE_SHARE));
        }

        self.ask_for_sample(now, slot, Some(&start), out);
        if let Some(download) = &mut self.download {
            download.pace.samples = download.pace.samples.saturating_add(1);
            download.pace.since_sample = Duration::ZERO;
        }
    }

    fn ask_for_sample(&mut self, now: Time, slot: usize, start: Option<&Clock>, out: &mut OutboxOf<Self>) {
        let round = self.rounds.advance();
        self.ask(slot, Kind::OneChunk.round(round), start, out);
        self.peers[slot].sample = Some(Sample {
            round,
            requested_at: now,
            is_for_all: start.is_none(),
            result: None,
            expires_at: now + SAMPLE_TIMEOUT,
        });
    }

    pub(crate) fn on_sample(
        &mut self,
        now: Time,
        slot: usize,
        round: u64,
        chunk: &Delta,
        out: &mut OutboxOf<Self>,
    ) {
        let Some(download) = &mut self.download else { return };
        let Some(sample) = &mut self.peers[slot].sample else { return };
        if sample.round != round || sample.result.is_some() || download.slot == slot {
            return;
        }
        if chunk.part.is_none() {
            // That is a whole delta, and is applied like any other.
            self.peers[slot].sample = None;
            download.pace.samples = 0;
            return;
        }

        let took = now.since(sample.requested_at);
        let result = Measurement { bytes: chunk.bytes(), took: took + download.sync_takes(now) };
        let was_for_all = sample.is_for_all;
        sample.result = Some(result);
        sample.expires_at = now + SAMPLE_LIFETIME.max(took.saturating_mul(16));

        if self.wins(result) {
            self.continue_download_from(now, slot, out);
        } else if !was_for_all && self.has_little(result) {
            self.ask_for_sample(now, slot, None, out);
        }
    }

    fn progress(&self) -> Progress {
        let end = self.download.as_ref().and_then(Download::end);
        let (Some(end), Some(chunks)) = (end, &self.disk.chunks) else {
            return Progress { bytes: 0, permille_left: 1_000 };
        };

        Progress::new(chunks.bytes, self.issued.missing_from(&end.upto), self.issued.missing_from(&end.seen))
    }

    /// Whether a peer with this sample would send everything much sooner than the sender sends the rest.
    fn wins(&self, sample: Measurement) -> bool {
        let Some(Download { pace, .. }) = &self.download else { return false };
        let progress = self.progress();
        if pace.has_stopped(progress.bytes, sample) {
            return true;
        }

        let advantage = ADVANTAGE.saturating_mul(4_u128.saturating_pow(pace.changes));
        let rate_to_beat = rate(pace.bytes, pace.elapsed).saturating_mul(advantage);
        pace.bytes > 0 && rate(sample.bytes, sample.took) * progress.permille_left / 1_000 > rate_to_beat
    }

    /// Whether all that a peer with this sample has fits into a message, and is less than half of the rest.
    fn has_little(&self, sample: Measurement) -> bool {
        let bytes_of_peer = sample.bytes as u128 * u128::from(SAMPLE_SHARE);
        bytes_of_peer <= self.config.message_bytes_max as u128
            && self.progress().has_twice_as_much_left(bytes_of_peer)
    }
}

#[cfg(test)]
mod tests {
    use super::Progress;

    #[test]
    fn the_rest_of_a_transfer_is_estimated_from_its_chunks_so_far() {
        let progress = Progress::new(6_000, 6, 10); // so 4,000 bytes are left
        assert!(progress.has_twice_as_much_left(1_999));
        assert!(!progress.has_twice_as_much_left(2_000));
    }
}
