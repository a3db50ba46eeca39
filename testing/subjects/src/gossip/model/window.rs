//! Flow control: a `Tell` fails as `Busy` exactly if an earlier one is too far behind it.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_machine::Time;

/// This many broadcasts may always be in flight, and may overtake an earlier one.
pub(super) const WINDOW: u64 = 64;
/// This many may be in flight while they wait for an unresponsive member.
const BACKLOG_MAX: u64 = 1_024;

#[derive(Clone, Debug)]
struct Open {
    since: Time,
    /// Whether it has waited for an unresponsive member.
    has_stalled: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Window {
    /// If no broadcast completes for this long, a member is unresponsive.
    stall_after: Duration,
    /// The process's own broadcasts that are in flight, by number.
    open: BTreeMap<u64, Open>,
    next_number: u64,
    completed_at: Time,
}

impl Window {
    pub(super) fn new(probe_every: Duration) -> Self {
        Self { stall_after: probe_every * 2, open: BTreeMap::new(), next_number: 1, completed_at: Time::ZERO }
    }

    /// A process looks for a stall whenever it gets a `Tell`, even if it then rejects that.
    pub(super) fn detect_stall(&mut self, now: Time) {
        let Some(oldest) = self.open.values().next() else { return };
        if now.since(oldest.since.max(self.completed_at)) < self.stall_after {
            return;
        }

        for open in self.open.values_mut() {
            open.has_stalled = true;
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.open.iter().any(|(number, open)| {
            let limit = if open.has_stalled { BACKLOG_MAX } else { WINDOW };
            self.next_number - number >= limit
        })
    }

    /// Returns the number of the new broadcast.
    pub(super) fn begin(&mut self, now: Time) -> u64 {
        let number = self.next_number;
        self.next_number += 1;
        self.open.insert(number, Open { since: now, has_stalled: false });
        number
    }

    pub(super) fn end(&mut self, now: Time, number: u64) {
        self.open.remove(&number);
        self.completed_at = now;
    }
}
