//! The messages of the whole group, and what follows from them by definition.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_machine::NodeId;
use quorate_vclock::{
    Dot, VClock,
    broadcast::{Content, Entry, Origin},
};

/// Every message, as its command has defined it.
#[derive(Default)]
pub(crate) struct History {
    payloads: BTreeMap<Dot<Origin>, Arc<Entry>>,
    changes: BTreeMap<Dot<Origin>, Arc<Entry>>,
}

/// Whether the message with this dot must be delivered before the entry.
pub(super) fn is_cause(dot: &Dot<Origin>, entry: &Entry) -> bool {
    let is_earlier = dot.actor == entry.dot.actor && dot.counter < entry.dot.counter;
    is_earlier || entry.after.contains(dot)
}

/// Whether the clock has all causes of the entry.
pub(super) fn has_causes(clock: &VClock<Origin>, entry: &Entry) -> bool {
    clock.get(&entry.dot.actor) + 1 >= entry.dot.counter.get() && clock.descends(&entry.after)
}

impl History {
    /// Adds a message. It replaces one with the same dot that was lost in a crash before it was sent.
    pub(crate) fn insert(&mut self, entry: Arc<Entry>) {
        self.payloads.remove(&entry.dot);
        self.changes.remove(&entry.dot);
        match entry.payload {
            Content::Payload(_) => self.payloads.insert(entry.dot, entry),
            Content::Admit(_) | Content::Remove(_) => self.changes.insert(entry.dot, entry),
        };
    }

    fn get(&self, dot: &Dot<Origin>) -> Option<&Arc<Entry>> {
        self.payloads.get(dot).or_else(|| self.changes.get(dot))
    }

    pub(super) fn check_genuine(&self, entries: &[Arc<Entry>]) -> Result<(), String> {
        for entry in entries {
            let original = self.get(&entry.dot);
            if original != Some(entry) {
                return Err(format!("{entry:?} was submitted as {original:?}"));
            }
        }
        Ok(())
    }

    /// The application's messages that only the second clock has, sorted by dot.
    pub(super) fn payloads_between(&self, from: &VClock<Origin>, to: &VClock<Origin>) -> Vec<Dot<Origin>> {
        let mut dots = Vec::new();
        for range in to.diff(from) {
            let first = Dot { actor: *range.actor, counter: range.first };
            let last = Dot { actor: *range.actor, counter: range.last };
            dots.extend(self.payloads.range(first..=last).map(|(dot, _)| *dot));
        }
        dots
    }

    /// Whether the cut has the causes of each of its messages.
    pub(super) fn is_closed(&self, cut: &VClock<Origin>) -> bool {
        let all = self.payloads.values().chain(self.changes.values());
        all.filter(|entry| cut.contains(&entry.dot)).all(|entry| has_causes(cut, entry))
    }

    /// The members at a cut: the initial ones that were never removed, and the nodes with an admission that no
    /// removal follows.
    pub(super) fn members(&self, founders: &[NodeId], cut: &VClock<Origin>) -> Vec<NodeId> {
        let changes: Vec<_> = self.changes.values().filter(|entry| cut.contains(&entry.dot)).collect();
        let removals = |node| changes.iter().filter(move |entry| entry.payload == Content::Remove(node));

        let mut members = BTreeSet::new();
        for &founder in founders {
            if removals(founder).next().is_none() {
                members.insert(founder);
            }
        }
        for change in &changes {
            let Content::Admit(node) = change.payload else { continue };
            if !removals(node).any(|removal| is_cause(&change.dot, removal)) {
                members.insert(node);
            }
        }
        members.into_iter().collect()
    }
}
