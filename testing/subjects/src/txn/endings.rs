//! The check that every saga ends, which both saga simulations share. It follows the events, because a node that
//! has lost a saga no longer lists it as open.

use std::collections::{BTreeMap, BTreeSet};

use quorate_sim::{Invariant, Step, StepKind, Subject, View};
use quorate_txn::saga::executor::{Effect, Event, Executor, Record, SagaId};

use crate::observe::events;

const NAME: &str = "each saga ends in one way";

/// Each saga that has started or made a call ends. Only a restart repeats its outcome, and none changes it.
#[derive(Debug, Default)]
pub(super) struct SagasEnd {
    open: BTreeSet<SagaId>,
    /// The sagas with the caller's id, whose start may be confirmed more than once.
    with_id: BTreeSet<SagaId>,
    /// For each saga that has ended, whether it has completed or was compensated.
    has_completed: BTreeMap<SagaId, bool>,
    /// The sagas that have ended since the latest start of their node.
    ended_since_start: BTreeSet<SagaId>,
}

impl SagasEnd {
    fn on_started(&mut self, saga: SagaId) -> Result<(), String> {
        if self.with_id.contains(&saga) {
            self.on_call(saga);
            return Ok(());
        }
        if self.open.contains(&saga) || self.has_completed.contains_key(&saga) {
            return Err(format!("the id of the new saga {saga} is already in use"));
        }

        self.open.insert(saga);
        Ok(())
    }

    /// A crash can precede `Started` although the saga is durable. It then resumes with a call.
    fn on_call(&mut self, saga: SagaId) {
        if !self.has_completed.contains_key(&saga) {
            self.open.insert(saga);
        }
    }

    fn on_ended(&mut self, saga: SagaId, has_completed: bool) -> Result<(), String> {
        if self.ended_since_start.contains(&saga) {
            return Err(format!("{saga} has ended twice without a restart"));
        }
        if self.has_completed.get(&saga).is_some_and(|before| *before != has_completed) {
            return Err(format!("{saga} has ended both as completed and as compensated"));
        }

        self.open.remove(&saga);
        self.has_completed.insert(saga, has_completed);
        self.ended_since_start.insert(saga);
        Ok(())
    }

    /// No other node takes over the sagas of one that stays down.
    fn check_all_ended<S: Subject>(&self, view: &View<'_, S>) -> Result<(), String> {
        for saga in &self.open {
            if view.node(saga.node).is_some_and(|node| node.machine().is_some()) {
                return Err(format!("{saga} has started, but never ended"));
            }
        }
        Ok(())
    }
}

impl<S: Subject<Machine = Executor>> Invariant<S> for SagasEnd {
    fn name(&self) -> &'static str {
        NAME
    }

    fn after(&mut self, _: &View<'_, S>, step: &Step<'_, S>) -> Result<(), String> {
        if step.kind == StepKind::Started {
            self.ended_since_start.retain(|saga| saga.node != step.node);
        }

        for effect in step.effects {
            if let Effect::Persist { record: Record::BegunAs { number, .. }, .. } = effect {
                self.with_id.insert(SagaId { node: step.node, number: *number });
            }
        }

        for event in events(step) {
            match event {
                Event::Started { saga, .. } => self.on_started(*saga)?,
                Event::Run(run) => self.on_call(run.key.saga),
                Event::Ended { saga, outcome, .. } => self.on_ended(*saga, outcome.is_ok())?,
                _ => {}
            }
        }
        Ok(())
    }

    fn at_rest(&mut self, view: &View<'_, S>) -> Result<(), String> {
        self.check_all_ended(view)
    }
}
