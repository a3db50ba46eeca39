//! The states that one peer has reported, and that this node does not include yet.

use alloc::collections::VecDeque;
use core::hash::{Hash, Hasher};

use quorate_machine::Time;

use super::{interval::Interval, pop_front_if};
use crate::clock::{Clock, Dot};

/// A state of a peer, and what its message means once this node includes it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Report {
    pub(crate) state: Clock,
    pub(crate) wants_ack: bool,
    /// Whether it responds to a request of this process.
    pub(crate) is_answer: bool,
    /// The number of that request if the peer counts towards read quorums, and otherwise 0.
    pub(crate) answered: u64,
    /// The part of `state` that counts for quorum reads, if the peer may have lost the rest with its disk.
    pub(crate) counted: Option<Clock>,
}

impl Report {
    pub(crate) const fn new(state: Clock) -> Self {
        Self { state, wants_ack: false, is_answer: false, answered: 0, counted: None }
    }

    pub(super) fn bytes(&self) -> usize {
        let origins = self.state.len() + self.counted.as_ref().map_or(0, Clock::len);
        size_of::<Self>() + size_of::<Dot>() * origins
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Inbox {
    /// In the order of their states, with the times of their arrival.
    pub(super) reports: VecDeque<(Time, Report)>,
    /// The sum of their sizes.
    bytes: usize,
    /// How many of them want an acknowledgement.
    pub(super) acks_wanted: usize,
    /// Whether a state may lack writes of the one before it. Only a lost disk causes that.
    is_forked: bool,
}

/// Omits the times, which are specific to one run.
impl Hash for Inbox {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.reports.len().hash(state);
        for (_, report) in &self.reports {
            report.hash(state);
        }
    }
}

impl Inbox {
    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// When the first report arrived, if there is one.
    pub(crate) fn waits_since(&self) -> Option<Time> {
        self.reports.front().map(|(at, _)| *at)
    }

    pub(crate) const fn wants_ack(&self) -> bool {
        self.acks_wanted > 0
    }

    pub(crate) fn latest(&self) -> Option<&Clock> {
        self.reports.back().map(|(_, report)| &report.state)
    }

    /// Whether any of the states has these writes.
    pub(crate) fn waits_for(&self, writes: Interval) -> bool {
        self.reports.iter().rev().any(|(_, report)| report.state.get(writes.origin) >= writes.last)
    }

    pub(crate) fn insert(&mut self, now: Time, report: Report) {
        let before = self.reports.iter().rposition(|(_, held)| report.state.descends(&held.state));
        if before.is_some_and(|at| self.reports[at].1 == report) {
            return;
        }

        let place = before.map_or(0, |at| at + 1);
        if self.reports.is_empty() {
            self.is_forked = false;
        }
        if self.reports.get(place).is_some_and(|(_, next)| !next.state.descends(&report.state)) {
            self.is_forked = true;
        }

        self.bytes += report.bytes();
        self.acks_wanted += usize::from(report.wants_ack);
        self.reports.insert(place, (now, report));
    }

    /// Of each state, only the writes in this clock count for quorum reads from now on.
    pub(crate) fn count_only(&mut self, writes: &Clock) {
        for (_, report) in self.reports.iter_mut().rev() {
            if !writes.descends(&report.state) {
                self.bytes -= report.bytes();
                report.counted.get_or_insert_with(|| report.state.clone()).intersect(writes);
                self.bytes += report.bytes();
            } else if !self.is_forked {
                return; // the clock includes all earlier states too
            }
        }
    }

    /// Drops the reports that have arrived by this time. Later ones may precede them in the order of states.
    pub(crate) fn drop_until(&mut self, time: Time) {
        self.reports.retain(|(at, _)| *at > time);
        self.bytes = self.reports.iter().map(|(_, report)| report.bytes()).sum();
        self.acks_wanted = self.reports.iter().filter(|(_, report)| report.wants_ack).count();
    }

    pub(crate) fn pop(&mut self) -> Option<Report> {
        self.pop_if(|_| true)
    }

    /// Takes the first report if the condition holds for its state.
    pub(crate) fn pop_if(&mut self, condition: impl Fn(&Clock) -> bool) -> Option<Report> {
        let (_, report) = pop_front_if(&mut self.reports, |(_, report)| condition(&report.state))?;
        self.bytes -= report.bytes();
        self.acks_wanted -= usize::from(report.wants_ack);
        Some(report)
    }
}
