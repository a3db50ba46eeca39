//! Chooses which of Raft's ignored messages a driver logs.

use alloc::vec::Vec;
use core::{mem::discriminant, time::Duration};

use quorate_raft::{IgnoreReason, Ignored, RaftNode};

/// How often a warning is repeated while its cause lasts.
const REPEAT_AFTER: Duration = Duration::from_secs(60);
/// The most warnings in that time, whatever their peers and reasons.
const WARNINGS_MAX: usize = 16;

/// A rate limit for warnings, by peer and kind of reason.
#[derive(Debug, Default)]
pub struct Warnings {
    recent: Vec<Ignored>,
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
}
