//! The entries of the replicated log. They are stored, by name or by position: add variants only at the end.

use alloc::{borrow::Cow, string::String, sync::Arc, vec::Vec};

use bytes::Bytes;
use quorate_machine::NodeId;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::answer::Answer;
use crate::saga::{
    DataError, End, Record, Refusal, ResultError, Script, event::REASON_CHARS_MAX, executor::Failure,
    start::check_id,
};

/// More than the encoding needs for the names and numbers of a request, a change or a record.
const OVERHEAD_BYTES: usize = 160;

/// A command of the state that the nodes of a saga cluster replicate.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Entry(pub(super) Content);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Content {
    /// A request from any node.
    Request { token: u64, answered_before: u64, request: Request },
    /// A runner becomes the owner, unless another has since `epoch`. If `changes` is set, it must be the log's count too.
    Claim { owner: NodeId, epoch: u64, changes: Option<u64> },
    /// The owner's next changes. They are ignored unless the log is at `position`.
    Append { position: Position, changes: Vec<Change> },
}

/// Who may append, and what comes next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
pub(super) struct Position {
    /// The number of claims that have succeeded.
    pub(super) epoch: u64,
    /// A random id, which is new for each claim. The idempotency keys of the sagas that the owner starts contain it, so
    /// neither a new cluster nor a restored one repeats a key.
    pub(super) owner: Option<NodeId>,
    /// The number of changes that the owner has appended.
    pub(super) changes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Change {
    Record(Record),
    /// The answer to the oldest request, with the records that give it its effect. So a request acts exactly once.
    Answer {
        answer: Answer,
        records: Vec<Record>,
    },
    Retried(Retried),
    /// The owner is alive.
    Heartbeat,
}

/// The failed attempts of an open call.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Retried {
    pub(super) number: u64,
    pub(super) step: u32,
    pub(super) attempts: u32,
    pub(super) error: String,
    pub(super) is_stuck: bool,
}

/// What a caller asks of the saga with an id.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Request {
    pub(super) id: Arc<str>,
    pub(super) operation: Operation,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Operation {
    Start { plan: Cow<'static, str>, input: Bytes },
    Complete { plan: Cow<'static, str>, step: StoredStep, result: Bytes },
    Refuse { step: StoredStep, reason: String },
    Settle { step: StoredStep },
    Cancel,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct StoredStep {
    pub(super) name: Cow<'static, str>,
    pub(super) index: u32,
}

/// A step of a saga: `"approval"`, or `("approval", 2)` for one of the steps of an indexed act. A name alone means index 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StepName {
    name: &'static str,
    index: u32,
}

impl From<&'static str> for StepName {
    fn from(name: &'static str) -> Self {
        Self { name, index: 0 }
    }
}

impl From<(&'static str, u32)> for StepName {
    fn from((name, index): (&'static str, u32)) -> Self {
        Self { name, index }
    }
}

impl StepName {
    const fn stored(self) -> StoredStep {
        StoredStep { name: Cow::Borrowed(self.name), index: self.index }
    }
}

impl Entry {
    /// Each attempt to write a request must use the same entry. `token` is random, and `answered_before` is any
    /// [`Cursor::answered`](super::Cursor::answered) from before the first attempt.
    ///
    /// # Errors
    /// [`Refusal::InvalidId`]
    pub fn request(token: u64, answered_before: u64, request: Request) -> Result<Self, Refusal> {
        check_id(&request.id)?;
        Ok(Self(Content::Request { token, answered_before, request }))
    }
}

impl Request {
    /// Starts a saga, unless the id has one.
    ///
    /// # Errors
    /// If the input cannot be stored.
    pub fn start<C, I: Serialize + DeserializeOwned>(
        script: &Script<C, I>,
        id: &str,
        input: &I,
    ) -> Result<Self, DataError> {
        let operation = Operation::Start { plan: script.name().into(), input: script.encode_input(input)? };
        Ok(Self { id: id.into(), operation })
    }

    /// Ends an action with a result.
    ///
    /// # Errors
    /// As [`Script::complete`].
    pub fn complete<C, I: Serialize + DeserializeOwned, R: Serialize + DeserializeOwned>(
        script: &Script<C, I>,
        id: &str,
        step: StepName,
        result: &R,
    ) -> Result<Self, ResultError> {
        let result = script.encode_result(step.name, result)?;
        let operation = Operation::Complete { plan: script.name().into(), step: step.stored(), result };
        Ok(Self { id: id.into(), operation })
    }

    /// Ends an action as failed.
    pub fn refuse(id: &str, step: StepName, reason: &str) -> Self {
        let reason = reason.chars().take(REASON_CHARS_MAX).collect();
        Self { id: id.into(), operation: Operation::Refuse { step: step.stored(), reason } }
    }

    /// Settles a stuck call.
    pub fn settle(id: &str, step: StepName) -> Self {
        Self { id: id.into(), operation: Operation::Settle { step: step.stored() } }
    }

    /// Cancels a saga.
    pub fn cancel(id: &str) -> Self {
        Self { id: id.into(), operation: Operation::Cancel }
    }

    /// An estimate of its size.
    pub(super) fn bytes(&self) -> usize {
        let data = match &self.operation {
            Operation::Start { input: data, .. } | Operation::Complete { result: data, .. } => data.len(),
            Operation::Refuse { reason, .. } => reason.len(),
            Operation::Settle { .. } | Operation::Cancel => 0,
        };
        OVERHEAD_BYTES + self.id.len() + data
    }
}

impl Change {
    /// An upper bound of its encoded size.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Record(record) => record_bytes(record),
            Self::Answer { records, .. } => OVERHEAD_BYTES + records.iter().map(record_bytes).sum::<usize>(),
            Self::Retried(retried) => OVERHEAD_BYTES + retried.error.len(),
            Self::Heartbeat => OVERHEAD_BYTES,
        }
    }
}

fn record_bytes(record: &Record) -> usize {
    let data = match record {
        Record::Begun { plan, input, .. } => plan.len() + input.len(),
        Record::BegunAs { id, plan, input, .. } => id.len() + plan.len() + input.len(),
        Record::Step { end: End::Done(result), .. } => result.len(),
        Record::Reason { failure: Failure::Step { step, reason, .. }, .. } => step.len() + reason.len(),
        Record::Remembered(saga) => saga.bytes(),
        Record::Step { .. }
        | Record::Reason { .. }
        | Record::Ended { .. }
        | Record::Node(_)
        | Record::Forgotten => 0,
    };
    OVERHEAD_BYTES + data
}
