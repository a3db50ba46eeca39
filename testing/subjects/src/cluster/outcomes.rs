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
    vec![Box::new(ReplicasAgree::default()), Box::new(OutcomesMatchTheLog::default())]
}

/// Applications that have applied entries up to the same index are in the same state, whether from entries or
/// from a snapshot.
#[derive(Default)]
struct ReplicasAgree {
    /// The first state that any application had at each index.
    known: LiteMap<Index, AppState>,
    /// The last compared state of each node. Most steps apply nothing, and need no new comparison.
    compared: LiteMap<NodeId, AppState>,
    compacted: CompactedPrefix,
}

/// The fields of a [`Service`](super::Service) that depend only on the log.
#[derive(Clone, Copy, PartialEq, Eq)]
struct AppState {
    applied: Index,
    chain: u64,
    value: u64,
}

impl Invariant<Cluster> for ReplicasAgree {
    fn name(&self) -> &'static str {
        "same states"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        if let Some(upto) = self.compacted.poll_advance(view) {
            self.known.retain(|index, _| *index >= upto);
        }

        let Some(app) = view.node(step.node).map(Node::app) else { return Ok(()) };
        let state = AppState { applied: app.applied, chain: app.chain, value: app.value };
        if self.compared.insert(step.node, state) == Some(state) {
            return Ok(());
        }

        let known = *self.known.entry(app.applied).or_insert(state);
        if known == state {
            return Ok(());
        }
        Err(format!("after {:?} {} is in another state than others", app.applied, step.node))
    }
}

/// A committed command is at the index that its outcome names. A rejected one is not in the log, and no
/// command is there twice.
#[derive(Default)]
struct OutcomesMatchTheLog {
    /// The id of each delivered entry, and the value that it writes, if any.
    log: LiteMap<Index, (LogId, Option<u64>)>,
    /// The last index that any node has delivered.
    delivered: Index,
    /// The values that the entries up to there write.
    applied_values: BitSet,
    compacted: CompactedPrefix,
}

impl OutcomesMatchTheLog {
    fn deliver(&mut self, index: Index, entry: &Entry) -> Result<(), String> {
        let value = value_of(entry);
        self.log.insert(index, (id_of(index, entry), value));
        if index <= self.delivered {
            return Ok(());
        }

        self.delivered = index;
        let Some(value) = value else { return Ok(()) };
        if !self.applied_values.insert(value) {
            return Err(format!("{value} was applied twice, the second time at {index:?}"));
        }
        Ok(())
    }
}

impl Invariant<Cluster> for OutcomesMatchTheLog {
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
                Event::Proposed { tag, at } if at.index >= self.compacted.upto => {
                    // The outcome names the index of the command's last write.
                    let mut calls = view.history().entries().iter().rev();
                    let last = calls.find(|call| command_of(call.process) == *tag).map(|call| &call.op.op);
                    let Some(RegisterOp::Write(value)) = last else { continue };
                    let entry_at = self.log.get(&at.index).filter(|(id, _)| id == at);
                    if entry_at != Some(&(*at, Some(*value))) {
                        return Err(format!("{value} is said to be at {at:?}, where {entry_at:?} is"));
                    }
                }
                _ => {}
            }
        }

        if let Some(upto) = self.compacted.poll_advance(view) {
            self.log.retain(|index, _| *index >= upto);
        }
        Ok(())
    }

    fn at_end(&mut self, view: &View<'_, Cluster>) -> Result<(), Objection> {
        for entry in view.history().entries() {
            let RegisterOp::Write(value) = &entry.op.op else { continue };
            if entry.kind == Kind::Fail && self.applied_values.contains(*value) {
                return Err(format!("{value} was refused and applied").into());
            }
        }
        Ok(())
    }
}

/// A set of numbers that lie close together. It stores a word of 64 bits under the key `number / 64`.
#[derive(Default)]
struct BitSet(LiteMap<u64, u64>);

impl BitSet {
    /// Returns whether the number is new.
    fn insert(&mut self, value: u64) -> bool {
        let bits = self.0.entry(value / 64).or_default();
        let before = *bits;
        *bits |= 1 << (value % 64);
        *bits != before
    }

    fn contains(&self, value: u64) -> bool {
        self.0.get(&(value / 64)).is_some_and(|bits| bits & (1 << (value % 64)) != 0)
    }
}

/// The index up to which every disk has a snapshot instead of entries. Earlier entries no longer matter, so
/// the invariants forget them. Their memory then does not grow with the length of a run.
#[derive(Default)]
pub(crate) struct CompactedPrefix {
    upto: Index,
    steps: u32,
}

impl CompactedPrefix {
    /// The disks are inspected only once in this many steps, to keep steps cheap.
    const POLL_EVERY: u32 = 1_024;

    /// Returns the index if it has increased since the disks were last inspected.
    pub(crate) fn poll_advance(&mut self, view: &View<'_, Cluster>) -> Option<Index> {
        self.steps += 1;
        if !self.steps.is_multiple_of(Self::POLL_EVERY) {
            return None;
        }
        let upto = view.nodes().iter().map(|node| node.image().base.index).min()?;
        let has_risen = upto > self.upto;
        self.upto = self.upto.max(upto);
        has_risen.then_some(upto)
    }
}
