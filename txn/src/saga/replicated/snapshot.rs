//! A snapshot of the log, as a sequence of small values.

use alloc::sync::Arc;

use quorate_machine::NodeId;
use serde::{Deserialize, Serialize};

use super::{
    answer::Answer,
    entry::{Position, Request, Retried},
    log::Log,
};
use crate::saga::{End, Record, RecordError, StoredSaga};

/// One value of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part(Content);

/// It is stored, by name or by position: add variants only at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Content {
    Record(Record),
    Node {
        number: u64,
        node: NodeId,
    },
    Retried(Retried),
    Request {
        token: u64,
        request: Request,
    },
    Answer {
        token: u64,
        answer: Answer,
    },
    /// The last part.
    Counts {
        position: Position,
        begun: u64,
        ended: u64,
        answered: u64,
    },
}

impl Log {
    /// Calls `write` with the parts from which [`restore`](Self::restore) rebuilds this log.
    pub fn snapshot(&self, write: &mut dyn FnMut(&Part)) {
        let mut write = |content| write(&Part(content));

        for (number, saga) in &self.image.sagas {
            records_of(*number, saga, &mut |record| write(Content::Record(record)));
        }
        for saga in self.image.ids.remembered() {
            write(Content::Record(Record::Remembered(Arc::clone(saga))));
        }
        for (number, node) in &self.nodes {
            write(Content::Node { number: *number, node: *node });
        }
        for retried in self.retried.values() {
            write(Content::Retried(retried.clone()));
        }

        for (token, request) in self.requests.waiting() {
            write(Content::Request { token: *token, request: request.clone() });
        }
        for token in self.requests.answered() {
            if let Some(answer) = self.requests.answer_of(*token) {
                write(Content::Answer { token: *token, answer });
            }
        }

        write(Content::Counts {
            position: self.position,
            begun: self.image.begun,
            ended: self.ended_count,
            answered: self.requests.answer_count,
        });
    }

    /// Calls `read` for each part of a [snapshot](Self::snapshot), and not after the last.
    ///
    /// # Errors
    /// Those of `read`, and if the records contradict each other.
    pub fn restore<E: From<RecordError>>(mut read: impl FnMut() -> Result<Part, E>) -> Result<Self, E> {
        let mut log = Self::default();
        loop {
            match read()?.0 {
                Content::Record(record) => log.image.absorb(record)?,
                Content::Node { number, node } => {
                    log.nodes.insert(number, node);
                }
                Content::Retried(retried) => {
                    log.retried.insert((retried.number, retried.step), retried);
                }
                Content::Request { token, request } => log.requests.enqueue(token, request),
                Content::Answer { token, answer } => log.requests.keep_answer(token, answer),
                Content::Counts { position, begun, ended, answered } => {
                    log.position = position;
                    log.image.begun = begun;
                    log.ended_count = ended;
                    log.requests.answer_count = answered;
                    return Ok(log);
                }
            }
        }
    }
}

fn records_of(number: u64, saga: &StoredSaga, record: &mut dyn FnMut(Record)) {
    record(Record::begun(saga.id.clone(), number, saga.plan.clone(), saga.fingerprint, saga.input.clone()));
    if let Some(failure) = saga.failure.clone() {
        record(Record::Reason { number, failure });
    }

    for (step, end) in (0..).zip(&saga.steps) {
        if *end != End::Open {
            record(Record::Step { number, step, end: end.clone() });
        }
    }
}
