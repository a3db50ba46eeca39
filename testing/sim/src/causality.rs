//! Finds the causes of a step: the node's step before it, and the step that sent the message that it
//! received.

use alloc::collections::BTreeMap;

use quorate_machine::NodeId;

use crate::recording::{Done, Fed, Happening, Moment};

/// The causes of each moment, as indexes.
pub(crate) struct Causality {
    /// The previous moment on the same node.
    before: Vec<Option<usize>>,
    /// The moment that sent the received message.
    sent: Vec<Option<usize>>,
}

impl Causality {
    pub(crate) fn of(moments: &[Moment]) -> Self {
        let mut latest: BTreeMap<NodeId, usize> = BTreeMap::new();
        let mut senders: BTreeMap<u64, usize> = BTreeMap::new();
        let mut causes = Self { before: Vec::new(), sent: Vec::new() };
        for (at, Moment { happening, .. }) in moments.iter().enumerate() {
            let letter = match happening {
                Happening::Stepped(step) => {
                    senders.extend(sent_messages(&step.done).map(|letter| (letter, at)));
                    received(&step.fed)
                }
                Happening::Undelivered { letter, .. } => Some(*letter),
                Happening::Synced { .. }
                | Happening::Checkpointed { .. }
                | Happening::Crashed { .. }
                | Happening::Fault { .. }
                | Happening::Phase { .. } => None,
            };
            causes.sent.push(letter.and_then(|letter| senders.get(&letter).copied()));
            causes.before.push(happening.node().and_then(|node| latest.insert(node, at)));
        }
        causes
    }

    /// The previous moment on the same node.
    pub(crate) fn before(&self, at: usize) -> Option<usize> {
        self.before.get(at).copied().flatten()
    }

    /// The step that sent the message that arrived, or was lost, at this moment.
    pub(crate) fn sent(&self, at: usize) -> Option<usize> {
        self.sent.get(at).copied().flatten()
    }

    /// Marks every moment that led to this one, and the moment itself.
    pub(crate) fn past(&self, of: usize) -> Vec<bool> {
        let mut past = vec![false; self.before.len()];
        let mut open = vec![of];
        while let Some(at) = open.pop() {
            match past.get_mut(at) {
                Some(seen) if !*seen => *seen = true,
                Some(_) | None => continue,
            }
            open.extend(self.before(at));
            open.extend(self.sent(at));
        }
        past
    }
}

/// The numbers of the messages that were sent. Messages that never left have none.
fn sent_messages(done: &[Done]) -> impl Iterator<Item = u64> {
    done.iter().filter_map(|done| match done {
        Done::Sent { letter, .. } => Some(*letter).filter(|letter| *letter > 0),
        Done::Persisted { .. } | Done::Told { .. } => None,
    })
}

const fn received(fed: &Fed) -> Option<u64> {
    match fed {
        Fed::Received { letter, .. } => Some(*letter),
        Fed::Started | Fed::Submitted { .. } | Fed::Persisted(_) | Fed::Woken => None,
    }
}
