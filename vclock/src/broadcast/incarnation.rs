//! This node's incarnation, which must never use a dot twice.

use quorate_machine::OutboxOf;

use super::{
    entry::{Origin, latest},
    event::Event,
    record::Record,
    state::Broadcast,
};
use crate::{Dot, VClock};

/// The origin of this node's messages, and the dots that it has used.
#[derive(Clone, Debug, Hash)]
pub(super) struct Incarnation {
    origin: Origin,
    /// Whether the record of this incarnation has been issued.
    is_recorded: bool,
    /// Whether peers have seen messages from this origin that this node has no record of.
    has_impostor: bool,
    /// The greatest counter that this origin has used.
    used: u64,
}

impl Incarnation {
    pub(super) fn new(origin: Origin, is_recorded: bool, used: u64) -> Self {
        Self { origin, is_recorded, has_impostor: false, used }
    }

    pub(super) fn origin(&self) -> Origin {
        self.origin
    }

    pub(super) fn used(&self) -> u64 {
        self.used
    }

    pub(super) fn has_impostor(&self) -> bool {
        self.has_impostor
    }

    /// The dot of the next message; `None` if the counter is exhausted.
    pub(super) fn next_dot(&self) -> Option<Dot<Origin>> {
        Dot::new(self.origin, self.used.checked_add(1)?)
    }

    /// Marks the dot from [`Self::next_dot`] as used.
    pub(super) fn use_dot(&mut self, dot: Dot<Origin>) {
        self.used = dot.counter.get();
    }

    /// Checks whether others have seen messages of this origin that it has never sent.
    pub(super) fn detect_impostor(&mut self, seen: &VClock<Origin>, out: &mut OutboxOf<Broadcast>) {
        if seen.get(&self.origin) <= self.used || self.has_impostor {
            return;
        }
        self.has_impostor = true;
        if let Some(seen) = latest(seen, self.origin) {
            out.emit(Event::Impostor { seen });
        }
    }

    /// Issues the record of this incarnation, unless it has one.
    pub(super) fn record(&mut self, out: &mut OutboxOf<Broadcast>) {
        if !self.is_recorded {
            self.is_recorded = true;
            out.note(Record::Birth(self.origin));
        }
    }

    pub(super) fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        if self.is_recorded {
            record(Record::Birth(self.origin));
        }
    }
}
