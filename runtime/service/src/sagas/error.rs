use std::fmt;

use quorate_txn::saga::{ConfigError, DataError, RecoverError, Refusal, ResultError, replicated::Limits};

use crate::Ended;

/// Why a request has failed. It says nothing about the saga's [`Outcome`](super::Outcome).
///
/// `{:?}` also prints the message, like [`StartError`](crate::StartError).
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The cluster is unavailable. After [`Unknown`](crate::Error::Unknown), the request may have taken effect, or may
    /// still: repeat it on any node.
    #[error(transparent)]
    Node(#[from] crate::Error),
    /// The request was rejected, and had no effect.
    #[error(transparent)]
    Rejected(#[from] Refusal),
    /// A value cannot be stored, or does not fit its step. The request had no effect.
    #[error(transparent)]
    Value(#[from] ResultError),
    /// The scripts or the settings are invalid, or the scripts do not fit an open saga.
    #[error(transparent)]
    Recover(#[from] RecoverError),
    /// The node stopped before or while its sagas were started, for this reason.
    #[error(transparent)]
    Ended(#[from] Ended),
    /// The node's commands are too small for the records of sagas.
    #[error("sagas need a `replica.raft.proposal_bytes_max` of at least {}", Limits::ENTRY_BYTES_MIN)]
    CommandsTooSmall,
}

impl From<DataError> for Error {
    fn from(error: DataError) -> Self {
        Self::Value(error.into())
    }
}

impl From<ConfigError> for Error {
    fn from(error: ConfigError) -> Self {
        Self::Recover(error.into())
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
