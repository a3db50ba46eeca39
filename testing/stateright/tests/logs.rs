//! A register on a replicated log, for Raft and Paxos. All nodes must also deliver the same entries.

use std::hash::Hash;

use quorate_machine::{NodeId, Tag};
use quorate_paxos::Bytes;
use quorate_stateright::{History, fingerprint};
use stateright::semantics::register::{Register, RegisterOp, RegisterRet};

/// The value that an entry writes or 0, followed by bytes of the entry's hash.
type Entry = [u8; 8];

/// Which commands count as chores.
#[derive(Clone, Copy, Debug, PartialEq, Hash)]
pub(crate) enum Chore {
    Compact,
    ChangeMembers,
    /// An election, or a leadership transfer.
    Elect,
    /// The request for a new cluster. With this chore, all disks begin empty.
    NewCluster,
    /// Node 0 removes the last node, or adds it.
    Replace,
}

#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) struct Logs {
    pub(crate) history: History<Register<u8>>,
    writes: u8,
    /// What each node has applied since its start.
    applied: Vec<Vec<Entry>>,
    /// The longest log that any node has ever applied.
    chosen: Vec<Entry>,
    /// Whether each node has applied a prefix of `chosen`, without a gap, and no write is in it twice.
    pub(crate) agrees: bool,
    pub(crate) has_read_a_write: bool,
    pub(crate) has_restored: bool,
}

impl Logs {
    pub(crate) fn new(nodes: u64) -> Self {
        Self {
            history: History::new(Register(0)),
            writes: 0,
            applied: (0..nodes).map(|_| Vec::new()).collect(),
            chosen: Vec::new(),
            agrees: true,
            has_read_a_write: false,
            has_restored: false,
        }
    }

    pub(crate) fn nodes(&self) -> u64 {
        self.applied.len() as u64
    }

    pub(crate) fn next_value(&self) -> Bytes {
        vec![self.writes + 1].into()
    }

    pub(crate) fn begin_write(&mut self, tag: Tag) {
        self.writes += 1;
        self.history.invoke(tag, RegisterOp::Write(self.writes));
    }

    pub(crate) fn end_write(&mut self, tag: Tag) {
        self.history.complete(tag, RegisterRet::WriteOk);
    }

    pub(crate) fn begin_read(&mut self, tag: Tag) {
        self.history.invoke(tag, RegisterOp::Read);
    }

    /// Reads the last value that this node has applied.
    pub(crate) fn end_read(&mut self, id: NodeId, tag: Tag) {
        let mut values = self.applied[slot(id)].iter().map(|entry| entry[0]);
        let value = values.rfind(|value| *value > 0).unwrap_or(0);

        self.has_read_a_write |= value > 0;
        self.history.complete(tag, RegisterRet::ReadOk(value));
    }

    pub(crate) fn deliver(&mut self, id: NodeId, index: u64, entry: &impl Hash, data: Option<&Bytes>) {
        let mut entry = fingerprint(entry).to_le_bytes();
        entry[0] = data.map_or(0, |data| data[0]);
        self.apply(id, index, entry);
    }

    fn apply(&mut self, id: NodeId, index: u64, entry: Entry) {
        let applied = &mut self.applied[slot(id)];
        applied.push(entry);

        if applied.len() > self.chosen.len() {
            let is_repeated = entry[0] > 0 && self.chosen.iter().any(|earlier| earlier[0] == entry[0]);
            self.agrees &= !is_repeated;
            self.chosen.push(entry);
        }
        self.agrees &= applied.len() as u64 == index && self.chosen.starts_with(applied);
    }

    /// The last index that a node has applied, and its state there.
    pub(crate) fn snapshot(&self, id: NodeId) -> (u64, Bytes) {
        let applied = &self.applied[slot(id)];
        (applied.len() as u64, applied.concat().into())
    }

    pub(crate) fn restore(&mut self, id: NodeId, chunks: &[Bytes]) {
        self.has_restored = true;
        self.forget(id);
        for (index, entry) in (1..).zip(chunks.concat().chunks(size_of::<Entry>())) {
            self.apply(id, index, entry.try_into().unwrap());
        }
    }

    pub(crate) fn forget(&mut self, id: NodeId) {
        self.applied[slot(id)].clear();
    }
}

pub(crate) fn slot(id: NodeId) -> usize {
    usize::try_from(id.0).unwrap()
}
