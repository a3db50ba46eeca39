//! The bad patterns, which explain why a history violates a causal model or a session guarantee.

use alloc::vec::Vec;

use thiserror::Error;

use crate::history::OpId;

/// Why a history is not causal: the bad patterns of Bouajjani, Enea, Guerraoui and Hamza, *On Verifying
/// Causal Consistency*, POPL 2017, table 3. *co* is the causal order, the closure of each process's own order
/// and of *reads-from*.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum BadPattern {
    /// `ThinAirRead`: a read returned a value that was never written.
    #[error("{read} reads a value that was never written")]
    ThinAirRead {
        /// The read.
        read: OpId,
    },
    /// `CyclicCO`: the causal order has a cycle.
    #[error("the causal order has a cycle: {}", Chain(.cycle))]
    CyclicCo {
        /// Each operation is before the next, and the last one before the first.
        cycle: Vec<OpId>,
    },
    /// `WriteCOInitRead`: a read returned the initial value, although a write of the key is causally before
    /// it.
    #[error("{read} reads the initial value although {write} is causally before it")]
    WriteCoInitRead {
        /// The write.
        write: OpId,
        /// The read.
        read: OpId,
    },
    /// `WriteCORead`: a read returned a value that had been overwritten in its causal past.
    #[error("{read} reads from {overwritten} although {write} is causally between them")]
    WriteCoRead {
        /// The write that was read.
        overwritten: OpId,
        /// The write that overwrote it.
        write: OpId,
        /// The read.
        read: OpId,
    },
    /// `CyclicCF`: no single order of all writes explains all reads. For each read, the other writes of its
    /// key in its causal past must come before the one that it returned.
    #[error("the causal order and the conflicts form a cycle: {}", Chain(.cycle))]
    CyclicCf {
        /// Each operation is before the next, and the last one before the first.
        cycle: Vec<OpId>,
    },
    /// `WriteHBInitRead`: a process read the initial value, although it must have seen a write of the key
    /// before.
    #[error("for process {process}, {write} is before {read}, which reads the initial value")]
    WriteHbInitRead {
        /// The process.
        process: u64,
        /// The write.
        write: OpId,
        /// The read.
        read: OpId,
    },
    /// `CyclicHB`: no order of all writes explains the reads of one process.
    #[error("for process {process}, the happens-before order has a cycle: {}", Chain(.cycle))]
    CyclicHb {
        /// The process.
        process: u64,
        /// Each operation is before the next, and the last one before the first.
        cycle: Vec<OpId>,
    },
}

/// Prints a cycle as `#1 < #2 < #1`.
struct Chain<'a>(&'a [OpId]);

impl core::fmt::Display for Chain<'_> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        for (index, id) in self.0.iter().chain(self.0.first()).enumerate() {
            let separator = if index == 0 { "" } else { " < " };
            write!(f, "{separator}{id}")?;
        }
        Ok(())
    }
}
