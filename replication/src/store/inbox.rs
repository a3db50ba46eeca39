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
    /// The latest round to which the peer had responded when this was buffered. `None` if it never was.
    pub(crate) buffered_after: Option<u64>,
}

impl Report {
    pub(crate) const fn new(state: Clock) -> Self {
        Self { state, wants_ack: false, is_answer: false, answered: 0, buffered_after: None }
    }

    fn bytes(&self) -> usize {
        size_of::<Self>() + size_of::<Dot>() * self.state.len()
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Inbox {
    /// In the order of their states, with the times of their arrival.
    reports: VecDeque<(Time, Report)>,
    bytes: usize,
    /// How many of them want an acknowledgement.
    acks_wanted: usize,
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
        let before = self.reports.iter().rposition(|(_, held)| report.state.includes(&held.state));
        if before.is_some_and(|at| self.reports[at].1 == report) {
            return;
        }

        self.bytes += report.bytes();
        self.acks_wanted += usize::from(report.wants_ack);
        self.reports.insert(before.map_or(0, |at| at + 1), (now, report));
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
