//! The callers' ids in the model, and how long their outcomes are remembered.

use core::time::Duration;
use std::sync::Arc;

use quorate_txn::saga::{
    Remembered,
    executor::{Bytes, Executor, Failure, Outcome, Record, Refusal},
};

use super::{
    super::{design::NAMES, marks, wal::EndedSaga},
    Due, Model,
    saga::OpenSaga,
};

/// A saga with an id between its outcome and its last record.
#[derive(Debug, PartialEq)]
pub(super) struct Closing {
    id: Arc<str>,
    number: u64,
    plan: &'static str,
    input: Bytes,
    outcome: Outcome,
}

/// What a remembered saga counts against `remember_bytes`.
fn bytes(id: &str, plan: &str, outcome: &Outcome) -> usize {
    let mut bytes = 300 + id.len();
    match outcome {
        Ok(results) => {
            bytes += plan.len();
            for name in NAMES {
                bytes += results.all(name).map(|(_, result)| 100 + name.len() + result.len()).sum::<usize>();
            }
        }
        Err(Failure::Step { step, reason, .. }) => bytes += step.len() + reason.len(),
        Err(_) => {}
    }
    bytes
}

impl Model {
    /// The number of the saga that this start repeats, or `None` if its id is free and may be used.
    pub(super) fn find_saga(&mut self, id: &str, plan: &str, input: &Bytes) -> Result<Option<u64>, Refusal> {
        if !(1..=256).contains(&id.len()) {
            return self.reject(marks::INVALID_ID, Refusal::InvalidId);
        }

        if let Some(saga) = self.sagas.values().find(|saga| saga.caller_id.as_deref() == Some(id)) {
            let number = saga.id.number;
            if saga.plan != plan || saga.input != input {
                return self.reject(marks::ID_OF_OPEN_SAGA, Refusal::IdInUse);
            }
            if number <= self.boot.begun {
                self.cx.mark(marks::REPEATED_AFTER_RESTART);
            }
            return Ok(Some(number));
        }

        if let Some(saga) = self.remembered.iter().find(|saga| *saga.record.id == *id) {
            let number = saga.record.number;
            if saga.plan != plan || saga.input != input {
                return self.reject(marks::ID_OF_ENDED_SAGA, Refusal::IdInUse);
            }
            let has_ended_before = self.boot.remembered.iter().any(|saga| saga.record.number == number);
            self.cx.mark(if has_ended_before {
                marks::REPEATED_AFTER_BOTH
            } else {
                marks::REPEATED_AFTER_END
            });
            return Ok(Some(number));
        }

        let position = self.remembered.len().checked_sub(self.cx.config.remembered_max);
        if position.is_some_and(|position| !self.is_old(&self.remembered[position].record)) {
            return self.reject(marks::TOO_MANY_OUTCOMES, Refusal::TooManyOutcomes);
        }
        if self.forgotten.iter().any(|forgotten| **forgotten == *id) {
            self.cx.mark(marks::ID_REUSED);
        }
        Ok(None)
    }

    /// Expects the record that follows an outcome.
    pub(super) fn close(&mut self, saga: OpenSaga, outcome: &Outcome) {
        let OpenSaga { plan, input, .. } = saga;
        let number = saga.id.number;
        self.cx.due.push(match saga.caller_id {
            Some(id) => Due::Remembered(Closing { id, number, plan, input, outcome: outcome.clone() }),
            None => Due::Note(Record::Ended { number }),
        });
    }

    pub(super) fn check_remembered(&mut self, record: &Arc<Remembered>) {
        let is_due = |due: &Due| matches!(due, Due::Remembered(saga) if saga.number == record.number);
        let position = self.cx.due.iter().position(is_due).expect("the saga has ended");
        let Due::Remembered(saga) = self.cx.due.remove(position) else { unreachable!("it has matched") };
        assert_eq!((&record.id, record.ended_at), (&saga.id, self.unix_nanos()));

        let is_too_large = bytes(&saga.id, saga.plan, &saga.outcome) > self.cx.config.data_bytes_max;
        match &record.outcome {
            Ok(results) if is_too_large && saga.outcome.is_ok() => {
                assert!(results.are_dropped(), "{record:?} is too large");
                assert!(NAMES.iter().all(|name| results.get(name).is_none()), "{record:?} has results");
                self.cx.mark(marks::RESULTS_DROPPED);
            }
            outcome => assert_eq!(*outcome, saga.outcome),
        }
        if record.outcome.as_ref().is_ok_and(|results| !results.are_dropped()) {
            self.cx.mark(marks::RESULTS_REMEMBERED);
        }

        self.remembered.push_back(EndedSaga {
            record: Arc::clone(record),
            plan: saga.plan.into(),
            input: saga.input,
        });
        self.forget();
    }

    /// An outcome is forgotten only if it is the oldest, is older than `remember_for`, and a limit is exceeded.
    fn forget(&mut self) {
        while let Some(oldest) = self.remembered.front() {
            let sizes =
                self.remembered.iter().map(|saga| bytes(&saga.record.id, &saga.plan, &saga.record.outcome));
            let is_too_large = sizes.sum::<usize>() > self.cx.config.remember_bytes;
            let are_too_many = self.remembered.len() > self.cx.config.remembered_max;
            let is_old = self.is_old(&oldest.record);
            let is_in_the_future = oldest.record.ended_at > self.unix_nanos();
            if !is_too_large && !are_too_many {
                if is_old {
                    self.cx.mark(marks::KEPT_ALTHOUGH_OLD);
                }
                return;
            }
            if !is_old {
                self.cx.mark(marks::KEPT_ALTHOUGH_FULL);
                return;
            }

            self.forgotten.push(Arc::clone(&oldest.record.id));
            self.remembered.pop_front();
            self.cx.due.push(Due::Note(Record::Forgotten));
            self.cx.mark(if is_too_large { marks::FORGOTTEN_FOR_BYTES } else { marks::FORGOTTEN_FOR_COUNT });
            if is_in_the_future {
                self.cx.mark(marks::FORGOTTEN_FROM_THE_FUTURE);
            }
        }
    }

    pub(in super::super) fn uptime(&self) -> Duration {
        self.cx.now.since(self.boot.now)
    }

    fn unix_nanos(&self) -> u64 {
        self.boot.unix_nanos + u64::try_from(self.uptime().as_nanos()).expect("a short run")
    }

    /// A saga whose end seems to lie in the future has ended before this process started.
    fn is_old(&self, saga: &Remembered) -> bool {
        let age = self.unix_nanos().checked_sub(saga.ended_at).map_or(self.uptime(), Duration::from_nanos);
        age > self.cx.config.remember_for
    }

    pub(super) fn check_outcomes(&self, node: &Executor) {
        let open = self.sagas.values().filter_map(|saga| saga.caller_id.as_ref());
        let ended = self.remembered.iter().map(|saga| &saga.record.id);
        for id in open.chain(ended).chain(&self.forgotten) {
            let remembered = self.remembered.iter().find(|saga| saga.record.id == *id);
            assert_eq!(node.outcome(id), remembered.map(|saga| &saga.record.outcome), "the outcome of {id}");
        }
    }
}
