//! Assigns a process to each of porcupine's operations.

use alloc::collections::{BTreeMap, BTreeSet};

use super::Event;
use crate::format::Kind;

/// The operations that belong to the session of their client. Porcupine does not need sessions, and clients
/// are often left out. So any other operation has a process of its own.
pub(super) struct Sessions {
    /// The clients that have one operation at a time.
    clients: BTreeSet<u64>,
    /// The ids of the operations of unknown outcome after which their clients went on.
    abandoned: BTreeSet<Option<u64>>,
}

impl Sessions {
    pub(super) fn new(events: &[Event<'_>]) -> Self {
        let mut clients: BTreeSet<u64> = events.iter().filter_map(|event| event.client).collect();
        let mut abandoned = BTreeSet::new();
        // The id of each client's open operation.
        let mut open: BTreeMap<u64, Option<u64>> = BTreeMap::new();

        for event in events.iter().filter(|event| !event.is_outcome_unknown()) {
            let Some(client) = event.client else { continue };
            if event.kind == Kind::Invoke {
                if let Some(earlier) = open.insert(client, event.id) {
                    abandoned.insert(earlier);
                }
            } else if open.remove(&client) != Some(event.id) {
                clients.remove(&client);
            }
        }
        Self { clients, abandoned }
    }

    /// The process of an event, or `None` if it has neither a session nor an id.
    pub(super) fn process(&self, event: &Event<'_>) -> Option<u64> {
        let has_session = event.client.is_some_and(|client| self.clients.contains(&client));
        if has_session && !self.abandoned.contains(&event.id) {
            return event.client;
        }

        let first_unused = self.clients.last().map_or(0, |last| last + 1);
        first_unused.checked_add(event.id?)
    }
}
