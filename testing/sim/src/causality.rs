//! Finds the causes of a step: the node's step before it, and the step that sent the message that it
//! received.

use alloc::collections::BTreeMap;

use quorate_machine::NodeId;

use crate::recording::{Done, Fed, Happening, Moment, NO_MESSAGE};

/// The causes of each moment (recorded event), as indexes into the recording.
pub(crate) struct Causality {
    /// The previous moment on the same node.
    before: Vec<Option<usize>>,
    /// The moment that sent the received message.
    sent: Vec<Option<usize>>,
}

impl Causality {
    pub(crate) fn of(moments: &[Moment]) -> Self {
        let mut latest_on_node: BTreeMap<NodeId, usize> = BTreeMap::new();
        let mut senders: BTreeMap<u64, usize> = BTreeMap::new();
        let mut causes = Self { before: Vec::new(), sent: Vec::new() };
        for (index, Moment { happening, .. }) in moments.iter().enumerate() {
            let message_number = match happening {
                Happening::Stepped(step) => {
                    senders.extend(sent_messages(&step.done).map(|message_number| (message_number, index)));
                    received(&step.fed)
                }
                Happening::Undelivered { letter: message_number, .. } => Some(*message_number),
                Happening::Synced { .. }
                | Happening::Checkpointed { .. }
                | Happening::Crashed { .. }
                | Happening::Fault { .. }
                | Happening::Phase { .. } => None,
            };

            causes.sent.push(message_number.and_then(|message_number| senders.get(&message_number).copied()));
            causes.before.push(happening.node().and_then(|node| latest_on_node.insert(node, index)));
        }

        causes
    }

    /// The previous moment on the same node.
    pub(crate) fn before(&self, index: usize) -> Option<usize> {
        self.before.get(index).copied().flatten()
    }

    /// The step that sent the message that arrived, or was lost, at this moment.
    pub(crate) fn sent(&self, index: usize) -> Option<usize> {
        self.sent.get(index).copied().flatten()
    }

    /// Marks every moment that led to this one, and the moment itself.
    pub(crate) fn past(&self, last: usize) -> Vec<bool> {
        let mut past = vec![false; self.before.len()];
        let mut to_visit = vec![last];
        while let Some(index) = to_visit.pop() {
            match past.get_mut(index) {
                Some(seen) if !*seen => *seen = true,
                Some(_) | None => continue,
            }
            to_visit.extend(self.before(index));
            to_visit.extend(self.sent(index));
        }

        past
    }
}

/// The numbers of the messages that were sent. Messages that never left have none.
fn sent_messages(done: &[Done]) -> impl Iterator<Item = u64> {
    done.iter().filter_map(|done| match done {
        Done::Sent { letter: message_number, .. } if *message_number != NO_MESSAGE => Some(*message_number),
        Done::Sent { .. } | Done::Persisted { .. } | Done::Told { .. } => None,
    })
}

const fn received(fed: &Fed) -> Option<u64> {
    match fed {
        Fed::Received { letter: message_number, .. } => Some(*message_number),
        Fed::Started | Fed::Submitted { .. } | Fed::Persisted(_) | Fed::Woken => None,
    }
}
