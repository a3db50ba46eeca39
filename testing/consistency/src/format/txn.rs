//! Recorded transactions.

use alloc::{borrow::ToOwned as _, vec::Vec};

use super::{Entry, FormatError, Kind, Mistake, Value};
use crate::txn::{History, HistoryBuilder, ListOp, Malformed, Operation, RegisterOp};

/// An operation in a transaction that can be read from a recording, such as `[:append 8 1]`.
pub trait RecordedOp: Operation + Clone + Sized {
    /// Creates the operation with this name.
    ///
    /// # Errors
    /// If there is no such operation, or if it needs another value.
    fn recorded(f: &str, key: &Value, value: &Value) -> Result<Self, Mistake>;
}

pub(super) fn unknown_operation<T>(f: &str) -> Result<T, Mistake> {
    Err(Mistake::UnknownOperation(f.to_owned()))
}

/// `[:append K V]`, `[:r K [V …]]`.
impl RecordedOp for ListOp<Value, Value> {
    fn recorded(f: &str, key: &Value, value: &Value) -> Result<Self, Mistake> {
        match (f, value) {
            ("append", value) => Ok(Self::Append(key.clone(), value.clone())),
            ("r", Value::List(values)) => Ok(Self::Read(key.clone(), values.clone())),
            ("r", Value::Nil) => Ok(Self::Read(key.clone(), Vec::new())),
            ("r", _) => Err(Mistake::WrongValue { f: f.to_owned(), needs: "a list" }),
            _ => unknown_operation(f),
        }
    }
}

/// `[:w K V]`, `[:r K V]`, where `nil` is the initial value.
impl RecordedOp for RegisterOp<Value, Value> {
    fn recorded(f: &str, key: &Value, value: &Value) -> Result<Self, Mistake> {
        match (f, value) {
            ("w", value) => Ok(Self::Write(key.clone(), value.clone())),
            ("r", Value::Nil) => Ok(Self::Read(key.clone(), None)),
            ("r", value) => Ok(Self::Read(key.clone(), Some(value.clone()))),
            _ => unknown_operation(f),
        }
    }
}

/// Transactions, with the lines on which they were recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transactions<O> {
    /// The transactions.
    pub history: History<O>,
    /// The line of each transaction's invocation.
    pub lines: Vec<usize>,
}

/// Builds transactions from entries, whatever their operations are called. Each value must be a list of
/// `[f key value]`; a read may omit its value.
///
/// # Errors
/// Returns the line of the first entry that has another operation, or that contradicts earlier entries.
pub fn assemble_transactions<O: RecordedOp>(entries: &[Entry]) -> Result<Transactions<O>, FormatError> {
    assemble_by(entries, operations)
}

/// Like [`assemble_transactions`], with another function that reads the operations of an entry.
pub(super) fn assemble_by<O: Operation>(
    entries: &[Entry],
    operations: impl Fn(&Entry) -> Result<Vec<O>, Mistake>,
) -> Result<Transactions<O>, FormatError> {
    let mut builder = HistoryBuilder::new();
    let mut lines = Vec::new();
    for entry in entries {
        let with_line = |mistake| FormatError { line: entry.line, mistake };
        let process = entry.process;
        let recorded = match entry.kind {
            Kind::Invoke => {
                lines.push(entry.line);
                builder.invoke(process, operations(entry).map_err(with_line)?).map_err(Malformed::from)
            }
            Kind::Ok => builder.ok(process, operations(entry).map_err(with_line)?).map_err(Malformed::from),
            Kind::Fail => builder.fail(process),
            Kind::Info => builder.info(process),
        };
        recorded.map_err(|error| with_line(error.into()))?;
    }
    Ok(Transactions { history: builder.finish(), lines })
}

pub(super) fn operations<O: RecordedOp>(entry: &Entry) -> Result<Vec<O>, Mistake> {
    let wrong_value = || Mistake::WrongValue { f: entry.f.clone(), needs: "a list of [f key value]" };
    let list = entry.value.list().ok_or_else(wrong_value)?;
    let operation = |operation: &Value| match operation.list() {
        Some([f, key, value]) => O::recorded(f.name().ok_or_else(wrong_value)?, key, value),
        Some([f, key]) if f.name() == Some("r") => O::recorded("r", key, &Value::Nil),
        _ => Err(wrong_value()),
    };
    list.iter().map(operation).collect()
}
