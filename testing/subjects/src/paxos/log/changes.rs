//! The guarantees of a reported membership change.

use std::collections::BTreeMap;

use litemap::LiteMap;
use quorate_machine::Tag;
use quorate_paxos::log::{Event, Index, Payload};
use quorate_quorum::Voters;
use quorate_sim::{Invariant, Step, StepKind, View};

use super::{Cluster, cluster::events, invariants::quorum_of_disks};

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(ChangesAreSafe::default())]
}

/// Once a change is reported, the new voters can continue without the old ones, even after a crash. It has
/// replaced the voters that were in force where it was submitted, and no later ones.
#[derive(Default)]
struct ChangesAreSafe {
    /// The new voters of each committed membership change, by its index.
    changes: BTreeMap<Index, Voters>,
    /// The epoch in which each command was submitted, which is the index of the latest change before it.
    submitted: LiteMap<Tag, Index>,
}

impl Invariant<Cluster> for ChangesAreSafe {
    fn name(&self) -> &'static str {
        "changes are safe"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        if let (StepKind::Submit(tag), Some(log)) =
            (step.kind, view.node(step.node).and_then(|node| node.machine()))
        {
            self.submitted.insert(tag, log.status().epoch);
        }

        for event in events(step) {
            match event {
                Event::Committed { first, entries } => {
                    for (nth, entry) in (0..).zip(entries.iter()) {
                        if let Payload::Voters(voters) = &entry.payload {
                            self.changes.insert(first.plus(nth), voters.voters().clone());
                        }
                    }
                }
                Event::Proposed { tag, at } => self.check(view, *tag, at.index)?,
                _ => {}
            }
        }

        Ok(())
    }
}

impl ChangesAreSafe {
    /// Checks the command that has succeeded at this index, if it is a membership change.
    fn check(&self, view: &View<'_, Cluster>, tag: Tag, at: Index) -> Result<(), String> {
        let Some(voters) = self.changes.get(&at) else { return Ok(()) };
        // An application with a disk of its own knows what is committed, too.
        if !quorum_of_disks(view, voters, |node| node.image().committed.max(node.app().durable()) >= at) {
            return Err(format!("{voters:?} could not go on alone after {at:?}"));
        }

        let before = self.changes.range(..at).next_back().map_or(Index::ZERO, |(since, _)| *since);
        match self.submitted.get(&tag) {
            Some(epoch) if *epoch != before => {
                Err(format!("a change from the voters of {epoch:?} has replaced those of {before:?}"))
            }
            _ => Ok(()),
        }
    }
}
