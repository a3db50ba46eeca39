//! A shard whose initial state is too large for its log.

use quorate_shards::{Part, SnapshotReader, SnapshotWriter, StateMachine, Unreadable};

/// One balance, and a text of 1 MiB.
#[derive(Clone)]
pub(crate) struct Tariff<const OPENING: i64>((i64, String));

impl<const OPENING: i64> Default for Tariff<OPENING> {
    fn default() -> Self {
        Self((OPENING, "x".repeat(1 << 20)))
    }
}

impl<const OPENING: i64> StateMachine for Tariff<OPENING> {
    type Command = (u64, i64);
    type Reply = i64;

    fn apply(&mut self, (_, amount): (u64, i64)) -> i64 {
        self.0.0 += amount;
        self.0.0
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

impl<const OPENING: i64> Part for Tariff<OPENING> {
    type Key = u64;
    type Change = i64;
    type Query = ();
    type Answer = i64;

    fn read(&self, _: &u64, (): ()) -> i64 {
        self.0.0
    }
}
