//! The ids that clients give to their sagas.

use core::time::Duration;
use std::{collections::BTreeMap, sync::Arc};

use quorate_machine::{Effect, NodeId, Rng};
use quorate_sim::{Invariant, Marks, Plan, Step, StepKind, View};
use quorate_txn::saga::executor::{Config, Event, Failure, Outcome, Record, Refusal, SagaId};

use super::Vms;

pub(super) const JOINED: &str = "a repeated start was confirmed";
pub(super) const ID_IN_USE: &str = "another start had the id of a saga";
pub(super) const FORGOTTEN: &str = "an outcome was forgotten";
pub(super) const TOO_MANY_OUTCOMES: &str = "a start found too many young outcomes";

/// In the other runs, each id has one saga forever.
const fn forgets_outcomes(plan: &Plan) -> bool {
    plan.seed.is_multiple_of(3)
}

/// Draws how long a node that starts now remembers outcomes.
pub(super) fn with_retention(config: Config, plan: &Plan, rng: &mut Rng) -> Config {
    if !forgets_outcomes(plan) {
        return config;
    }

    let remember_for = rng.span(Duration::from_millis(1)..Duration::from_secs(2));
    let [bytes, count, ..] = rng.draw().to_le_bytes().map(usize::from);
    Config { remember_for, remember_bytes: 8 * bytes, remembered_max: 1 + count % 4, ..config }
}

pub(super) fn mark(step: &Step<'_, Vms>, marks: &mut Marks) {
    for effect in step.effects {
        match effect {
            Effect::Persist { record: Record::Forgotten, .. } => marks.hit(FORGOTTEN),
            Effect::Emit(Event::Started { .. }) if matches!(step.kind, StepKind::Submit(_)) => {
                marks.hit(JOINED);
            }
            Effect::Emit(Event::Rejected { error, .. }) if error.reason == Refusal::IdInUse => {
                marks.hit(ID_IN_USE);
            }
            Effect::Emit(Event::Rejected { error, .. }) if error.reason == Refusal::TooManyOutcomes => {
                marks.hit(TOO_MANY_OUTCOMES);
            }
            Effect::Emit(_) | Effect::Persist { .. } | Effect::Send { .. } => {}
        }
    }
}

/// An id gets another saga only after its outcome was forgotten. No crash changes that outcome, or loses its reason.
#[derive(Debug, Default)]
pub(super) struct OneSagaPerId {
    /// The id in the first record of each saga, which a crash can still lose.
    ids: BTreeMap<SagaId, Arc<str>>,
    /// For each node and id, the latest saga that has had an event.
    owners: BTreeMap<(NodeId, Arc<str>), SagaId>,
    outcomes: BTreeMap<SagaId, Outcome>,
}

impl OneSagaPerId {
    fn on_event(&mut self, saga: SagaId, plan: &Plan) -> Result<(), String> {
        let Some(id) = self.ids.get(&saga) else { return Ok(()) };
        let Some(before) = self.owners.insert((saga.node, Arc::clone(id)), saga) else { return Ok(()) };

        let may_be_forgotten = forgets_outcomes(plan) && before < saga && self.outcomes.contains_key(&before);
        if before != saga && !may_be_forgotten {
            return Err(format!("{id} has the sagas {before} and {saga}"));
        }
        Ok(())
    }

    fn on_ended(&mut self, saga: SagaId, id: Option<&Arc<str>>, outcome: &Outcome) -> Result<(), String> {
        if id != self.ids.get(&saga) {
            return Err(format!("{saga} ends with the id {id:?}, which it did not begin with"));
        }
        if id.is_none() {
            return Ok(());
        }

        let first = self.outcomes.entry(saga).or_insert_with(|| outcome.clone());
        if first != outcome || *outcome == Err(Failure::Unrecorded) {
            return Err(format!("{saga} ends with {outcome:?}, and has first ended with {first:?}"));
        }
        Ok(())
    }
}

impl Invariant<Vms> for OneSagaPerId {
    fn name(&self) -> &'static str {
        "one saga per id"
    }

    fn after(&mut self, view: &View<'_, Vms>, step: &Step<'_, Vms>) -> Result<(), String> {
        for effect in step.effects {
            match effect {
                Effect::Persist { record: Record::BegunAs { id, number, .. }, .. } => {
                    self.ids.insert(SagaId { node: step.node, number: *number }, Arc::clone(id));
                }
                Effect::Persist { record: Record::Begun { number, .. }, .. } => {
                    self.ids.remove(&SagaId { node: step.node, number: *number });
                }
                Effect::Emit(Event::Started { saga, .. }) => self.on_event(*saga, view.plan())?,
                Effect::Emit(Event::Run(run)) => self.on_event(run.key.saga, view.plan())?,
                Effect::Emit(Event::Ended { saga, id, outcome, .. }) => {
                    self.on_event(*saga, view.plan())?;
                    self.on_ended(*saga, id.as_ref(), outcome)?;
                }
                Effect::Emit(_) | Effect::Persist { .. } | Effect::Send { .. } => {}
            }
        }
        Ok(())
    }

    fn at_rest(&mut self, view: &View<'_, Vms>) -> Result<(), String> {
        if forgets_outcomes(view.plan()) {
            return Ok(());
        }

        for ((node, id), saga) in &self.owners {
            let Some(machine) = view.node(*node).and_then(quorate_sim::Node::machine) else { continue };

            // The limit of these nodes is too low for results.
            let remembered = machine.outcome(id).map(|outcome| outcome.as_ref().err());
            if remembered != self.outcomes.get(saga).map(|outcome| outcome.as_ref().err()) {
                return Err(format!("{id} has the outcome {:?}", machine.outcome(id)));
            }
        }
        Ok(())
    }
}
