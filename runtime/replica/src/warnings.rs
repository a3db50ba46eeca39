//! Chooses what a driver logs about Raft: ignored messages, and what the node waits for.

use alloc::vec::Vec;
use core::{mem::discriminant, time::Duration};

use quorate_machine::Time;
use quorate_raft::{IgnoreReason, Ignored, RaftNode, Waiting};

/// How often a warning is repeated while its cause lasts.
const REPEAT_AFTER: Duration = Duration::from_secs(60);
/// The most warnings in that time, whatever their peers and reasons.
const WARNINGS_MAX: usize = 16;
/// How long a node waits for the same thing before that is logged. At its start, it has not heard its peers yet.
const WAITING_MIN: Duration = Duration::from_secs(1);

/// A rate limit for warnings, by peer and kind of reason.
#[derive(Debug, Default)]
pub struct Warnings {
    recent: Vec<Ignored>,
    waiting: Option<Waiting>,
    waiting_since: Time,
    logged: Option<Waiting>,
}

impl Warnings {
    /// The warning to log now, if any. Call it in each turn. A conflict is left to the error that stops the node.
    #[inline]
    pub fn next(&mut self, raft: &RaftNode) -> Option<Ignored> {
        let ignored = raft.last_ignored()?;
        if !ignored.reason.needs_operator() || matches!(ignored.reason, IgnoreReason::Conflict { .. }) {
            return None;
        }

        self.recent.retain(|logged| ignored.at.since(logged.at) < REPEAT_AFTER);
        let is_same = |logged: &Ignored| {
            logged.peer == ignored.peer && discriminant(&logged.reason) == discriminant(&ignored.reason)
        };
        if self.recent.len() >= WARNINGS_MAX || self.recent.iter().any(is_same) {
            return None;
        }

        self.recent.push(ignored);
        Some(ignored)
    }

    /// What the node waits for, once per change. Call it in each turn.
    #[inline]
    pub fn next_waiting(&mut self, now: Time, raft: &RaftNode) -> Option<Waiting> {
        let waiting = raft.waiting();
        if waiting != self.waiting {
            self.waiting = waiting;
            self.waiting_since = now;
        }
        if waiting == self.logged || now.since(self.waiting_since) < WAITING_MIN {
            return None;
        }

        self.logged = waiting;
        waiting
    }
}
