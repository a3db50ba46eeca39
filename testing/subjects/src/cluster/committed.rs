//! State Machine Safety and Leader Completeness (Raft §5.4.3), whatever the protocol.

use std::collections::BTreeMap;

use quorate_machine::NodeId;
use quorate_sim::{Invariant, Node, Step, View};

use super::{
    Cluster, CompactedPrefix,
    api::{Entry, Event, Index, Role, Status, Term, term},
    events,
};

/// How a protocol decides that an entry is committed.
pub(crate) trait CommitRule {
    /// Called after each step of `node`, before its deliveries are checked.
    fn after_step(&mut self, _: &View<'_, Cluster>, _: NodeId) -> Result<(), String> {
        Ok(())
    }

    /// Checks an entry that no node has delivered before. Returns a term that is not below the one that
    /// committed it.
    fn first_delivery(
        &mut self,
        view: &View<'_, Cluster>,
        node: NodeId,
        index: Index,
        entry: &Entry,
    ) -> Result<Term, String>;

    /// The last index that the voters of this leader decide. Later entries belong to another set of voters.
    fn decides_upto(&self, _: &Status) -> Index {
        Index(u64::MAX)
    }
}

pub(crate) fn invariant(rule: impl CommitRule + 'static) -> Box<dyn Invariant<Cluster>> {
    Box::new(Committed { rule, known: BTreeMap::new(), compacted: CompactedPrefix::default() })
}

/// All nodes deliver the same entries, and each is in the log of every leader of a later term.
struct Committed<R> {
    rule: R,
    known: BTreeMap<Index, Delivered>,
    compacted: CompactedPrefix,
}

/// An entry that some node has delivered.
struct Delivered {
    entry: Entry,
    /// The entry was committed in this term or an earlier one.
    committed_by: Term,
}

impl<R: CommitRule> Committed<R> {
    fn check_delivery(
        &mut self,
        view: &View<'_, Cluster>,
        node: NodeId,
        index: Index,
        entry: &Entry,
    ) -> Result<(), String> {
        match self.known.get(&index) {
            Some(Delivered { entry: known, .. }) if known != entry => {
                return Err(format!("{index:?} is {known:?}, and {entry:?} at {node}"));
            }
            Some(_) => {}
            None => {
                let committed_by = self.rule.first_delivery(view, node, index, entry)?;
                self.known.insert(index, Delivered { entry: entry.clone(), committed_by });
            }
        }
        Ok(())
    }

    /// A leader has all entries that were committed in earlier terms. It may lack those of later terms,
    /// which can begin before its own election is over.
    fn check_leader(&self, view: &View<'_, Cluster>, node: NodeId) -> Result<(), String> {
        let Some(log) = view.node(node).and_then(Node::machine) else { return Ok(()) };
        let status = log.status();
        let term = term(&status);
        let end = self.rule.decides_upto(&status);
        let earlier = self
            .known
            .range(status.first.min(end)..=end)
            .filter(|(_, delivered)| delivered.committed_by < term);
        let mut entries = log.entries().peekable();

        for (index, Delivered { entry, .. }) in earlier {
            // Skip the leader's entries before this index.
            while entries.next_if(|(held_index, _)| held_index < index).is_some() {}
            if entries.peek() != Some(&(*index, entry)) {
                return Err(format!("{node} leads term {term} without {index:?} {entry:?}"));
            }
        }
        Ok(())
    }
}

impl<R: CommitRule> Invariant<Cluster> for Committed<R> {
    fn name(&self) -> &'static str {
        "committed forever"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        self.rule.after_step(view, step.node)?;
        for event in events(step) {
            match event {
                Event::Committed { first, entries } => {
                    if entries.is_empty() {
                        return Err(format!("{} delivers nothing", step.node));
                    }

                    for (nth, entry) in entries.iter().enumerate() {
                        self.check_delivery(view, step.node, first.plus(nth as u64), entry)?;
                    }

                    let last = first.plus(entries.len() as u64).previous();
                    if view.node(step.node).is_some_and(|node| node.image().last() < last) {
                        return Err(format!("{} delivers {last:?} before it has it on disk", step.node));
                    }
                }
                Event::Role { role: Role::Leader, .. } => self.check_leader(view, step.node)?,
                _ => {}
            }
        }

        if let Some(upto) = self.compacted.poll_advance(view) {
            self.known = self.known.split_off(&upto);
        }
        Ok(())
    }
}
