use core::{fmt, str::FromStr};

use bytes::Bytes;
use quorate_machine::NodeId;
use thiserror::Error;

use super::plan::PlanError;
use crate::id::{self, ParseIdError};

/// The id of a saga.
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

/// How a call ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Report {
    /// The call succeeded. Its result is passed to the steps that take it, and to its compensation.
    Done(Bytes),
    /// The call failed and had no effect. For a step up to the pivot this is final: no attempt with this
    /// [`Key`], earlier or later, may take effect, since a late report counts for the attempt that is running
    /// by then. A compensation, or a step after the pivot, is retried with the same key.
    Failed,
    /// The outcome is unknown, for example after a timeout or a broken connection. The call is retried.
    Unknown,
}

/// Why a command was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
#[doc(alias = "Rejection")]
pub enum Refusal {
    /// The configuration has no plan of this name.
    #[error("there is no plan of this name")]
    UnknownPlan,
    /// Too many sagas are running. Retry when some have ended.
    #[error("too many sagas are running")]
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
    #[error("invalid plan: {problem}{}", .step.map(|name| alloc::format!(" (step {name})")).unwrap_or_default())]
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
    /// `Script::complete` was given a key that belongs to another step.
    #[error("the key belongs to another step")]
    OtherCall,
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
