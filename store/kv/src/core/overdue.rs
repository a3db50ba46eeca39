//! Linearizable reads that have found a key past its expiry, as the first ones after an outage do.
//!
//! Hiding the key would not be linearizable, because a node with a slower clock could still return it. So such a
//! read commits its time to the log, and then runs again.

use std::collections::BTreeMap;

use quorate_machine::{OutboxOf, Tag, Time};

use super::{Core, Reads};
use crate::operation::Operation;

#[derive(Clone, Debug, Default)]
pub(super) struct OverdueReads {
    /// The reads that must propose their time, with that time. This is empty between steps.
    found: Vec<(Tag, u64, Reads)>,
    /// The reads that wait for their tick, which has the same tag.
    ticking: BTreeMap<Tag, Reads>,
    /// The reads whose tick is applied. This is empty between steps.
    ready: Vec<(Tag, Reads)>,
}

impl OverdueReads {
    pub(super) fn add(&mut self, tag: Tag, log_ms: u64, reads: Reads) {
        self.found.push((tag, log_ms, reads));
    }

    /// Whether a read is ready for its next command.
    pub(super) const fn can_continue(&self) -> bool {
        !self.found.is_empty() || !self.ready.is_empty()
    }

    /// Whether the write with this tag is the tick of a read.
    pub(super) fn has_tick(&self, tag: Tag) -> bool {
        self.ticking.contains_key(&tag)
    }

    pub(super) fn on_tick_applied(&mut self, tag: Tag) {
        self.ready.extend(self.ticking.remove_entry(&tag));
    }

    pub(super) fn on_tick_failed(&mut self, tag: Tag) {
        self.ticking.remove(&tag);
    }
}

impl Core {
    /// Submits the next command of each read that a step of the replica has advanced.
    pub(super) fn continue_overdue_reads(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        for (tag, log_ms, reads) in core::mem::take(&mut self.overdue.found) {
            let tick = self.write_command(log_ms, vec![Operation::Tick]);
            self.overdue.ticking.insert(tag, reads);
            self.submit(now, tag, tick, out);
        }

        for (tag, reads) in core::mem::take(&mut self.overdue.ready) {
            self.submit(now, tag, quorate_replica::Command::Read(reads), out);
        }
    }
}
