//! The second version of the bank in memory, as `docs/upgrading.md` shows it.

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
};

use quorate_service::{Node, Sessions, SnapshotError, SnapshotReader, SnapshotWriter, StateMachine};
use serde::{Deserialize, Serialize};

/// Set `config.version = VERSION` before you start the node.
pub(super) const VERSION: u32 = 2;

#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Command {
    Deposit { id: u64, amount: u64 },
    // New in version 2:
    EnableV2,
    Freeze { id: u64 },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Reply {
    Balance(u64),
    // New in version 2:
    Done,
    Rejected,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Bank {
    pub(super) balances: BTreeMap<u64, u64>,
    // New in version 2, which version 1 can read until they are set:
    pub(super) enabled: Option<u32>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) frozen: BTreeSet<u64>,
}

impl StateMachine for Bank {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command) -> Reply {
        match command {
            Command::Deposit { id, .. } if self.frozen.contains(&id) => Reply::Rejected,
            Command::Deposit { id, amount } => {
                let balance = self.balances.entry(id).or_default();
                *balance = balance.saturating_add(amount);
                Reply::Balance(*balance)
            }
            Command::EnableV2 => {
                self.enabled = self.enabled.max(Some(2));
                Reply::Done
            }
            Command::Freeze { .. } if self.enabled < Some(2) => Reply::Rejected,
            Command::Freeze { id } => {
                self.frozen.insert(id);
                Reply::Done
            }
        }
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(self);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(self)?;
        if self.enabled > Some(VERSION) {
            return Err(SnapshotError::because("it needs a later version of this program"));
        }
        Ok(())
    }
}

/// For the operator. It is safe to retry.
pub(super) async fn enable(node: &Node<Sessions<Bank>>) -> Result<Reply, Box<dyn Error>> {
    let versions = node.member_versions().await?;
    if versions.values().any(|version| *version < Some(2)) {
        return Err(format!("not every member runs version 2: {versions:?}").into());
    }
    Ok(node.write_plain(Command::EnableV2).await?)
}

/// For clients. The check cannot become outdated, because `enabled` only grows.
pub(super) async fn freeze(node: &Node<Sessions<Bank>>, id: u64) -> Result<Reply, Box<dyn Error>> {
    if node.read(|bank| bank.state().enabled).await? < Some(2) {
        return Err("version 2 is not enabled yet".into());
    }
    Ok(node.write_plain(Command::Freeze { id }).await?)
}
