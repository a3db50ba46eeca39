//! The deltas of one peer that wait for their base state.

use alloc::collections::VecDeque;
use core::hash::{Hash, Hasher};

use quorate_machine::Time;

use super::message::Changes;
use crate::clock::{Clock, Dot};

/// A delta from a peer, and what its message means once this node includes it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Delta {
    pub(crate) changes: Changes,
    pub(crate) wants_ack: bool,
    /// Whether it responds to a request of this process.
    pub(crate) is_answer: bool,
    /// The number of that request if the peer counts towards read quorums, and otherwise 0.
    pub(crate) answered: u64,
}

impl Delta {
    pub(crate) const fn new(changes: Changes) -> Self {
        Self { changes, wants_ack: false, is_answer: false, answered: 0 }
    }

    fn needs_no_more_than(&self, other: &Self) -> bool {
        match (&self.changes.since, &other.changes.since) {
            (Some(ours), Some(theirs)) => theirs.includes(ours),
            (ours, _) => ours.is_none(),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Inbox {
    /// In the order of their base states, with the times of their arrival.
    deltas: VecDeque<(Time, Delta)>,
    bytes: usize,
    /// How many writes the first delta lacked at the last check.
    lacked: Option<u64>,
    is_stalled: bool,
}

/// Omits the times, which are specific to one run.
impl Hash for Inbox {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.deltas.len(), self.lacked, self.is_stalled).hash(state);
        for (_, delta) in &self.deltas {
            delta.hash(state);
        }
    }
}

impl Inbox {
    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// When the first delta arrived, if there is one.
    pub(crate) fn waits_since(&self) -> Option<Time> {
        self.deltas.front().map(|(at, _)| *at)
    }

    /// For each origin, the last write that the first delta needs and `seen` lacks.
    pub(crate) fn lacks<'a>(&'a self, seen: &'a Clock) -> impl Iterator<Item = Dot> + 'a {
        let base = self.deltas.front().and_then(|(_, delta)| delta.changes.since.as_ref());
        base.into_iter().flat_map(Clock::iter).filter(|dot| !seen.contains(*dot))
    }

    /// Whether none of the writes that the first delta needs has arrived between the last two checks.
    pub(crate) const fn is_stalled(&self) -> bool {
        self.is_stalled
    }

    pub(crate) fn check_progress(&mut self, seen: &Clock) {
        let counts = self.lacks(seen).map(|dot| dot.counter.get() - seen.get(dot.actor));
        let lacks = counts.reduce(u64::saturating_add);
        self.is_stalled = lacks.is_some() && lacks == self.lacked;
        self.lacked = lacks;
    }

    pub(crate) fn insert(&mut self, now: Time, delta: Delta) {
        let before = self.deltas.iter().rposition(|(_, held)| held.needs_no_more_than(&delta));
        if before.is_some_and(|at| self.deltas[at].1 == delta) {
            return;
        }

        self.bytes += delta.changes.bytes();
        self.deltas.insert(before.map_or(0, |at| at + 1), (now, delta));
    }

    pub(crate) fn pop(&mut self) -> Option<Delta> {
        let (_, delta) = self.deltas.pop_front()?;
        self.bytes -= delta.changes.bytes();
        self.lacked = None;
        self.is_stalled = false;
        Some(delta)
    }

    /// Takes the first delta if `seen` includes its base state.
    pub(crate) fn pop_ready(&mut self, seen: &Clock) -> Option<Delta> {
        if self.deltas.is_empty() || self.lacks(seen).next().is_some() {
            return None;
        }
        self.pop()
    }
}
