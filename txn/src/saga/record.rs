use alloc::{borrow::Cow, collections::BTreeMap, sync::Arc, vec::Vec};

use bytes::Bytes;
use quorate_machine::NodeId;
use thiserror::Error;

use super::{
    executor::Failure,
    ids::{Ids, Remembered},
};

/// A record for the node's write-ahead log (WAL), also known as the saga log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record {
    /// A saga begins.
    Begun {
        /// Its number, which is above all previous ones.
        number: u64,
        /// The name of its plan.
        plan: Cow<'static, str>,
        /// A hash of the plan.
        fingerprint: u64,
        /// Its input.
        input: Bytes,
    },
    /// A step of a saga has ended, or was compensated.
    Step {
        /// The saga.
        number: u64,
        /// The step.
        step: u32,
        /// Its new state.
        end: End,
    },
    /// A saga has ended.
    Ended {
        /// The saga.
        number: u64,
    },
    /// The id of the node, which is part of its idempotency keys. It precedes the first saga. If a release before
    /// 0.2.0 began that, the node records its id when it starts.
    Node(NodeId),
    /// Like [`Begun`](Self::Begun), for a saga with the caller's id. It is one record, so that no crash separates them.
    BegunAs {
        /// The id, which no open or remembered saga has.
        id: Arc<str>,
        /// Its number, which is above all previous ones.
        number: u64,
        /// The name of its plan.
        plan: Cow<'static, str>,
        /// A hash of the plan.
        fingerprint: u64,
        /// Its input.
        input: Bytes,
    },
    /// Why a saga with an id will be compensated. It counts only once a step has ended without a result.
    Reason {
        /// The saga.
        number: u64,
        /// The reason.
        failure: Failure,
    },
    /// A saga with an id has ended. In a checkpoint, no record of its start precedes this one.
    Remembered(Arc<Remembered>),
    /// The oldest remembered saga is forgotten, and its id is free.
    Forgotten,
}

/// The recorded state of a step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum End {
    /// Not ended. If its stage has begun, it may have taken effect.
    #[default]
    Open,
    /// It has taken effect, with this result.
    Done(Bytes),
    /// It has had no effect, and never will.
    Failed,
    /// Its outcome is unknown, and it is no longer retried.
    Unknown,
    /// It has no effect: it was compensated, or was abandoned and needs no compensation.
    Undone,
}

impl End {
    pub(super) const fn result(&self) -> Option<&Bytes> {
        if let Self::Done(result) = self { Some(result) } else { None }
    }
}

/// The state from which a node recovers, built from the records of its write-ahead log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Image {
    /// The id of the node. `None` until it is [recorded](Record::Node).
    pub node: Option<NodeId>,
    /// The number of the latest saga; 0 if none has begun.
    pub begun: u64,
    /// The open sagas, by number.
    pub sagas: BTreeMap<u64, StoredSaga>,
    pub(super) ids: Ids,
}

/// The durable state of one saga.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StoredSaga {
    /// The id that its caller has given it.
    pub id: Option<Arc<str>>,
    /// Its latest [`Record::Reason`].
    pub failure: Option<Failure>,
    /// The name of its plan.
    pub plan: Cow<'static, str>,
    /// A hash of the plan.
    pub fingerprint: u64,
    /// Its input.
    pub input: Bytes,
    /// The states of its steps, up to the last one that has ended.
    pub steps: Vec<End>,
}

impl StoredSaga {
    const fn new(id: Option<Arc<str>>, plan: Cow<'static, str>, fingerprint: u64, input: Bytes) -> Self {
        Self { id, failure: None, plan, fingerprint, input, steps: Vec::new() }
    }
}

impl Record {
    /// The first record of a saga.
    pub(super) fn begun(
        id: Option<Arc<str>>,
        number: u64,
        plan: Cow<'static, str>,
        fingerprint: u64,
        input: Bytes,
    ) -> Self {
        match id {
            Some(id) => Self::BegunAs { id, number, plan, fingerprint, input },
            None => Self::Begun { number, plan, fingerprint, input },
        }
    }
}

/// Why a record does not follow from the previous ones. The write-ahead log is corrupt, or belongs to another
/// node.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RecordError {
    /// A saga's number is not above the previous one.
    #[error("saga {number} follows saga {before}")]
    Gap {
        /// The number in the record.
        number: u64,
        /// The number of the previous saga.
        before: u64,
    },
    /// The record is about a saga that is not open.
    #[error("a record is about saga {number}, which is not open")]
    NotOpen {
        /// The number in the record.
        number: u64,
    },
    /// A record contradicts the recorded state of a step.
    #[error("saga {number}, step {step}: this record contradicts an earlier one")]
    Contradiction {
        /// The saga.
        number: u64,
        /// The step.
        step: u32,
    },
    /// A record gives a saga the id of another one.
    #[error("saga {number} has the id of another saga")]
    IdInUse {
        /// The saga.
        number: u64,
    },
    /// A record forgets an outcome, but none is remembered.
    #[error("a record forgets an outcome, but none is remembered")]
    NothingRemembered,
}

/// The maximum number of steps in any plan.
pub(super) const STEPS_MAX: usize = 1 << 20;

impl Image {
    pub(super) fn absorb(&mut self, record: Record) -> Result<(), RecordError> {
        match record {
            Record::Begun { number, plan, fingerprint, input } => {
                self.begin(number, StoredSaga::new(None, plan, fingerprint, input))?;
            }
            Record::BegunAs { id, number, plan, fingerprint, input } => {
                if self.ids.number_of(&id).is_some() {
                    return Err(RecordError::IdInUse { number });
                }

                self.begin(number, StoredSaga::new(Some(Arc::clone(&id)), plan, fingerprint, input))?;
                self.ids.begin(id, number);
            }
            Record::Reason { number, failure } => {
                let saga = self.sagas.get_mut(&number).ok_or(RecordError::NotOpen { number })?;
                saga.failure = Some(failure);
            }
            Record::Step { number, step, end } => {
                let saga = self.sagas.get_mut(&number).ok_or(RecordError::NotOpen { number })?;
                let position = step as usize;
                let before = saga.steps.get(position).unwrap_or(&End::Open);
                let is_legal = match end {
                    End::Open => false,
                    End::Undone => !matches!(before, End::Undone | End::Failed),
                    End::Done(_) | End::Failed | End::Unknown => *before == End::Open,
                };
                if !is_legal || position >= STEPS_MAX {
                    return Err(RecordError::Contradiction { number, step });
                }

                if position >= saga.steps.len() {
                    saga.steps.resize(position + 1, End::Open);
                }
                saga.steps[position] = end;
            }
            Record::Ended { number } => {
                self.sagas.remove(&number).ok_or(RecordError::NotOpen { number })?;
            }
            Record::Node(id) => self.node = Some(id),
            Record::Remembered(saga) => {
                let is_open = self.sagas.contains_key(&saga.number);
                if self.ids.number_of(&saga.id) != is_open.then_some(saga.number) {
                    return Err(RecordError::IdInUse { number: saga.number });
                }

                self.sagas.remove(&saga.number);
                self.ids.remember(saga);
            }
            Record::Forgotten => {
                self.ids.forget_oldest().ok_or(RecordError::NothingRemembered)?;
            }
        }
        Ok(())
    }

    fn begin(&mut self, number: u64, saga: StoredSaga) -> Result<(), RecordError> {
        if number <= self.begun {
            return Err(RecordError::Gap { number, before: self.begun });
        }

        self.begun = number;
        self.sagas.insert(number, saga);
        Ok(())
    }
}
