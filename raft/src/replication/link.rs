//! Windows that follow a link's rate, and so keep its queue short.
//!
//! Heartbeats, acknowledgements, reads and commit indexes wait in the same queue as payloads. At 10 Mbit/s, the
//! default `inflight_bytes_max` of 8 MiB would delay them by almost seven seconds. So each direction between a
//! leader and a follower has a window, which limits the bytes that have had no response yet:
//!
//! ```text
//!          Link: what the link carries in two election timeouts
//!          ─── heartbeat ─── append ─── append ─── append ─── append ──▶
//! leader                                                                  follower
//!          ◀── proposals ─── proposals ─── acknowledgement ─────────────
//!          ForwardWindow: what it carries in one election timeout
//! ```
//!
//! The follower's window is the smaller one, because its acknowledgements wait behind its proposals, and a leader
//! that receives none steps down. The leader's window must last for that wait, in addition to its own queue.
//!
//! Each side measures the rate as the bytes that were in flight, divided by the time until a response. Suppose
//! that a heartbeat is sent behind 1 MB, and echoed after 100 ms. With an election timeout of 300 ms, the
//! leader's window becomes 6 MB. The same measurement gives a follower 3 MB.

use core::time::Duration;

use quorate_machine::{Time, pacer::bytes_within};

use crate::config::Config;

/// Two batches of 256 KiB, so that one is in transit while the other is acknowledged. With fewer bytes in flight,
/// nothing is measured: the time until a response would show the link's latency rather than its rate.
pub(crate) const WINDOW_BYTES_MIN: usize = 512 << 10;

/// What a leader has measured of the link to one follower. It times a round, which the follower echoes
/// without waiting for its disk. So a slow disk does not reduce the window.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Link {
    /// What the link carries in two election timeouts. That is twice the window of forwarded proposals,
    /// behind which the follower's responses may wait.
    window: usize,
    timed: Option<TimedRound>,
}

#[derive(Clone, Copy, Debug)]
struct TimedRound {
    round: u64,
    sent_at: Time,
    /// The unacknowledged bytes that were sent before it.
    bytes_ahead: usize,
}

impl Link {
    pub(crate) const UNMEASURED: Self = Self { window: usize::MAX, timed: None };

    pub(crate) const fn window(&self) -> usize {
        self.window
    }

    /// Times this round, unless another is timed or too little is in flight. Returns whether it does.
    pub(crate) fn start_timing(&mut self, now: Time, round: u64, bytes_ahead: usize) -> bool {
        if self.timed.is_some() || bytes_ahead < WINDOW_BYTES_MIN {
            return false;
        }
        self.timed = Some(TimedRound { round, sent_at: now, bytes_ahead });
        true
    }

    #[inline]
    pub(crate) fn on_echo(&mut self, now: Time, round: u64, election_timeout: Duration) {
        let Some(timed) = self.timed.take_if(|timed| timed.round <= round) else { return };
        let window =
            bytes_within(election_timeout.saturating_mul(2), timed.bytes_ahead, now.since(timed.sent_at));
        self.window = window.max(WINDOW_BYTES_MIN);
    }
}

/// Limits a follower's forwarded proposals without a response to what its link carries in an election
/// timeout.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ForwardWindow {
    /// Zero until it is measured.
    window: usize,
    /// The latency of the batch that measured it.
    latency: Duration,
    in_flight: usize,
    /// The size of the leader's appends. It wraps around.
    received: usize,
}

/// The state of a [`ForwardWindow`] right after a batch was first sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Departure {
    at: Time,
    bytes: usize,
    in_flight: usize,
    received: usize,
}

impl ForwardWindow {
    pub(crate) fn has_capacity(&self) -> bool {
        self.in_flight < self.window.max(WINDOW_BYTES_MIN)
    }

    pub(crate) fn on_sent(&mut self, now: Time, bytes: usize) -> Departure {
        self.in_flight += bytes;
        Departure { at: now, bytes, in_flight: self.in_flight, received: self.received }
    }

    #[inline]
    pub(crate) fn on_append(&mut self, bytes: usize) {
        self.received = self.received.wrapping_add(bytes);
    }

    #[cfg(debug_assertions)]
    pub(crate) fn check(&self, batches: impl Iterator<Item = Departure>) {
        assert_eq!(self.in_flight, batches.map(|batch| batch.bytes).sum::<usize>(), "the forwarded bytes");
    }

    /// The batch is no longer awaited.
    pub(crate) fn release(&mut self, batch: Departure) {
        self.in_flight -= batch.bytes;
    }

    /// The response may have waited behind the leader's appends, so the busier direction shows the rate.
    /// Otherwise the clients of other nodes could starve those of this one.
    pub(crate) fn on_response(&mut self, now: Time, batch: Departure, config: &Config) {
        let carried = batch.in_flight.max(self.received.wrapping_sub(batch.received));
        if carried < WINDOW_BYTES_MIN {
            return;
        }

        self.latency = now.since(batch.at);
        // With more, the leader's window would be full before an acknowledgement gets through.
        self.window =
            bytes_within(config.election_timeout, carried, self.latency).min(config.inflight_bytes_max);
    }

    /// How long a proposal may wait for the window. After that, it would time out during its two round trips:
    /// one to be forwarded and appended, and one to be acknowledged and committed.
    ///
    /// `latency` is a single measurement, which a stall can make as long as the whole timeout. Every proposal that
    /// finds the window full would then be rejected immediately, even if the link has recovered. So at most a
    /// quarter of the timeout is reserved. By default that is 750 ms, which covers two round trips behind a full
    /// window, of one election timeout each.
    pub(crate) fn wait_max(&self, outcome_timeout: Duration) -> Duration {
        let needed = self.latency.saturating_mul(2).min(outcome_timeout / 4);
        outcome_timeout.saturating_sub(needed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proposal_reserves_two_round_trips_but_at_most_a_quarter_of_its_timeout() {
        let seconds = Duration::from_secs;
        let measured = |latency| ForwardWindow { latency, ..ForwardWindow::default() };
        assert_eq!(measured(seconds(3)).wait_max(seconds(40)), seconds(34), "a short latency");
        assert_eq!(measured(seconds(30)).wait_max(seconds(40)), seconds(30), "after a stall");
    }
}
