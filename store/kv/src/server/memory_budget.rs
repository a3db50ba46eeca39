//! Limits the memory for the commands of all clients together, from the first byte to the last reply.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

/// The memory that a client may use without being counted. Ordinary commands need less.
pub(super) const FREE_BYTES: usize = 64 << 10;
/// The limit, in commands of the greatest length.
const COMMANDS: usize = 256;

/// The memory that all clients share.
#[derive(Debug)]
pub(super) struct MemoryBudget {
    bytes_max: usize,
    taken: AtomicUsize,
}

/// The memory of one client. It is released when the client leaves.
#[derive(Debug)]
pub(super) struct Reservation {
    budget: Arc<MemoryBudget>,
    bytes: usize,
}

impl MemoryBudget {
    pub(super) const fn new(command_bytes_max: usize) -> Self {
        Self { bytes_max: command_bytes_max.saturating_mul(COMMANDS), taken: AtomicUsize::new(0) }
    }

    pub(super) const fn bytes_max(&self) -> usize {
        self.bytes_max
    }
}

impl Reservation {
    pub(super) const fn of(budget: Arc<MemoryBudget>) -> Self {
        Self { budget, bytes: 0 }
    }

    /// Whether the client uses any of the shared memory.
    pub(super) const fn is_counted(&self) -> bool {
        self.bytes > 0
    }

    /// The shared memory that no client uses.
    pub(super) fn available_bytes(&self) -> usize {
        self.budget.bytes_max.saturating_sub(self.budget.taken.load(Ordering::Relaxed))
    }

    /// Sets the memory that the client uses now. Returns whether there is enough.
    pub(super) fn resize(&mut self, bytes: usize) -> bool {
        let bytes = if bytes <= FREE_BYTES { 0 } else { bytes };
        let before = std::mem::replace(&mut self.bytes, bytes);
        if bytes <= before {
            self.budget.taken.fetch_sub(before - bytes, Ordering::Relaxed);
            return true;
        }
        let more = bytes - before;
        self.budget.taken.fetch_add(more, Ordering::Relaxed) + more <= self.budget.bytes_max
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.budget.taken.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
