//! Jepsen's long fork workload.

use super::{
    Entry, FormatError, Transactions, Value,
    txn::{assemble_by, operations, unknown_operation},
};
use crate::txn::RegisterOp;

/// Builds transactions from the entries of a long-fork workload: `write [[:w K V]]` and `read [[:r K V] …]`.
/// Both may also be called `txn`.
///
/// # Errors
/// Returns the line of the first entry that has another operation, or that contradicts earlier entries.
pub fn assemble_long_fork(entries: &[Entry]) -> Result<Transactions<RegisterOp<Value, Value>>, FormatError> {
    assemble_by(entries, |entry| match entry.f.as_str() {
        "txn" | "read" | "write" => operations(entry),
        f => unknown_operation(f),
    })
}
