use alloc::string::String;
use core::{fmt, str::FromStr};

use bytes::Bytes;
use quorate_machine::NodeId;
use thiserror::Error;

use super::plan::PlanError;
use crate::id::{self, ParseIdError};

/// The id that the executor gives to a saga. Unlike [the caller's](super::executor::Command::Start), it is never reused.
///
/// ```
/// use quorate_txn::saga::executor::{NodeId, SagaId};
///
/// assert_eq!("n1-7".parse(), Ok(SagaId { node: NodeId(1), number: 7 }));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(rename = "Saga"))]
pub struct SagaId {
    /// The node that runs it.
    pub node: NodeId,
    /// That node's sequence number.
    pub number: u64,
}

/// The idempotency key of a call. It is the same for every attempt, so that the service can act once and
/// return the same response to retries.
///
/// ```
/// use quorate_txn::saga::executor::Key;
///
/// let key: Key = "n1-7-2-undo".parse()?;
/// assert_eq!((key.saga.number, key.step, key.undo), (7, 2, true));
/// assert_eq!(Key { undo: false, ..key }.to_string(), "n1-7-2");
/// # Ok::<(), quorate_txn::ParseIdError>(())
/// ```
#[doc(alias = "IdempotencyKey")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Key {
    /// The saga.
    pub saga: SagaId,
    /// The position of the step in its plan, from 0. Each index of an indexed step has its own.
    pub step: u32,
    /// Whether the call is the step's compensation rather than its action.
    #[doc(alias = "compensation")]
    pub undo: bool,
}

impl fmt::Display for SagaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.node, self.number)
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}{}", self.saga, self.step, if self.undo { "-undo" } else { "" })
    }
}

impl FromStr for SagaId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let (node, number) = id::split(text).ok_or(ParseIdError::SAGA)?;
        Ok(Self { node: node.parse().map_err(|_| ParseIdError::SAGA)?, number })
    }
}

impl FromStr for Key {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let action = text.strip_suffix("-undo");
        let (saga, step) = id::split(action.unwrap_or(text)).ok_or(ParseIdError::KEY)?;
        Ok(Self { saga: saga.parse().map_err(|_| ParseIdError::KEY)?, step, undo: action.is_some() })
    }
}

/// How many characters of a report's text are kept.
pub(super) const REASON_CHARS_MAX: usize = 1_000;

/// How a call ended. A text says why it has not succeeded, and its first 1,000 characters are kept.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Report {
    /// The call succeeded. Its result is passed to the steps that take it, and to its compensation.
    Done(Bytes),
    /// The call failed and had no effect. For a step up to the pivot this is final: no attempt with this
    /// [`Key`], earlier or later, may take effect, since a late report counts for the attempt that is running
    /// by then. A compensation, or a step after the pivot, is retried with the same key.
    Failed(String),
    /// The outcome is unknown, for example after a timeout or a broken connection. The call is retried.
    Unknown(String),
    /// The call has returned a result that cannot be stored, so its outcome counts as [unknown](Self::Unknown). Another attempt is
    /// unlikely to help, so a call that must succeed is [stuck](super::executor::Event::Stuck) immediately.
    Unstorable(String),
}

impl Report {
    /// Why the call has not succeeded, within the limit. Empty if it has.
    pub(super) fn reason(&self) -> String {
        match self {
            Self::Done(_) => String::new(),
            Self::Failed(reason) | Self::Unknown(reason) | Self::Unstorable(reason) => {
                reason.chars().take(REASON_CHARS_MAX).collect()
            }
        }
    }
}

/// Why a command was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
#[doc(alias = "Rejection")]
pub enum Refusal {
    /// The configuration has no plan of this name.
    #[error("there is no plan of this name")]
    UnknownPlan,
    /// Too many sagas are open, or in `quorate-service`, too many requests wait. Retry later.
    #[error("too many sagas or requests are open")]
    Busy,
    /// An input or a result is too large.
    #[error("{bytes} bytes exceed the limit of {max}")]
    TooLarge {
        /// The size in bytes.
        bytes: usize,
        /// The limit in bytes.
        max: usize,
    },
    /// No report is expected for this call: it has ended, or was never made.
    #[error("this call is not running")]
    NotRunning,
    /// The call can still succeed by itself, has ended, or was never made.
    #[error("this call is not stuck")]
    NotStuck,
    /// The plan that was built from the input is invalid, or the script cannot decode the input.
    #[error("invalid plan: {problem}{}", .step.map_or_default(|name| alloc::format!(" (step {name})")))]
    #[non_exhaustive]
    InvalidPlan {
        /// A human-readable description.
        problem: &'static str,
        /// The step concerned, if any.
        step: Option<&'static str>,
    },
    /// The saga has ended, has not started yet, or belongs to another node.
    #[error("no open saga has this id")]
    UnknownSaga,
    /// The saga cannot be cancelled: its pivot may have been called, or its last step is done.
    #[error("it is too late to cancel the saga")]
    TooLate,
    /// The result is encoded for another type than its step of a script returns, or in another format.
    #[error("the result does not have the type of its step")]
    InvalidResult,
    /// `Script::complete` was given a key that belongs to another step, or to a compensation.
    #[error("the key belongs to another step, or to a compensation")]
    OtherCall,
    /// The start is no retry, because its id belongs to a saga with another plan or input.
    #[error("this id belongs to a saga with another plan or input")]
    IdInUse,
    /// The id of a start is empty, or longer than 256 bytes.
    #[error("the id of a saga must have 1 to 256 bytes")]
    InvalidId,
    /// [`remembered_max`](super::Config::remembered_max) outcomes are too young to be forgotten. Retry later.
    #[error("too many outcomes are remembered: raise `remembered_max`, or lower `remember_for`")]
    TooManyOutcomes,
    /// `quorate-service` was asked to complete a step with another script than that of the saga.
    #[error("the saga follows another plan")]
    OtherPlan,
}

impl From<PlanError> for Refusal {
    fn from(error: PlanError) -> Self {
        let (problem, step) = match error {
            PlanError::EmptyStage { .. } => ("a stage has no steps", None),
            PlanError::Twice { step, .. } => ("a step occurs twice", Some(step)),
            PlanError::Order { step, .. } => ("a step is on the wrong side of the pivot", Some(step)),
            PlanError::UnknownStep { step, .. } => {
                ("a step takes a result that no earlier stage has", Some(step))
            }
            PlanError::TypeMismatch { step, .. } => ("a step takes a result of another type", Some(step)),
            PlanError::MissingTakes { step, .. } => ("a step lacks a `takes`", Some(step)),
            PlanError::Zero { step, .. } => ("a setting of a step is zero", Some(step)),
            PlanError::TooManySteps { .. } => ("there are too many steps", None),
            PlanError::InvalidInput { .. } => ("the input is invalid", None),
        };
        Self::InvalidPlan { problem, step }
    }
}
