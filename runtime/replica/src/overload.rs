//! Admission control: a node proposes only what the cluster can commit in time.
//!
//! A proposal cannot be taken back. If it times out, it still costs its bytes and delays all later ones. So
//! a node's uncommitted writes are limited to a window that follows the measured commit rate, and further
//! writes wait here, in order. They are rejected only once a write is *overdue*: uncommitted three quarters of
//! `outcome_timeout` after its submission, and after the last change of leader. A wrong estimate of the rate
//! therefore rejects nothing by itself.

use alloc::collections::VecDeque;
use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{Tag, Time, pacer::bytes_within};
use quorate_raft::Refusal;

use crate::{
    Failure, Query, Replicated,
    pending::Writes,
    protocol::{Out, Protocol},
};

/// How many writes are timed in the smallest window, if writes are small.
const SAMPLES_PER_WINDOW: usize = 8;

/// The window of proposed writes, and the queue before it.
#[derive(Clone, Debug)]
pub(crate) struct Throttle {
    outcome_timeout: Duration,
    /// No write is proposed while this many bytes are in flight.
    window: usize,
    window_min: usize,
    window_max: usize,
    /// When a write last found the window full, or was overdue.
    congested_at: Time,
    /// The bytes of all `samples`, plus `unsampled`.
    in_flight: usize,
    /// What was proposed since the last sample. Always far less than the window.
    unsampled: usize,
    samples: VecDeque<Sample>,
    waiting: VecDeque<Waiting>,
    waiting_bytes: usize,
    has_leader: bool,
    leader_changed_at: Time,
}

/// A proposed write that is timed. It stands for all writes since the previous sample.
#[derive(Clone, Copy, Debug)]
struct Sample {
    number: Tag,
    submitted_at: Time,
    proposed_at: Time,
    /// The size of the writes that it stands for.
    bytes: usize,
    /// What was in flight right after it was proposed.
    backlog: usize,
}

/// A write that has not been proposed.
#[derive(Clone, Debug)]
struct Waiting {
    number: Tag,
    submitted_at: Time,
    payload: Bytes,
}

impl Throttle {
    pub(crate) fn new(raft: &quorate_raft::Config) -> Self {
        // The leader would not send more than `inflight_bytes_max` anyway.
        let window = raft.inflight_bytes_max.max(raft.batch_bytes_max);
        Self {
            outcome_timeout: raft.outcome_timeout,
            window,
            window_min: raft.batch_bytes_max / 4,
            // A forwarded write takes two round trips.
            window_max: window.saturating_mul(2),
            congested_at: Time::ZERO,
            in_flight: 0,
            unsampled: 0,
            samples: VecDeque::new(),
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            has_leader: false,
            leader_changed_at: Time::ZERO,
        }
    }

    /// False only if no write is timed, and so none waits.
    #[inline]
    pub(crate) fn is_active(&self) -> bool {
        !self.samples.is_empty()
    }

    /// The time without a leader says nothing about the load.
    pub(crate) fn on_leader_change(&mut self, now: Time, has_leader: bool) {
        self.has_leader = has_leader;
        self.leader_changed_at = now;
        for sample in &mut self.samples {
            sample.proposed_at = now;
        }
    }

    #[inline]
    fn has_capacity(&self) -> bool {
        self.in_flight < self.window
    }

    fn overdue_after(&self) -> Duration {
        self.outcome_timeout / 4 * 3
    }

    fn is_overdue(&self, now: Time) -> bool {
        let Some(oldest) = self.samples.front() else { return false };
        let since = oldest.submitted_at.max(self.leader_changed_at);
        now.since(since) > self.overdue_after()
    }

    #[inline]
    fn on_proposed(&mut self, now: Time, write: &Waiting) {
        self.in_flight += write.payload.len();
        self.unsampled += write.payload.len();

        if self.unsampled >= self.window_min / SAMPLES_PER_WINDOW {
            self.samples.push_back(Sample {
                number: write.number,
                submitted_at: write.submitted_at,
                proposed_at: now,
                bytes: self.unsampled,
                backlog: self.in_flight,
            });
            self.unsampled = 0;
        }
    }

    /// Removes the samples that were committed or have failed.
    fn collect_samples(&mut self, now: Time, writes: &mut Writes) {
        while let Some(&sample) = self.samples.front() {
            let is_committed = match writes.get_mut(sample.number) {
                Some(write) if write.at.is_none() => return,
                Some(_) => true,
                None => false,
            };

            self.samples.pop_front();
            self.in_flight -= sample.bytes;
            if now.since(sample.proposed_at) > self.overdue_after() {
                self.congested_at = now;
            }
            self.resize_window(sample.backlog, now.since(sample.proposed_at), is_committed);
        }
    }

    /// Aims at what is committed in half of the timeout. The rate of a prompt write is only a lower bound,
    /// since the cluster may have been idle, so only an overdue write shrinks the window.
    fn resize_window(&mut self, backlog: usize, latency: Duration, is_committed: bool) {
        let aim =
            bytes_within(self.outcome_timeout / 2, backlog, latency).clamp(self.window_min, self.window_max);

        if latency >= self.outcome_timeout {
            self.window = self.window_min;
        } else if latency > self.overdue_after() {
            self.window = self.window.min(aim);
        } else if is_committed {
            // Slow disks can take more than half of the timeout, however little is in flight.
            let probe = backlog.saturating_add(self.window_min).min(self.window_max);
            // A buffer can absorb a small backlog at a rate that does not last.
            let doubled = backlog.saturating_mul(2);
            self.window = self.window.max(aim.min(doubled)).max(probe);
        }
    }

    /// A write has found the window full. Restores the initial window if what has shrunk it is long past.
    fn on_full(&mut self, now: Time) {
        if now.since(self.congested_at) > self.outcome_timeout {
            self.window = self.window.max(self.window_max / 2);
        }
        self.congested_at = now;
    }

    /// Takes the oldest waiting write if it has timed out while there is no leader.
    fn pop_leaderless(&mut self, now: Time) -> Option<Waiting> {
        let oldest = self.waiting.front()?;
        if self.has_leader || now.since(oldest.submitted_at) < self.outcome_timeout {
            return None;
        }
        self.pop_waiting()
    }

    fn pop_waiting(&mut self) -> Option<Waiting> {
        let write = self.waiting.pop_front()?;
        self.waiting_bytes -= write.payload.len();
        Some(write)
    }
}

impl<S: Replicated, Q: Query<S::State>> Protocol<S, Q> {
    /// Proposes a new write, lets it wait, or rejects it.
    #[inline(always)]
    #[expect(clippy::inline_always, reason = "every write passes here, and the compiler would call it")]
    pub(crate) fn admit(&mut self, now: Time, number: Tag, payload: Bytes, out: &mut Out<S, Q>) {
        let write = Waiting { number, submitted_at: now, payload };

        // While there is capacity, no write waits, so this one overtakes none.
        if self.throttle.has_capacity() {
            self.propose_admitted(now, write, out);
        } else {
            self.defer(now, write, out);
        }
    }

    #[cold]
    fn defer(&mut self, now: Time, write: Waiting, out: &mut Out<S, Q>) {
        let bytes = write.payload.len();
        let max = self.config.raft.proposal_bytes_max;

        if bytes > max {
            self.on_write_refused(now, write.number, write.payload, Refusal::TooLarge { bytes, max }, out);
        } else if self.throttle.in_flight + self.throttle.waiting_bytes >= self.config.raft.log_bytes_max {
            self.end_held(write.number, Failure::Busy, out);
        } else {
            self.throttle.on_full(now);
            self.throttle.waiting_bytes += bytes;
            self.throttle.waiting.push_back(write);
            self.release_writes(now, out);
        }
    }

    /// Proposes the waiting writes that fit into the window, and rejects the others if a write is overdue.
    /// It runs after each step of Raft, and so at least once per heartbeat or election timeout.
    pub(crate) fn release_writes(&mut self, now: Time, out: &mut Out<S, Q>) {
        self.throttle.collect_samples(now, &mut self.pending.writes);

        while let Some(write) = self.throttle.pop_leaderless(now) {
            let refusal = self.raft.waiting().map_or(Refusal::NoLeader, Refusal::Waiting);
            self.on_write_refused(now, write.number, write.payload, refusal, out);
        }

        while self.throttle.has_capacity() || self.is_sole_voter() {
            let Some(write) = self.throttle.pop_waiting() else { return };
            // This may follow a wake, which must leave a later deadline than `now`.
            self.propose_admitted(now.next(), write, out);
        }

        if self.throttle.has_leader && self.throttle.is_overdue(now) {
            while let Some(write) = self.throttle.pop_waiting() {
                self.end_held(write.number, Failure::Busy, out);
            }
        }
    }

    /// Its commits wait for no link, and a window would only limit what one sync can write.
    fn is_sole_voter(&self) -> bool {
        self.raft.members().voters().ids() == [self.config.raft.id]
    }

    #[inline(always)]
    #[expect(clippy::inline_always, reason = "every write passes here, and the compiler would call it")]
    fn propose_admitted(&mut self, now: Time, write: Waiting, out: &mut Out<S, Q>) {
        self.throttle.on_proposed(now, &write);
        self.propose(now, write.number, write.payload, out);
    }
}
