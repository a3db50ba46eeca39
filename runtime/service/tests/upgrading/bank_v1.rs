//! The first version of a bank in memory. It is not prepared for a second one.

use std::collections::BTreeMap;

use quorate_service::{SnapshotError, SnapshotReader, SnapshotWriter, StateMachine};
use serde::{Deserialize, Serialize};

#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Command {
    Deposit { id: u64, amount: u64 },
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Reply {
    Balance(u64),
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Bank {
    pub(super) balances: BTreeMap<u64, u64>,
}

impl StateMachine for Bank {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, Command::Deposit { id, amount }: Command) -> Reply {
        let balance = self.balances.entry(id).or_default();
        *balance = balance.saturating_add(amount);
        Reply::Balance(*balance)
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(self);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(self)
    }
}
