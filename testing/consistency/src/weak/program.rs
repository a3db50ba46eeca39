//! The program order, which is the order of the operations within each process.

use alloc::{collections::BTreeMap, vec::Vec};

use thiserror::Error;

use crate::history::{History, OpId, Operation, Outcome};

/// Why a history cannot be checked for a weaker model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Unsuitable {
    /// A process begins an operation before its last one has returned, so its operations have no order.
    #[error("process {process} begins {second} while its {first} is open")]
    Overlapping {
        /// The process.
        process: u64,
        /// The open operation.
        first: OpId,
        /// The operation that begins.
        second: OpId,
    },
    /// Two writes of the same value to the same key. Reads cannot distinguish them.
    #[error("operations {first} and {second} write the same value to the same key")]
    SameValue {
        /// The first write.
        first: OpId,
        /// The second write.
        second: OpId,
    },
    /// A write of the initial value. Reads cannot distinguish the two.
    #[error("operation {op} writes the initial value of its key")]
    InitialValue {
        /// The write.
        op: OpId,
    },
    /// A read without a value, or a write with one.
    #[error("operation {op} has a result of the wrong kind")]
    WrongReturn {
        /// The operation.
        op: OpId,
    },
}

/// The operations of each process in order, without those that failed.
pub(crate) fn program_order<O, R>(history: &History<O, R>) -> Result<Vec<Vec<OpId>>, Unsuitable> {
    let mut processes: BTreeMap<u64, Vec<OpId>> = BTreeMap::new();
    for (id, operation) in (0..).map(OpId).zip(&history.operations) {
        if matches!(operation.outcome, Outcome::Failed) {
            continue;
        }

        let ids = processes.entry(operation.process).or_default();
        if let Some(first) = ids.last().copied() {
            let returned = history.get(first).and_then(Operation::returned);
            if returned.is_none_or(|returned| returned > operation.called()) {
                return Err(Unsuitable::Overlapping { process: operation.process, first, second: id });
            }
        }
        ids.push(id);
    }
    Ok(processes.into_values().collect())
}
