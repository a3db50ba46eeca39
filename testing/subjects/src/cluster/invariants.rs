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
    let covered = image.snapshot.as_ref().is_some_and(|snapshot| snapshot.last.index >= index);
    covered || entry_on_disk(image, index) == Some(entry)
}

/// The entry that a disk has at this index, unless it is compacted or beyond the end of the log.
pub(crate) fn entry_on_disk(image: &Image, index: Index) -> Option<&Entry> {
    let nth = index.0.checked_sub(image.base.index.0)?.checked_sub(1)?;
    image.entries.get(usize::try_from(nth).ok()?)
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
                    let (known_before, known_payload) = &*known;
                    if *known_before != before || *known_payload != entry.payload {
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

/// The state of a node after its latest step.
#[derive(Clone, Copy, Debug)]
struct Progress {
    incarnation: u64,
    term: Term,
    committed: Index,
    delivered: Index,
}

impl Invariant<Cluster> for Monotonicity {
    fn name(&self) -> &'static str {
        "nothing goes back"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        let Some(status) = node.machine().map(Log::status) else { return Ok(()) };
        let now = Progress {
            incarnation: node.incarnation(),
            term: term(&status),
            committed: status.committed,
            delivered: status.delivered,
        };
        let Some(before) = self.0.insert(step.node, now) else { return Ok(()) };

        let has_decreased =
            now.term < before.term || now.committed < before.committed || now.delivered < before.delivered;
        if has_decreased && now.incarnation == before.incarnation {
            return Err(format!("{} is at {now:?} after {before:?}", step.node));
        }
        Ok(())
    }
}

/// A read sees everything that was acknowledged before it was submitted.
#[derive(Default)]
struct ReadsAreCurrent {
    /// The last index that was acknowledged to a client.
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
                Event::Readable { tag, index } => {
                    let floor = self.floor.remove(tag).unwrap_or_default();
                    if *index < floor || applied < floor {
                        let node = step.node;
                        return Err(format!("{tag:?} at {node} sees {index:?} ({applied:?}), not {floor:?}"));
                    }
                }
                other => {
                    if let Some(tag) = other.tag() {
                        self.floor.remove(&tag);
                    }
                }
            }
        }

        Ok(())
    }
}
