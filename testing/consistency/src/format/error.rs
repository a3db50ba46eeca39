//! The errors of reading and writing recorded histories.

use alloc::string::String;

use thiserror::Error;

use crate::Malformed;

/// An error in a recorded history, with its line number.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("line {line}: {mistake}")]
pub struct FormatError {
    /// The line, counted from 1.
    pub line: usize,
    /// The reason.
    pub mistake: Mistake,
}

/// The reason for a [`FormatError`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Mistake {
    /// The history has no operations.
    #[error("there are no operations")]
    Empty,
    /// The text does not have the format's syntax.
    #[error("{0}")]
    Syntax(String),
    /// A value is nested too deeply.
    #[error("values are nested more than {} deep", super::Value::DEPTH_MAX)]
    Deep,
    /// The history contains an unsupported kind of value.
    #[error("`{0}` is not a supported value")]
    Unsupported(String),
    /// The text is not valid UTF-8.
    #[error("invalid UTF-8")]
    NotText,
    /// The format records sessions without a real-time order, but this use needs one.
    #[error("this check needs a real-time order, which sessions do not have")]
    Timeless,
    /// The format cannot represent a value.
    #[error("the format cannot represent {0}")]
    Unwritable(&'static str),
    /// A part of the entry is missing or wrong.
    #[error("an entry needs {0}")]
    Part(&'static str),
    /// The specification does not have this operation.
    #[error("the model has no operation `{0}`")]
    UnknownOperation(String),
    /// The specification needs another value for the operation.
    #[error("`{f}` needs {needs}")]
    WrongValue {
        /// The name of the operation.
        f: String,
        /// The values that it accepts.
        needs: &'static str,
    },
    /// The completion names a different operation than the invocation.
    #[error("the completion does not match the operation that the process invoked")]
    OtherOperation,
    /// The entry contradicts earlier entries.
    #[error(transparent)]
    Malformed(#[from] Malformed),
    /// The entry contradicts earlier transactions.
    #[error(transparent)]
    MalformedTxn(#[from] crate::txn::Malformed),
}
