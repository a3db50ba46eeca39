//! The state machine: a list under each key. Each value is appended by one request, so a reply shows the
//! whole history of its key.

use std::{cell::Cell, collections::BTreeMap};

use bytes::Bytes;
use quorate_shards::{
    Encoding, Part, SnapshotReader, SnapshotWriter, StateMachine, Unreadable, machine::Node,
};
use serde::{Deserialize, Serialize};

pub(crate) type Values = BTreeMap<u64, Vec<u16>>;

#[derive(Clone, Default)]
pub(crate) struct Lists {
    pub(crate) values: Values,
    /// Makes the state large, while requests and replies stay small.
    padding: BTreeMap<u64, Bytes>,
    /// Varies the bytes of snapshots, as the order of a `HashMap` would. It counts reads and snapshots, so it
    /// differs between replicas.
    mask: Cell<u8>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum Change {
    Read,
    Append(u16),
    /// Rejected if the length of the list is odd.
    AppendToEven(u16),
    /// Stores this many bytes beside the list.
    Fill(usize),
}

/// The same state machine in a program that asks for positions.
#[derive(Clone, Default)]
pub(crate) struct ListsByPosition(Lists);

impl Lists {
    /// A node's replica of a shard, whichever type it has.
    pub(crate) fn on(node: &Node, shard: u32) -> Option<&Self> {
        node.state(shard).or_else(|| node.state(shard).map(|ListsByPosition(lists)| lists))
    }

    /// The size of the data.
    pub(crate) fn bytes(&self) -> usize {
        let values = self.values.values().map(|list| size_of_val(&list[..]));
        values.chain(self.padding.values().map(Bytes::len)).sum()
    }

    fn next_mask(&self) -> u8 {
        self.mask.replace(self.mask.get().wrapping_add(1))
    }
}

impl StateMachine for Lists {
    type Command = (u64, Change);
    type Reply = Vec<u16>;

    fn apply(&mut self, (key, change): (u64, Change)) -> Vec<u16> {
        assert!(self.check(&key, &change).is_ok(), "the key has changed since its check");
        let list = self.values.entry(key).or_default();
        if let Change::Append(value) | Change::AppendToEven(value) = change {
            assert!(!list.contains(&value), "a call is applied twice");
            list.push(value);
        } else if let Change::Fill(bytes) = change {
            self.padding.insert(key, vec![0; bytes].into());
        }
        list.clone()
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        let mask = self.next_mask();
        to.write(&(mask, masked(self.values.clone(), mask), self.padding.clone()));
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        let mut read = (0, Values::new(), BTreeMap::new());
        from.read_into(&mut read)?;
        let (mask, values, padding) = read;
        self.values = masked(values, mask);
        self.padding = padding;
        Ok(())
    }
}

impl Part for Lists {
    type Key = u64;
    type Change = Change;
    type Query = ();
    type Answer = Vec<u16>;

    fn read(&self, key: &u64, (): ()) -> Vec<u16> {
        self.next_mask();
        self.values.get(key).cloned().unwrap_or_default()
    }

    fn check(&self, key: &u64, change: &Change) -> Result<(), String> {
        let is_odd = self.values.get(key).is_some_and(|list| list.len() % 2 == 1);
        if is_odd && matches!(change, Change::AppendToEven(_)) { Err("odd".to_owned()) } else { Ok(()) }
    }

    fn split_off(&mut self, at: &u64) -> Option<Self> {
        let values = self.values.split_off(at);
        let padding = self.padding.split_off(at);
        Some(Self { values, padding, mask: self.mask.clone() })
    }
}

impl StateMachine for ListsByPosition {
    type Command = (u64, Change);
    type Reply = Vec<u16>;

    const ENCODING: Encoding = Encoding::Positions;

    fn apply(&mut self, command: (u64, Change)) -> Vec<u16> {
        self.0.apply(command)
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        self.0.snapshot(to);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        self.0.restore(from)
    }
}

impl Part for ListsByPosition {
    type Key = u64;
    type Change = Change;
    type Query = ();
    type Answer = Vec<u16>;

    fn read(&self, key: &u64, (): ()) -> Vec<u16> {
        self.0.read(key, ())
    }

    fn check(&self, key: &u64, change: &Change) -> Result<(), String> {
        self.0.check(key, change)
    }

    fn split_off(&mut self, at: &u64) -> Option<Self> {
        self.0.split_off(at).map(Self)
    }
}

fn masked(mut values: Values, mask: u8) -> Values {
    for value in values.values_mut().flatten() {
        *value ^= u16::from(mask);
    }
    values
}
