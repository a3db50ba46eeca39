//! Detects that this node's disk is slow, so that other nodes lead its groups.
//!
//! A leader applies only entries that are on its own disk, even if its followers have committed them. A
//! transaction needs several such entries in a row before its votes time out.

use std::time::Duration;

use quorate_machine::{Ticket, Time};

/// For how many election timeouts all syncs must be slow. One slow sync must not move thousands of leaders.
const SLOW_AFTER: u32 = 2;
/// For how many election timeouts no sync must be slow before the node leads again.
const RECOVERED_AFTER: u32 = 5;

/// Measures the sync latency of one record at a time. A sync is slow if it takes more than half an
/// election timeout.
#[derive(Clone, Default)]
pub(super) struct Disk {
    /// The record that is being timed, and when it was issued.
    sample: Option<(Ticket, Time)>,
    /// The total duration of the slow syncs since the last fast one.
    slow_for: Duration,
    /// While the disk counts as slow: when its latest slow sync ended.
    slow_at: Option<Time>,
}

impl Disk {
    pub(super) fn on_issued(&mut self, now: Time, ticket: Option<Ticket>) {
        if self.sample.is_none() {
            self.sample = ticket.map(|ticket| (ticket, now));
        }
    }

    pub(super) fn on_persisted(&mut self, now: Time, ticket: Ticket, election_timeout: Duration) {
        let was_slow = self.is_slow(now, election_timeout);
        let Some((sampled, issued_at)) = self.sample else { return };
        if ticket < sampled {
            return;
        }
        self.sample = None;

        let took = now.since(issued_at);
        if took > election_timeout / 2 {
            self.slow_for = self.slow_for.saturating_add(took);
            if was_slow {
                self.slow_at = Some(now);
            }
        } else {
            // Only a fast sync shows a recovery. An idle disk may be as slow as before.
            self.slow_for = Duration::ZERO;
            if self.slow_at.is_some_and(|at| now.since(at) >= election_timeout * RECOVERED_AFTER) {
                self.slow_at = None;
            }
        }
    }

    pub(super) fn is_slow(&self, now: Time, election_timeout: Duration) -> bool {
        if self.slow_at.is_some() {
            return true;
        }

        // The sync in progress counts too, since it may never end.
        let Some((_, issued_at)) = self.sample else { return false };
        let pending = now.since(issued_at);
        pending > election_timeout / 2
            && self.slow_for.saturating_add(pending) >= election_timeout * SLOW_AFTER
    }
}
