//! Remembers the outcomes of sagas with ids, and forgets them once they are old and their memory is needed.

use alloc::{sync::Arc, vec::Vec};
use core::time::Duration;

use quorate_machine::{OutboxOf, Time};

use super::{
    executor::{Executor, Outcome},
    ids::Remembered,
    open::Open,
    record::Record,
    start_digest::start_digest,
};

/// The wall-clock time of the node's start, from which the executor derives the later ones.
#[derive(Clone, Copy, Debug)]
pub(super) struct WallClock {
    pub(super) started: Time,
    pub(super) unix_nanos: u64,
}

impl WallClock {
    pub(super) const fn at(self, now: Time) -> u64 {
        self.unix_nanos.saturating_add(now.as_nanos().saturating_sub(self.started.as_nanos()))
    }

    /// How long ago a saga has ended. If a wrong clock puts that into the future, it has ended before this start.
    fn age(self, saga: &Remembered, now: Time) -> Duration {
        match self.at(now).checked_sub(saga.ended_at) {
            Some(nanos) => Duration::from_nanos(nanos),
            None => now.since(self.started),
        }
    }
}

impl Executor {
    /// Closes a saga that has an id. That needs no sync: after a crash, the saga ends again with the same outcome.
    pub(super) fn remember(&mut self, id: Arc<str>, saga: &Open, outcome: Outcome, out: &mut OutboxOf<Self>) {
        let mut remembered = Remembered {
            id,
            number: saga.name.number,
            start_digest: start_digest(&saga.compiled.plan, &saga.input),
            ended_at: self.wall_clock.at(self.shared.clock.latest()),
            outcome,
        };
        if remembered.bytes() > self.shared.config.data_bytes_max {
            drop_results(&mut remembered.outcome);
        }

        let remembered = Arc::new(remembered);
        out.note(Record::Remembered(Arc::clone(&remembered)));
        self.ids.remember(remembered);

        while self.exceeds_a_limit() && self.may_forget_oldest() {
            self.ids.forget_oldest();
            out.note(Record::Forgotten);
        }
    }

    /// Whether `remembered_max` outcomes are too young to be forgotten.
    pub(super) fn has_too_many_outcomes(&self) -> bool {
        let newest_first = self.ids.remembered().iter().rev();
        let mut older = newest_first.skip(self.shared.config.remembered_max - 1);
        older.next().is_some_and(|saga| !self.is_old(saga))
    }

    fn exceeds_a_limit(&self) -> bool {
        let config = &self.shared.config;
        self.ids.remembered_bytes() > config.remember_bytes
            || self.ids.remembered().len() > config.remembered_max
    }

    fn may_forget_oldest(&self) -> bool {
        self.ids.remembered().front().is_some_and(|saga| self.is_old(saga))
    }

    fn is_old(&self, saga: &Remembered) -> bool {
        self.wall_clock.age(saga, self.shared.clock.latest()) > self.shared.config.remember_for
    }
}

fn drop_results(outcome: &mut Outcome) {
    if let Ok(results) = outcome {
        results.entries = Vec::new();
        results.are_dropped = true;
    }
}
