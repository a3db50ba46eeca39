//! Replaces faults at an instant by faults that an event triggers.

use quorate_machine::NodeId;

use crate::{
    any_subject::Activity,
    fault::Trigger,
    node::node_index,
    shrink::{components::named_nodes, search::Search},
};

impl Search<'_> {
    /// Tries to trigger each timed fault by a record, event or message of one of its nodes instead: the last
    /// one before the fault, or the first one after it.
    pub(super) fn prefer_triggers(&mut self) {
        for index in 0..self.best.faults.len() {
            let Some((Trigger::At(at), fault)) = self.best.faults.get(index).copied() else { continue };
            let activity = self.subject.activity_before(&self.best, at);
            let candidates =
                named_nodes(fault).iter().filter_map(|node| Some((node, *activity.get(node_index(node))?)));

            for trigger in candidates.flat_map(|(node, activity)| activity.adjacent_triggers(node)) {
                let mut candidate = self.best.clone();
                candidate.faults[index] = (trigger, fault);
                if self.keep(&candidate) {
                    break;
                }
            }
        }
    }
}

impl Activity {
    /// The triggers for the node's last record, event and message, and for the next ones.
    fn adjacent_triggers(self, node: NodeId) -> Vec<Trigger> {
        let mut triggers = Vec::new();
        for offset in [0, 1] {
            if self.persists + offset > 0 {
                triggers.push(Trigger::AfterPersist { node, nth: self.persists + offset });
            }
            if self.events + offset > 0 {
                triggers.push(Trigger::AfterEvent { node, nth: self.events + offset });
            }
            if self.sends + offset > 0 {
                triggers.push(Trigger::AfterSend { node, nth: self.sends + offset });
            }
        }

        triggers
    }
}
