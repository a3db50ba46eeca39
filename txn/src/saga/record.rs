use alloc::{borrow::Cow, collections::BTreeMap, vec::Vec};

use bytes::Bytes;
use thiserror::Error;

/// A record for the node's journal.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record {
    /// A saga begins.
    Begun {
        /// Its number, one above that of the last.
        number: u64,
        /// The name of its plan.
        plan: Cow<'static, str>,
        /// A hash of the plan.
        fingerprint: u64,
        /// Its input.
        input: Bytes,
    },
    /// A step of a saga has ended, or was undone.
    Step {
        /// The saga.
        number: u64,
        /// The step.
        step: u32,
        /// How.
        end: End,
    },
    /// A saga has ended.
    Ended {
        /// The saga.
        number: u64,
    },
}

/// What is known of a step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum End {
    /// Nothing. If its stage has begun, it may have taken effect.
    #[default]
    Open,
    /// It has taken effect, with this result.
    Done(Bytes),
    /// It has had no effect, and never will.
    Failed,
    /// Nobody knows, and it is not tried any more.
    Unknown,
    /// It has no effect: it was compensated, or the saga gave it up without needing to.
    Undone,
}

impl End {
    pub(super) const fn result(&self) -> Option<&Bytes> {
        if let Self::Done(result) = self { Some(result) } else { None }
    }
}

/// The sum of a journal's records: the state from which a node recovers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Image {
    /// How many sagas have begun.
    pub begun: u64,
    /// The open ones.
    pub sagas: BTreeMap<u64, Kept>,
}

/// What is kept of one saga.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Kept {
    /// The name of its plan.
    pub plan: Cow<'static, str>,
    /// A hash of the plan.
    pub fingerprint: u64,
    /// Its input.
    pub input: Bytes,
    /// What is known of its steps, up to the last one that has ended.
    pub steps: Vec<End>,
}

/// Why a record does not follow from those before it. The journal belongs to another node, or is damaged.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RecordError {
    /// A saga is missing, or begins twice.
    #[error("saga {number} follows saga {before}")]
    Gap {
        /// The number in the record.
        number: u64,
        /// The number of the saga before.
        before: u64,
    },
    /// The record is about a saga that is not open.
    #[error("a record is about saga {number}, which is not open")]
    NotOpen {
        /// The number in the record.
        number: u64,
    },
    /// A step ends in a way that contradicts what is known of it.
    #[error("saga {number}, step {step}: this end contradicts an earlier one")]
    Contradiction {
        /// The saga.
        number: u64,
        /// The step.
        step: u32,
    },
}

/// More steps than any plan has.
pub(super) const STEPS_MAX: usize = 1 << 20;

impl Image {
    pub(super) fn absorb(&mut self, record: Record) -> Result<(), RecordError> {
        match record {
            Record::Begun { number, plan, fingerprint, input } => {
                if number <= self.begun {
                    return Err(RecordError::Gap { number, before: self.begun });
                }
                self.begun = number;
                self.sagas.insert(number, Kept { plan, fingerprint, input, steps: Vec::new() });
            }
            Record::Step { number, step, end } => {
                let saga = self.sagas.get_mut(&number).ok_or(RecordError::NotOpen { number })?;
                let place = step as usize;
                let before = saga.steps.get(place).unwrap_or(&End::Open);
                let is_legal = match end {
                    End::Open => false,
                    End::Undone => !matches!(before, End::Undone | End::Failed),
                    End::Done(_) | End::Failed | End::Unknown => *before == End::Open,
                };
                if !is_legal || place >= STEPS_MAX {
                    return Err(RecordError::Contradiction { number, step });
                }
                if place >= saga.steps.len() {
                    saga.steps.resize(place + 1, End::Open);
                }
                saga.steps[place] = end;
            }
            Record::Ended { number } => {
                self.sagas.remove(&number).ok_or(RecordError::NotOpen { number })?;
            }
        }
        Ok(())
    }
}
