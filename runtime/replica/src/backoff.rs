//! What a node does while its state cannot be stored: it keeps its log, and tries again after pauses that double.

use alloc::boxed::Box;
use core::time::Duration;

use quorate_machine::Time;
use quorate_raft::{Refusal, Role};

use crate::{
    Event, Failure, Query, Replicated, Unreadable,
    job::Progress,
    protocol::{Out, Protocol},
};

/// The longest pause, as a multiple of the first.
const GROWTH_MAX: u32 = 64;

/// When to take the next snapshot after one has failed.
#[derive(Clone, Debug, Default)]
pub struct Backoff {
    failed: Option<Box<Failed>>,
    was_upgraded: bool,
}

#[derive(Clone, Debug)]
struct Failed {
    why: Unreadable,
    pause: Duration,
    /// `None` once the pause is over.
    retry_at: Option<Time>,
    was_log_full: bool,
}

impl Backoff {
    /// Why the latest snapshot has failed, if it has.
    #[inline]
    pub fn error(&self) -> Option<&Unreadable> {
        self.failed.as_ref().map(|failed| &failed.why)
    }

    /// When to call [`on_wake`](Self::on_wake).
    #[inline]
    pub fn deadline(&self) -> Option<Time> {
        self.failed.as_ref()?.retry_at
    }

    /// Whether to take a snapshot now. After a failure, one is taken even if none `is_due`, so that the error ends with
    /// its cause. A log that has just become full does not wait, because the value may be gone.
    #[inline]
    pub fn wants_snapshot(&self, is_due: bool, is_log_full: bool) -> bool {
        match &self.failed {
            Some(failed) => failed.retry_at.is_none() || (is_log_full && !failed.was_log_full),
            None => is_due,
        }
    }

    /// Begins a pause.
    #[cold]
    pub fn on_failure(&mut self, now: Time, why: Unreadable, is_log_full: bool, first_pause: Duration) {
        let doubled = self.failed.as_ref().map_or(Duration::ZERO, |failed| failed.pause.saturating_mul(2));
        let pause = doubled.clamp(first_pause, first_pause.saturating_mul(GROWTH_MAX));
        self.failed =
            Some(Box::new(Failed { why, pause, retry_at: Some(now + pause), was_log_full: is_log_full }));
    }

    /// Ends a pause that is over, and returns whether there was one.
    #[inline]
    pub fn on_wake(&mut self, now: Time) -> bool {
        let Some(failed) = &mut self.failed else { return false };
        failed.retry_at.take_if(|at| *at <= now).is_some()
    }

    /// Ends the pause when the cluster has been upgraded, because it can then store more values. Call it before each
    /// [`wants_snapshot`](Self::wants_snapshot).
    #[inline]
    pub fn follow_version(&mut self, is_upgraded: bool) {
        if is_upgraded
            && !self.was_upgraded
            && let Some(failed) = &mut self.failed
        {
            failed.pause = Duration::ZERO;
            failed.retry_at = None;
        }
        self.was_upgraded = is_upgraded;
    }

    /// The state was stored, or was replaced by a snapshot.
    pub fn clear(&mut self) {
        self.failed = None;
    }
}

impl<S, Q> Protocol<S, Q> {
    pub(crate) fn snapshot_error(&self) -> Option<&Unreadable> {
        self.snapshots.backoff.error().or_else(|| self.kind.row_error())
    }

    /// Whether a write that Raft has rejected for this reason found a log that no snapshot can shorten.
    ///
    /// A follower only learns that its leader is busy. But a node compacts before half of its limit, so the value has then
    /// been in the state for the other half, and this log is at least that long.
    pub(crate) fn full_log(&self, refusal: Refusal, bytes: usize) -> Option<Failure> {
        let why = self.snapshots.backoff.error()?;
        let is_long = self.raft.status().log_bytes + bytes > self.config.raft.log_bytes_max / 2;
        let is_full = if self.raft.role() == Role::Leader { self.raft.needs_snapshot() } else { is_long };
        (refusal == Refusal::Busy && is_full)
            .then(|| Failure::LogFull { path: why.path().unwrap_or_default() })
    }
}

impl<S: Replicated, Q: Query<S::State>> Protocol<S, Q> {
    /// The state at this progress cannot be stored. Callers that asked later get an attempt of their own.
    #[cold]
    pub(crate) fn on_unstorable(
        &mut self,
        now: Time,
        progress: Progress,
        why: Unreadable,
        out: &mut Out<S, Q>,
    ) {
        let failure = Failure::Unstorable { path: why.path().unwrap_or_default() };
        let is_log_full = self.is_log_full();
        self.snapshots.is_written = false;
        self.migration.on_compaction_rejected();
        self.snapshots.backoff.on_failure(now, why.clone(), is_log_full, self.config.raft.election_timeout);
        out.emit(Event::SnapshotFailed { why });

        for tag in self.take_callers(progress.upto) {
            out.emit(Event::Failed { tag, failure });
        }
        self.end_compactions(progress.upto, Err(failure), out);
        self.end_first_commands(failure, out);
    }
}
