//! Vector clocks, which represent a partial order of operations.
//!
//! Every order here contains the program order. So the predecessors of an operation are a prefix of each
//! process, and one number per process describes them completely.

use alloc::{vec, vec::Vec};

use super::accesses::Node;
use crate::index::Idx as _;

/// For each operation, how many operations of each process precede it, including itself.
pub(super) struct VectorClocks {
    process_count: usize,
    entries: Vec<u32>,
}

impl VectorClocks {
    pub(super) fn new(op_count: usize, process_count: usize) -> Self {
        Self { process_count, entries: vec![0; op_count * process_count] }
    }

    fn offset(&self, op: Node) -> usize {
        op.index() * self.process_count
    }

    /// How many operations of a process precede this one.
    pub(super) fn get(&self, op: Node, process: u32) -> u32 {
        self.entries[self.offset(op) + process as usize]
    }

    /// Records that at least `count` operations of a process precede this one.
    pub(super) fn raise(&mut self, op: Node, process: u32, count: u32) {
        let index = self.offset(op) + process as usize;
        self.entries[index] = self.entries[index].max(count);
    }

    /// Records that everything that precedes `from` also precedes `to`.
    pub(super) fn merge(&mut self, from: Node, to: Node) {
        let source = self.offset(from);
        let target = self.offset(to);
        for process in 0..self.process_count {
            self.entries[target + process] =
                self.entries[target + process].max(self.entries[source + process]);
        }
    }
}
