//! Replaces faults at an instant by faults that an event triggers.

use quorate_machine::NodeId;

use crate::{
    any_subject::Done,
    fault::Trigger,
    node::place,
    shrink::{components::named, search::Search},
};

impl Search<'_> {
    /// Triggers each fault by the last thing that one of its nodes did before, or by the next one.
    pub(super) fn prefer_triggers(&mut self) {
        for fault in 0..self.best.faults.len() {
            let Some((Trigger::At(at), what)) = self.best.faults.get(fault).copied() else { continue };
            let done = self.subject.done_before(&self.best, at);
            let moments = named(what).iter().filter_map(|node| Some((node, *done.get(place(node))?)));
            for trigger in moments.flat_map(|(node, done)| done.moments(node)) {
                let mut candidate = self.best.clone();
                if let Some(planned) = candidate.faults.get_mut(fault) {
                    planned.0 = trigger;
                }
                if self.keep(&candidate) {
                    break;
                }
            }
        }
    }
}

impl Done {
    /// The last thing that the node had done, and the next one, for each kind.
    fn moments(self, node: NodeId) -> impl Iterator<Item = Trigger> {
        [0, 1]
            .into_iter()
            .flat_map(move |next| {
                [
                    (self.persists + next, Trigger::AfterPersist { node, nth: self.persists + next }),
                    (self.events + next, Trigger::AfterEvent { node, nth: self.events + next }),
                    (self.sends + next, Trigger::AfterSend { node, nth: self.sends + next }),
                ]
            })
            .filter_map(|(nth, trigger)| (nth > 0).then_some(trigger))
    }
}
