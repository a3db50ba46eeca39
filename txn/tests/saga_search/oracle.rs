//! The guarantees of the guide, which hold across restarts. The oracle takes its truth from the services, and reads
//! neither the records nor the model.

use std::collections::{BTreeMap, BTreeSet};

use quorate_txn::saga::executor::{Bytes, Failure, Key, Outcome, Run, SagaId};

use super::{
    design::{Design, Kind, StepSpec},
    marks::{self, Marks},
    services::{Fate, Services},
};

#[derive(Debug, Default)]
pub(super) struct Oracle {
    sagas: BTreeMap<SagaId, History>,
    /// The sagas whose cancellation was accepted.
    cancelled: BTreeSet<SagaId>,
    /// The calls whose settlement was confirmed.
    settled: BTreeSet<Key>,
}

#[derive(Debug)]
struct History {
    id: SagaId,
    plan: &'static str,
    input: Bytes,
    steps: Vec<StepSpec>,
    /// The steps whose action was called.
    called: BTreeSet<usize>,
    /// The steps whose action had taken effect when their compensation was called.
    compensated_effects: BTreeSet<usize>,
    /// `None` until the saga has ended.
    has_completed: Option<bool>,
}

impl History {
    fn fate(&self, step: usize, services: &Services) -> Option<Fate> {
        services.fate(Key { saga: self.id, step: u32::try_from(step).expect("a small plan"), undo: false })
    }

    /// Whether the action has an effect, or a request that is still in flight could have one.
    fn may_have_effect(&self, step: usize, services: &Services) -> bool {
        match self.fate(step, services) {
            Some(fate) => fate == Fate::Applied,
            None => self.called.contains(&step),
        }
    }

    fn check_action(&self, key: Key, services: &Services) {
        assert_eq!(self.has_completed, None, "{key} follows the outcome");

        let stage = self.steps[key.step as usize].stage;
        for (earlier, _) in self.steps.iter().enumerate().take_while(|(_, step)| step.stage < stage) {
            assert_eq!(self.fate(earlier, services), Some(Fate::Applied), "{key} precedes step {earlier}");
        }
    }

    fn check_compensation(&self, key: Key, services: &Services) {
        let compensated = &self.steps[key.step as usize];
        assert_eq!(compensated.kind, Kind::Undoable, "{key} has no compensation");

        let mut dependents = BTreeSet::from([compensated.name]);
        for (position, step) in self.steps.iter().enumerate() {
            let is_dependent = step.takes.iter().any(|name| dependents.contains(name));
            if is_dependent {
                dependents.insert(step.name);
            }
            if is_dependent || step.kind != Kind::Undoable {
                assert!(!self.may_have_effect(position, services), "{key} overtakes step {position}");
            }
        }
    }
}

impl Oracle {
    /// A crash can precede `Started` although the saga is durable, so any event can be the first one.
    fn history(&mut self, id: SagaId, design: &Design, input: &Bytes) -> &mut History {
        let history = self.sagas.entry(id).or_insert_with(|| History {
            id,
            plan: design.name,
            input: input.clone(),
            steps: design.steps(input).expect("the input is valid"),
            called: BTreeSet::new(),
            compensated_effects: BTreeSet::new(),
            has_completed: None,
        });
        assert!(history.plan == design.name && history.input == input, "two sagas have the id {id}");
        history
    }

    pub(super) fn on_started(&mut self, id: SagaId, design: &Design, input: &Bytes) {
        assert!(!self.sagas.contains_key(&id), "the id {id} is reused");
        self.history(id, design, input);
    }

    /// A start with the caller's id may be confirmed more than once, but only with the plan and input of its saga.
    pub(super) fn on_joined(&mut self, id: SagaId, design: &Design, input: &Bytes) {
        self.history(id, design, input);
    }

    pub(super) fn on_cancel_accepted(&mut self, id: SagaId) {
        self.cancelled.insert(id);
    }

    pub(super) fn on_settled(&mut self, key: Key) {
        self.settled.insert(key);
    }

    pub(super) fn on_run(&mut self, run: &Run, design: &Design, services: &Services) {
        let key = run.key;
        assert!(!self.settled.contains(&key), "{key} is called after its settlement");
        assert!(key.undo || !self.cancelled.contains(&key.saga), "{key} follows a cancellation");
        assert_eq!(key.to_string().parse(), Ok(key));

        let position = key.step as usize;
        let history = self.history(key.saga, design, &run.input);
        let step = &history.steps[position];
        assert!(step.name == run.step && step.index == run.index, "two calls have the key {key}");

        if key.undo {
            history.check_compensation(key, services);
            if services.fate(key) == Some(Fate::Applied) {
                history.compensated_effects.insert(position);
            }
        } else {
            history.check_action(key, services);
            history.called.insert(position);
        }
    }

    pub(super) fn on_ended(&mut self, ending: &Ending<'_>, services: &Services, marks: &mut Marks) {
        let Ending { id, design, input, outcome } = *ending;
        assert!(outcome.is_err() || !self.cancelled.contains(&id), "{id} completes after its cancellation");

        let history = self.history(id, design, input);
        if let Some(has_completed) = history.has_completed {
            assert_eq!(has_completed, outcome.is_ok(), "{id} ends both ways");
            marks.insert(marks::ENDED_AGAIN);
        }
        history.has_completed = Some(outcome.is_ok());

        for step in 0..history.steps.len() {
            if outcome.is_ok() {
                let fate = history.fate(step, services);
                assert_eq!(fate, Some(Fate::Applied), "{id} completes without step {step}");
            } else {
                assert!(!history.may_have_effect(step, services), "{id} fails, but step {step} remains");
            }
        }

        if let Err(Failure::Step { step: name, index, .. }) = outcome {
            let mut effects = history.compensated_effects.iter().map(|step| &history.steps[*step]);
            if effects.any(|step| step.name == name && step.index == *index) {
                marks.insert(marks::EFFECT_OF_FAILURE);
            }
        }
    }

    pub(super) fn assert_all_ended(&self) {
        for history in self.sagas.values() {
            assert!(history.has_completed.is_some(), "the outcome of {} is lost", history.id);
        }
    }

    pub(super) fn completed(&self) -> usize {
        self.sagas.values().filter(|history| history.has_completed == Some(true)).count()
    }
}

/// An `Event::Ended`, with the design of its plan.
pub(super) struct Ending<'a> {
    pub(super) id: SagaId,
    pub(super) design: &'a Design,
    pub(super) input: &'a Bytes,
    pub(super) outcome: &'a Outcome,
}
