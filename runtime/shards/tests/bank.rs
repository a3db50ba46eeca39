//! The state machine of most tests: balances that must not be negative.

use std::collections::BTreeMap;

use quorate_shards::{Part, SnapshotReader, SnapshotWriter, StateMachine, Unreadable};

/// Writing or reading this account panics.
pub(crate) const POISON: u64 = u64::MAX;

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Bank(pub(crate) BTreeMap<u64, i64>);

impl StateMachine for Bank {
    type Command = (u64, i64);
    type Reply = i64;

    fn apply(&mut self, (account, amount): (u64, i64)) -> i64 {
        assert!(account != POISON, "poison");
        *self.0.entry(account).and_modify(|balance| *balance += amount).or_insert(amount)
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.0)
    }
}

impl Part for Bank {
    type Key = u64;
    type Change = i64;
    type Query = ();
    type Answer = i64;

    fn read(&self, account: &u64, (): ()) -> i64 {
        assert!(*account != POISON, "poison");
        self.0.get(account).copied().unwrap_or(0)
    }

    fn check(&self, account: &u64, amount: &i64) -> Result<(), String> {
        if self.0.get(account).unwrap_or(&0) + amount < 0 { Err("overdrawn".to_owned()) } else { Ok(()) }
    }

    fn split_off(&mut self, at: &u64) -> Option<Self> {
        Some(Self(self.0.split_off(at)))
    }
}
