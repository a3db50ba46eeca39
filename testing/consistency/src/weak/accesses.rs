//! Register histories in which each read is matched with its write.

use alloc::{collections::BTreeMap, vec, vec::Vec};
use core::{hash::Hash, ops::Range};

use super::program::{Unsuitable, program_order};
use crate::{
    history::{History, OpId},
    index::{IndexVec, index_type, indexes_in, to_u32},
    spec::{Access, RegisterRet, Registers},
};

index_type! {
    /// An operation of a [`RegisterHistory`], as a node of a graph. The operations of a process are
    /// consecutive.
    pub(super) struct Node;
}

/// A history of registers in which each value is written to its key at most once. So each read has a known
/// write from which it *reads*. Causal models and session guarantees need this.
///
/// Writes with an unknown outcome count as executed. This changes no verdict: such a write is the last
/// operation of its process, and puts nothing in order unless it was read. Reads with an unknown outcome are
/// ignored.
#[derive(Clone, Debug)]
pub struct RegisterHistory {
    /// The operations, grouped by process, each in its own order.
    pub(super) ops: IndexVec<Node, Op>,
    pub(super) processes: Vec<Process>,
    /// The writes of each key, with one list per process.
    pub(super) writers: Vec<Vec<ProcessWrites>>,
}

#[derive(Clone, Debug)]
pub(super) struct Process {
    /// Its number in the history.
    pub(super) id: u64,
    /// The indexes of its operations.
    range: Range<usize>,
}

impl Process {
    pub(super) fn ops(&self) -> impl Iterator<Item = Node> + Clone + use<> {
        indexes_in(self.range.clone())
    }
}

/// A read or a write.
#[derive(Clone, Copy, Debug)]
pub(super) struct Op {
    pub(super) id: OpId,
    /// The index in [`RegisterHistory::processes`].
    pub(super) process: u32,
    /// How many operations of its process come before it.
    pub(super) position: u32,
    /// The index in [`RegisterHistory::writers`].
    pub(super) key: u32,
    pub(super) kind: Kind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Write,
    ReadFrom(Node),
    ReadInitial,
    /// A read of a value that was never written.
    ReadThinAir,
}

/// The writes of one process to one key, in order.
#[derive(Clone, Debug)]
pub(super) struct ProcessWrites {
    pub(super) process: u32,
    pub(super) ops: Vec<Node>,
}

impl RegisterHistory {
    /// Finds the write from which each read returned its value.
    ///
    /// # Errors
    /// If a process has two operations open at once, if two writes of a key have the same value, if a write
    /// has the initial value, or if a result does not fit its operation.
    pub fn new<K: Ord + Hash, V: Ord + Hash>(
        spec: &Registers<K, V>,
        history: &History<Access<K, V>, RegisterRet<V>>,
    ) -> Result<Self, Unsuitable> {
        let mut ops: IndexVec<Node, Op> = IndexVec::new();
        let mut processes = Vec::new();
        let mut keys: BTreeMap<&K, u32> = BTreeMap::new();
        let mut write_of_value: BTreeMap<(u32, &V), Node> = BTreeMap::new();
        let mut unmatched_reads: Vec<(Node, &V)> = Vec::new();

        for (process, ids) in (0..).zip(program_order(history)?) {
            let start = ops.len();
            let process_id = history.operations[ids[0].index()].process;
            for id in ids {
                let operation = &history.operations[id.index()];
                let (Access::Read(key) | Access::Write(key, _)) = &operation.op;
                let next_key = to_u32(keys.len());
                let key = *keys.entry(key).or_insert(next_key);
                let node = Node(to_u32(ops.len()));

                let kind = match (&operation.op, operation.ret()) {
                    (Access::Write(_, value), None | Some(RegisterRet::Written)) => {
                        if *value == spec.initial {
                            return Err(Unsuitable::InitialValue { op: id });
                        }
                        if let Some(duplicate) = write_of_value.insert((key, value), node) {
                            let other = ops[duplicate].id;
                            return Err(Unsuitable::SameValue {
                                first: other.min(id),
                                second: other.max(id),
                            });
                        }
                        Kind::Write
                    }
                    (Access::Read(_), Some(RegisterRet::Value(value))) if *value == spec.initial => {
                        Kind::ReadInitial
                    }
                    (Access::Read(_), Some(RegisterRet::Value(value))) => {
                        // This changes below if the value has a write.
                        unmatched_reads.push((node, value));
                        Kind::ReadThinAir
                    }
                    (Access::Read(_), None) => continue,
                    (Access::Read(_), Some(RegisterRet::Written))
                    | (Access::Write(..), Some(RegisterRet::Value(_))) => {
                        return Err(Unsuitable::WrongReturn { op: id });
                    }
                };
                ops.push(Op { id, process, position: to_u32(ops.len() - start), key, kind });
            }
            processes.push(Process { id: process_id, range: start..ops.len() });
        }

        for (read, value) in unmatched_reads {
            if let Some(write) = write_of_value.get(&(ops[read].key, value)) {
                ops[read].kind = Kind::ReadFrom(*write);
            }
        }

        let writers = writes_by_key(&ops, keys.len());
        Ok(Self { ops, processes, writers })
    }

    pub(super) fn is_write(&self, node: Node) -> bool {
        self.ops[node].kind == Kind::Write
    }

    pub(super) fn id(&self, node: Node) -> OpId {
        self.ops[node].id
    }

    pub(super) fn ids(&self, nodes: &[Node]) -> Vec<OpId> {
        nodes.iter().map(|node| self.id(*node)).collect()
    }

    /// The edges of the program order and of the reads-from relation. The causal order is their closure.
    pub(super) fn causal_edges(&self) -> Vec<(Node, Node)> {
        let mut edges = Vec::with_capacity(self.ops.len() * 2);
        for (node, op) in self.ops.enumerate() {
            if op.position > 0 {
                edges.push((Node(node.0 - 1), node));
            }
            if let Kind::ReadFrom(write) = op.kind {
                edges.push((write, node));
            }
        }
        edges
    }
}

fn writes_by_key(ops: &IndexVec<Node, Op>, key_count: usize) -> Vec<Vec<ProcessWrites>> {
    let mut writers: Vec<Vec<ProcessWrites>> = vec![Vec::new(); key_count];
    for (node, op) in ops.enumerate().filter(|(_, op)| op.kind == Kind::Write) {
        let of_key = &mut writers[op.key as usize];
        match of_key.last_mut() {
            Some(last) if last.process == op.process => last.ops.push(node),
            _ => of_key.push(ProcessWrites { process: op.process, ops: vec![node] }),
        }
    }
    writers
}
