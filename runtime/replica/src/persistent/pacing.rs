//! How fast a snapshot stream is sent: within its rate limit, and without a queue on the link that would
//! delay heartbeats.

use core::time::Duration;

use quorate_machine::Time;

/// How many chunks of the largest size may be in flight, and may wait for the follower's database.
pub(super) const WINDOW_CHUNKS: u64 = 8;
/// The initial and the smallest window, in bytes.
const WINDOW_MIN: u64 = 4 << 10;

#[derive(Clone, Debug)]
pub(super) struct Pacing {
    chunk_bytes_max: u64,
    bytes_per_second: u64,
    /// A quarter of the election timeout.
    delay_max: Duration,
    /// How many bytes may be unacknowledged. It doubles in each round trip until chunks queue up, and then
    /// halves.
    window: u64,
    /// Since when the window is the smallest one, if it is.
    minimal_since: Option<Time>,
    /// The round trip without a queue.
    shortest_round_trip: Duration,
    /// When the rate limit allows the next chunk.
    next_at: Time,
}

impl Pacing {
    pub(super) fn new(chunk_bytes_max: u64, bytes_per_second: u64, election_timeout: Duration) -> Self {
        Self {
            chunk_bytes_max,
            bytes_per_second,
            delay_max: election_timeout / 4,
            window: WINDOW_MIN,
            minimal_since: None,
            shortest_round_trip: Duration::MAX,
            next_at: Time::ZERO,
        }
    }

    pub(super) const fn window(&self) -> u64 {
        self.window
    }

    pub(super) const fn next_at(&self) -> Time {
        self.next_at
    }

    /// Chunks are small on a slow link and under a low limit, so that the follower sees steady progress.
    pub(super) fn chunk_bytes(&self) -> u64 {
        (self.window / 4).min(self.bytes_per_second / 8).min(self.chunk_bytes_max)
    }

    pub(super) fn on_sent(&mut self, now: Time, bytes: u64) {
        let takes = Duration::from_nanos(bytes.saturating_mul(1_000_000_000) / self.bytes_per_second);
        // A late wake-up does not lower the rate, but an idle stream builds up no burst allowance.
        let start = if now.since(self.next_at) > self.delay_max { now } else { self.next_at };
        self.next_at = start + takes;
    }

    pub(super) fn on_acknowledged(&mut self, now: Time, bytes: u64, sent_at: Time) {
        let round_trip = now.since(sent_at);
        // The smallest window builds no queue. If such a chunk is still late, the path has become longer.
        let is_path = self.minimal_since.is_some_and(|since| since <= sent_at);
        self.shortest_round_trip =
            if is_path { round_trip } else { self.shortest_round_trip.min(round_trip) };

        let is_queued = round_trip.saturating_sub(self.shortest_round_trip) > self.delay_max;
        let window = if is_queued { self.window.saturating_sub(bytes / 2) } else { self.window + bytes };
        self.window = window.min(WINDOW_CHUNKS.saturating_mul(self.chunk_bytes_max)).max(WINDOW_MIN);

        if self.window > WINDOW_MIN {
            self.minimal_since = None;
        } else if self.minimal_since.is_none() {
            self.minimal_since = Some(now);
        }
    }
}
