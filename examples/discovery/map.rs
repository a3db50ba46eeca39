//! The replicated state. Replace its values by your own, and keep the removed nodes.

use std::collections::{BTreeMap, BTreeSet};

use quorate_raft::{Command, Event, NodeId};
use serde::{Deserialize, Serialize};

use super::Result;

/// An entry of the log. A snapshot is a list of these. Both are stored, so add variants only at the end.
#[derive(Serialize, Deserialize)]
pub(crate) enum Operation {
    Put { key: String, value: String },
    Remove { id: NodeId },
}

impl Operation {
    pub(crate) fn propose(&self) -> Result<Command> {
        Ok(Command::Propose(postcard::to_vec(self)?.into()))
    }
}

#[derive(Default)]
pub(crate) struct Map {
    pub(crate) values: BTreeMap<String, String>,
    /// The nodes that must leave the cluster, or have left it.
    pub(crate) removed: BTreeSet<NodeId>,
}

impl Map {
    /// Applies an event, and returns the command to submit in response.
    pub(crate) fn observe(&mut self, event: &Event) -> Result<Option<Command>> {
        if let Event::Committed { entries, .. } = event {
            for data in entries.data() {
                self.apply(postcard::from_bytes(data)?);
            }
        } else if let Event::Restore { snapshot } = event {
            *self = Self::default();
            for operation in postcard::from_bytes::<Vec<Operation>>(&snapshot.parts().concat())? {
                self.apply(operation);
            }
        } else if let Event::SnapshotNeeded { upto } = event {
            return Ok(Some(Command::Compact { upto: *upto, state: self.snapshot()?.into() }));
        }
        Ok(None)
    }

    fn apply(&mut self, operation: Operation) {
        match operation {
            Operation::Put { key, value } => _ = self.values.insert(key, value),
            Operation::Remove { id } => _ = self.removed.insert(id),
        }
    }

    fn snapshot(&self) -> Result<Vec<u8>> {
        let puts = self.values.clone().into_iter().map(|(key, value)| Operation::Put { key, value });
        let removals = self.removed.iter().map(|id| Operation::Remove { id: *id });
        Ok(postcard::to_vec(&puts.chain(removals).collect::<Vec<_>>())?)
    }
}
