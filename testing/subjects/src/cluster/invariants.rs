//! Invariants of every replicated log, whatever the protocol.

use litemap::LiteMap;
use quorate_machine::{Effect, NodeId, Tag};
use quorate_sim::{Invariant, Step, StepKind, View};

use super::{
    Cluster,
    api::{Entry, Event, Image, Index, Log, LogId, Payload, Record, Term, id_of, term, term_at, term_of},
    events,
    outcomes::CompactedPrefix,
};

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![
        Box::new(LogMatching::default()),
        Box::new(Monotonicity::default()),
        Box::new(ReadsAreCurrent::default()),
    ]
}

/// Whether a disk has an entry, or a snapshot that covers it.
pub(crate) fn holds(image: &Image, index: Index, entry: &Entry) -> bool {
    let nth = index.0.checked_sub(image.base.index.0 + 1).and_then(|nth| usize::try_from(nth).ok());
    let covered = image.snapshot.as_ref().is_some_and(|snapshot| snapshot.last.index >= index);
    covered || nth.is_some_and(|nth| image.entries.get(nth) == Some(entry))
}

/// If two logs have an entry with the same index from the same leader, they are equal up to that entry (Raft
/// §5.3).
#[derive(Default)]
struct LogMatching {
    /// For each entry, the term of the entry before it, and its payload.
    known: LiteMap<LogId, (Term, Payload)>,
    compacted: CompactedPrefix,
}

impl Invariant<Cluster> for LogMatching {
    fn name(&self) -> &'static str {
        "log matching"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(log) = view.node(step.node).and_then(|node| node.machine()) else { return Ok(()) };
        for effect in step.effects {
            let Effect::Persist { record: Record::Append { first, entries, .. }, .. } = effect else {
                continue;
            };

            let mut before = term_at(log, first.previous());
            for (nth, entry) in entries.iter().enumerate() {
                let id = id_of(first.plus(nth as u64), entry);
                if let Some(before) = before {
                    let known = self.known.entry(id).or_insert_with(|| (before, entry.payload.clone()));
                    if known.0 != before || known.1 != entry.payload {
                        return Err(format!(
                            "{id:?} is {known:?}, and at {} {entry:?} after {before:?}",
                            step.node
                        ));
                    }
                }

                before = Some(term_of(entry));
            }
        }

        if let Some(upto) = self.compacted.poll_advance(view) {
            self.known.retain(|id, _| id.index >= upto);
        }
        Ok(())
    }
}

/// The term, the commit index and the delivered index never decrease while an instance runs (Raft figure 2).
#[derive(Default)]
struct Monotonicity(LiteMap<NodeId, Progress>);

/// The incarnation, term, commit index and delivered index of a node.
type Progress = (u64, Term, Index, Index);

impl Invariant<Cluster> for Monotonicity {
    fn name(&self) -> &'static str {
        "nothing goes back"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        let Some(status) = node.machine().map(Log::status) else { return Ok(()) };
        let incarnation = node.incarnation();
        let term = term(&status);
        let current = (incarnation, term, status.committed, status.delivered);
        let Some(before) = self.0.insert(step.node, current) else { return Ok(()) };

        let (old_incarnation, old_term, old_committed, old_delivered) = before;
        let has_decreased =
            term < old_term || status.committed < old_committed || status.delivered < old_delivered;
        if incarnation != old_incarnation || !has_decreased {
            return Ok(());
        }
        Err(format!("{} is at {:?} after {before:?}", step.node, (term, status.committed, status.delivered)))
    }
}

/// A read sees everything that was acknowledged before it was submitted.
#[derive(Default)]
struct ReadsAreCurrent {
    acknowledged: Index,
    /// For each unanswered command, the index that a read must see.
    floor: LiteMap<Tag, Index>,
}

impl Invariant<Cluster> for ReadsAreCurrent {
    fn name(&self) -> &'static str {
        "reads are current"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        if let StepKind::Submit(tag) = step.kind {
            self.floor.insert(tag, self.acknowledged);
        }

        let Some(applied) = view.node(step.node).map(|node| node.app().applied) else { return Ok(()) };
        for event in events(step) {
            match event {
                Event::Proposed { tag, at } => {
                    self.acknowledged = self.acknowledged.max(at.index);
                    self.floor.remove(tag);
                }
                Event::Refused { tag, .. } | Event::Unknown { tag } | Event::Compacted { tag, .. } => {
                    self.floor.remove(tag);
                }
                Event::Readable { tag, index } => {
                    let floor = self.floor.remove(tag).unwrap_or_default();
                    if *index < floor || applied < floor {
                        let node = step.node;
                        return Err(format!("{tag:?} at {node} sees {index:?} ({applied:?}), not {floor:?}"));
                    }
                }
                _ => {}
            }
        }

        Ok(())
    }
}
