//! Invariants of the applications and of the outcomes of commands.

use litemap::LiteMap;
use quorate_consistency::spec::RegisterOp;
use quorate_machine::NodeId;
use quorate_sim::{Invariant, Kind, Node, Objection, Step, View};

use super::{
    Cluster,
    api::{Entry, Event, Index, LogId, id_of},
    service::{command_of, value_of},
};
use crate::observe::events;

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(SameStates::default()), Box::new(OutcomesAreTrue::default())]
}

/// Applications that have applied entries up to the same index are in the same state, whether from entries or
/// from a snapshot.
#[derive(Default)]
struct SameStates {
    known: LiteMap<Index, (u64, u64)>,
    /// The last compared state of each node. Most steps apply nothing.
    compared: LiteMap<NodeId, (Index, u64, u64)>,
    settled: Settled,
}

impl Invariant<Cluster> for SameStates {
    fn name(&self) -> &'static str {
        "same states"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        if let Some(upto) = self.settled.risen(view) {
            self.known.retain(|index, _| *index >= upto);
        }
        let Some(app) = view.node(step.node).map(Node::app) else { return Ok(()) };
        let state = (app.applied, app.chain, app.value);
        if self.compared.insert(step.node, state) == Some(state) {
            return Ok(());
        }
        let known = *self.known.entry(app.applied).or_insert((app.chain, app.value));
        if known == (app.chain, app.value) {
            return Ok(());
        }
        Err(format!("after {:?} {} is in another state than others", app.applied, step.node))
    }
}

/// A committed command is at the index that its outcome names. A rejected one is not in the log, and no
/// command is there twice.
#[derive(Default)]
struct OutcomesAreTrue {
    log: LiteMap<Index, (LogId, Option<u64>)>,
    /// The last index that was acknowledged to a client, and the values up to there.
    reported: Index,
    present: Values,
    settled: Settled,
}

impl OutcomesAreTrue {
    fn deliver(&mut self, index: Index, entry: &Entry) -> Result<(), String> {
        let value = value_of(entry);
        self.log.insert(index, (id_of(index, entry), value));
        if index <= self.reported {
            return Ok(());
        }
        self.reported = index;
        match value.filter(|value| !self.present.insert(*value)) {
            Some(value) => Err(format!("{value} was applied twice, the second time at {index:?}")),
            None => Ok(()),
        }
    }
}

impl Invariant<Cluster> for OutcomesAreTrue {
    fn name(&self) -> &'static str {
        "outcomes are true"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        for event in events(step) {
            match event {
                Event::Committed { first, entries } => {
                    for (nth, entry) in (0..).zip(entries.iter()) {
                        self.deliver(first.plus(nth), entry)?;
                    }
                }
                Event::Proposed { tag, at } if at.index >= self.settled.upto => {
                    let mut calls = view.history().entries().iter().rev();
                    let last = calls.find(|call| command_of(call.process) == *tag).map(|call| &call.op.op);
                    let Some(RegisterOp::Write(value)) = last else { continue };
                    let there = self.log.get(&at.index).filter(|(id, _)| id == at);
                    if there.and_then(|(_, value)| *value) != Some(*value) {
                        return Err(format!("{value} is said to be at {at:?}, where {there:?} is"));
                    }
                }
                _ => {}
            }
        }
        if let Some(upto) = self.settled.risen(view) {
            self.log.retain(|index, _| *index >= upto);
        }
        Ok(())
    }

    fn at_end(&mut self, view: &View<'_, Cluster>) -> Result<(), Objection> {
        for entry in view.history().entries() {
            let RegisterOp::Write(value) = &entry.op.op else { continue };
            if entry.kind == Kind::Fail && self.present.has(*value) {
                return Err(format!("{value} was refused and applied").into());
            }
        }
        Ok(())
    }
}

/// A set of neighbouring numbers, with one bit for each.
#[derive(Default)]
struct Values(LiteMap<u64, u64>);

impl Values {
    /// Returns whether the number is new.
    fn insert(&mut self, value: u64) -> bool {
        let bits = self.0.entry(value / 64).or_default();
        let before = *bits;
        *bits |= 1 << (value % 64);
        *bits != before
    }

    fn has(&self, value: u64) -> bool {
        self.0.get(&(value / 64)).is_some_and(|bits| bits >> (value % 64) & 1 == 1)
    }
}

/// The index up to which every disk has a snapshot instead of entries. Earlier entries no longer matter, so
/// the invariants forget them. Their memory then does not grow with the length of a run.
#[derive(Default)]
pub(crate) struct Settled {
    upto: Index,
    steps: u32,
}

impl Settled {
    /// Look only after this many steps, because a step is short.
    const EVERY: u32 = 1_024;

    /// The index, if it has increased since the last look.
    pub(crate) fn risen(&mut self, view: &View<'_, Cluster>) -> Option<Index> {
        self.steps += 1;
        if self.steps % Self::EVERY != 0 {
            return None;
        }
        let upto = view.nodes().iter().map(|node| node.image().base.index).min()?;
        let has_risen = upto > self.upto;
        self.upto = self.upto.max(upto);
        has_risen.then_some(upto)
    }
}
