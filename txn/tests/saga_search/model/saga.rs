//! One saga of the model, and its way through the stages.

use std::{collections::BTreeMap, sync::Arc};

use quorate_txn::saga::{
    End,
    executor::{Bytes, Failure, Key, Outcome, Record, Results, SagaId},
};

use super::{
    super::format::Format,
    super::{
        NODE,
        design::{Design, Form, Kind, NAMES, StepSpec},
        marks,
    },
    Context, Due,
    call::Call,
};

#[derive(Debug)]
pub(super) struct OpenSaga {
    pub(super) id: SagaId,
    pub(super) caller_id: Option<Arc<str>>,
    pub(super) plan: &'static str,
    pub(super) is_script: bool,
    pub(super) format: Format,
    pub(super) input: Bytes,
    pub(super) steps: Vec<StepSpec>,
    /// For each of the steps.
    pub(super) ends: Vec<End>,
    /// The open calls, by step.
    pub(super) calls: BTreeMap<usize, Call>,
    /// Why each of them was last retried.
    pub(super) last_errors: BTreeMap<usize, String>,
    pub(super) stage: usize,
    pub(super) phase: Phase,
    pub(super) reason: Option<Reason>,
    /// The number of its records and responses that wait for a ticket.
    pub(super) unsynced: usize,
    /// The running action that a cancellation has recorded as unknown.
    pub(super) recorded_unknown: Option<usize>,
    /// The number of steps that were abandoned before their first call.
    never_called: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Starting,
    Running,
    /// A failure is durable, and the saga waits for its running actions and their records.
    Stopping,
    Compensating,
    Ended,
}

/// Why the saga will be compensated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    /// The step, and the text of its last report.
    Step(usize, String),
    Cancelled,
    Unrecorded,
}

impl OpenSaga {
    /// `None` if the input gives no valid plan.
    pub(super) fn new(
        number: u64,
        caller_id: Option<Arc<str>>,
        design: &Design,
        input: &Bytes,
    ) -> Option<Self> {
        let steps = design.steps(input)?;
        Some(Self {
            id: SagaId { node: NODE, number },
            caller_id,
            plan: design.name,
            is_script: design.form == Form::Script,
            format: design.format,
            input: input.clone(),
            ends: vec![End::Open; steps.len()],
            steps,
            calls: BTreeMap::new(),
            last_errors: BTreeMap::new(),
            stage: 0,
            phase: Phase::Starting,
            reason: None,
            unsynced: 0,
            recorded_unknown: None,
            never_called: 0,
        })
    }

    pub(super) fn key(&self, step: usize, undo: bool) -> Key {
        Key { saga: self.id, step: u32::try_from(step).expect("a small plan"), undo }
    }

    pub(super) fn steps_of(&self, stage: usize) -> Vec<usize> {
        (0..self.steps.len()).filter(|step| self.steps[*step].stage == stage).collect()
    }

    pub(super) fn last_stage(&self) -> usize {
        self.steps[self.steps.len() - 1].stage
    }

    pub(super) fn persist(&mut self, record: Record, cx: &mut Context) {
        self.unsynced += 1;
        cx.due.push(Due::Persist(record));
    }

    fn persist_end(&mut self, step: usize, end: End, cx: &mut Context) {
        let step = self.key(step, false).step;
        self.persist(Record::Step { number: self.id.number, step, end }, cx);
    }

    /// Only the first reason counts, and only a saga with the caller's id records it.
    pub(super) fn fail(&mut self, reason: Reason, cx: &mut Context) {
        if self.reason.is_some() {
            return;
        }

        self.reason = Some(reason);
        if self.caller_id.is_some() {
            cx.due.push(Due::Reason(self.id.number));
        }
    }

    pub(super) fn end_step(&mut self, step: usize, end: End, cx: &mut Context) {
        self.calls.remove(&step);
        self.last_errors.remove(&step);
        assert!(self.reason.is_some() || matches!(end, End::Done(_)), "the model has no reason for {end:?}");

        self.ends[step] = end.clone();
        if self.recorded_unknown == Some(step) && end != End::Undone {
            self.advance(cx);
        } else {
            self.persist_end(step, end, cx);
        }
    }

    pub(super) fn on_synced(&mut self, is_failure: bool, cx: &mut Context) {
        self.unsynced -= 1;
        if is_failure && self.phase == Phase::Running {
            self.phase = Phase::Stopping;
            self.abandon_waiting(cx);
        }
        self.advance(cx);
    }

    /// A saga leaves its stage once all its actions have ended durably.
    pub(super) fn advance(&mut self, cx: &mut Context) {
        let is_waiting = self.unsynced > 0 || !self.calls.is_empty();
        match self.phase {
            Phase::Compensating => self.compensate(cx),
            Phase::Ended => {}
            _ if is_waiting => {}
            Phase::Starting => self.begin_stage(0, cx),
            Phase::Running if self.stage < self.last_stage() => self.begin_stage(self.stage + 1, cx),
            Phase::Running => self.finish(cx),
            Phase::Stopping => {
                self.phase = Phase::Compensating;
                self.compensate(cx);
            }
        }
    }

    fn begin_stage(&mut self, stage: usize, cx: &Context) {
        self.phase = Phase::Running;
        self.stage = stage;
        for step in self.steps_of(stage) {
            self.calls.insert(step, Call::new(false, cx));
        }
    }

    pub(super) fn finish(&mut self, cx: &mut Context) {
        self.phase = Phase::Ended;
        cx.due.push(Due::Ended(self.id.number));
    }

    /// Ends the actions that do not run. Only those that may have been called need a compensation.
    fn abandon_waiting(&mut self, cx: &mut Context) {
        for (step, call) in self.calls.clone() {
            if call.is_running() {
                continue;
            }

            if call.may_have_run() {
                self.end_step(step, End::Unknown, cx);
            } else {
                self.never_called += 1;
                self.end_step(step, End::Undone, cx);
            }
        }
    }

    /// Whether the pivot may have been called, or the last step is done.
    pub(super) fn is_too_late_to_cancel(&self) -> bool {
        let is_done = |end: &End| matches!(end, End::Done(_));
        if self.ends.iter().all(is_done) {
            return true;
        }

        let Some(pivot) = self.steps.iter().position(|step| step.kind == Kind::Pivot) else { return false };
        is_done(&self.ends[pivot]) || self.calls.get(&pivot).is_some_and(Call::may_have_run)
    }

    /// Records at least one step without a result, so that a restart compensates the saga too.
    pub(super) fn cancel(&mut self, cx: &mut Context) {
        self.fail(Reason::Cancelled, cx);
        let Some(&first) = self.calls.keys().next() else {
            cx.mark(marks::CANCELLED_BETWEEN_STAGES);
            self.stage += 1;
            for step in self.steps_of(self.stage) {
                self.end_step(step, End::Undone, cx);
            }
            return;
        };

        if self.steps[first].kind == Kind::Pivot {
            cx.mark(marks::CANCELLED_PIVOT);
        }
        if self.calls.values().all(Call::is_running) {
            cx.mark(marks::CANCELLED_RUNNING);
            self.recorded_unknown = Some(first);
            self.persist_end(first, End::Unknown, cx);
        } else {
            self.abandon_waiting(cx);
        }
    }

    pub(super) fn check_outcome(&self, outcome: &Outcome, cx: &mut Context) {
        if self.never_called > 64 {
            cx.mark(marks::MANY_ABANDONED);
        }

        let reason = outcome.as_ref().err().map(|failure| self.reason_of(failure));
        assert_eq!(reason, self.reason, "the outcome of {}", self.id);
        if let Ok(results) = outcome {
            self.check_results(results, |_| true);
        }

        cx.mark(match reason {
            None => marks::COMPLETED,
            Some(Reason::Step(..)) => marks::FAILED,
            Some(Reason::Cancelled) => marks::CANCELLED,
            Some(Reason::Unrecorded) => marks::UNRECORDED,
        });
    }

    pub(super) fn reason_of(&self, failure: &Failure) -> Reason {
        match failure {
            Failure::Step { step: name, index, reason, .. } => {
                let position = self.steps.iter().position(|step| step.name == name && step.index == *index);
                Reason::Step(position.expect("the saga has this step"), reason.clone())
            }
            Failure::Cancelled => Reason::Cancelled,
            Failure::Unrecorded => Reason::Unrecorded,
            _ => panic!("the model lacks {failure:?}"),
        }
    }

    /// Checks that these are exactly the results of the selected steps.
    pub(super) fn check_results(&self, results: &Results, is_selected: impl Fn(usize) -> bool) {
        for name in NAMES {
            let mut expected = Vec::new();
            for (position, step) in self.steps.iter().enumerate() {
                if step.name != name || !is_selected(position) {
                    continue;
                }
                if let End::Done(result) = &self.ends[position] {
                    expected.push((step.index, result));
                }
            }
            expected.sort();

            let found: Vec<_> = results.all(name).collect();
            assert_eq!(found, expected, "the results of {name} in {}", self.id);
            assert_eq!(results.get(name), expected.first().map(|(_, result)| *result));
        }
    }
}
