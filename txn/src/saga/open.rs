//! The state of one open saga, and its forward execution.

use alloc::{boxed::Box, collections::VecDeque, string::String, sync::Arc, vec::Vec};
use core::ops::Range;

use bytes::Bytes;
use quorate_machine::{Agenda, Aside, Clock, OutboxOf, Rng, Tag, Ticket, Time};

use super::{
    call::Call,
    compiled_plan::CompiledPlan,
    config::Config,
    event::{Refusal, SagaId},
    executor::{Entry, Executor, Failure, Outcome, Results, Status},
    record::{End, Record},
    slots::Slots,
};

/// The state of an open saga.
#[derive(Clone, Debug, Hash)]
pub(super) struct Open {
    pub(super) name: SagaId,
    /// The caller's id.
    pub(super) id: Option<Arc<str>>,
    pub(super) compiled: Arc<CompiledPlan>,
    pub(super) input: Bytes,
    /// The steps of the stages that have begun.
    pub(super) steps: Vec<Progress>,
    pub(super) stage: usize,
    /// What the stage still waits for: steps that have not ended on disk, and cancellations. Zero while
    /// compensations run.
    pub(super) outstanding: usize,
    /// Why the saga will be compensated. Set when the record that causes it is issued.
    pub(super) failure: Option<Failure>,
    /// That record is durable.
    pub(super) is_compensating: bool,
    /// A recorded reason that does not count, because a crash has lost the record that follows it. A checkpoint keeps it,
    /// so that it gives the same image as the WAL.
    pub(super) void_reason: Option<Box<Failure>>,
    /// The step that a cancellation has recorded as unknown while it was running.
    pub(super) recorded_unknown: Option<usize>,
    /// The number of its entries in the queues of the slots, even those whose call has ended meanwhile.
    pub(super) queued: usize,
    /// The time of this saga's entry in the agenda.
    pub(super) due: Aside<Option<Time>>,
}

/// The progress of a step.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Progress {
    pub(super) end: End,
    /// The call that is still open.
    pub(super) call: Option<Call>,
}

/// What the open sagas share.
#[derive(Clone, Debug)]
pub(super) struct Shared {
    pub(super) config: Config,
    pub(super) clock: Clock,
    /// The source of jitter.
    pub(super) rng: Rng,
    /// Oldest first.
    pub(super) after_sync: VecDeque<Unsynced>,
    pub(super) slots: Slots,
    /// The timers: when to check a saga for calls that are due.
    pub(super) agenda: Agenda<u64>,
}

/// An action of a saga that waits for a record to be durable.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Unsynced {
    pub(super) ticket: Ticket,
    pub(super) number: u64,
    pub(super) action: AfterSync,
}

/// What happens once a record is durable.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) enum AfterSync {
    Start(Tag),
    /// The retry of a start that was not yet durable. The saga does not wait for it.
    Repeat(Tag),
    /// A step has ended, with or without a result, or was compensated.
    Advance {
        has_failed: bool,
    },
    /// An operator has settled a step.
    Settle(Tag),
    Cancel(Tag),
}

impl Shared {
    pub(super) fn wait_for_sync(&mut self, ticket: Ticket, number: u64, action: AfterSync) {
        self.after_sync.push_back(Unsynced { ticket, number, action });
    }

    pub(super) fn check_size(&self, data: &Bytes) -> Result<(), Refusal> {
        let bytes = data.len();
        let max = self.config.data_bytes_max;
        if bytes > max { Err(Refusal::TooLarge { bytes, max }) } else { Ok(()) }
    }
}

impl Open {
    pub(super) const fn new(
        name: SagaId,
        id: Option<Arc<str>>,
        compiled: Arc<CompiledPlan>,
        input: Bytes,
    ) -> Self {
        Self {
            name,
            id,
            compiled,
            input,
            steps: Vec::new(),
            stage: 0,
            outstanding: 0,
            failure: None,
            is_compensating: false,
            void_reason: None,
            recorded_unknown: None,
            queued: 0,
            due: Aside::new(None),
        }
    }

    pub(super) fn name_of(&self, step: usize) -> &'static str {
        self.compiled.plan.steps()[step].name
    }

    pub(super) fn failure_of(&self, step: usize, reason: String) -> Failure {
        let index = self.compiled.plan.steps()[step].index;
        Failure::Step { step: self.name_of(step).into(), index, reason }
    }

    /// Records why the saga will be compensated, unless it already has a reason. The record that causes it must follow.
    pub(super) fn fail(&mut self, failure: Failure, out: &mut OutboxOf<Executor>) {
        if self.failure.is_some() {
            return;
        }

        self.failure = Some(failure);
        if let Some(reason) = self.reason() {
            out.note(reason);
        }
    }

    /// The record of its failure. A saga without an id has none, because its outcome is not remembered.
    fn reason(&self) -> Option<Record> {
        self.id.as_ref()?;
        let failure = self.failure.as_ref().or(self.void_reason.as_deref())?;
        Some(Record::Reason { number: self.name.number, failure: failure.clone() })
    }

    /// Whether its first record is durable. Before that, a crash can give its number to another saga.
    pub(super) fn has_started(&self) -> bool {
        !self.steps.is_empty()
    }

    pub(super) fn begin_stage(&mut self, stage: usize, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        for step in self.enter_stage(stage) {
            self.call(step, false, shared, out);
        }
    }

    /// Returns the steps of the stage, each of which the caller must call or end.
    pub(super) fn enter_stage(&mut self, stage: usize) -> Range<usize> {
        let steps = self.compiled.plan.stage_of(stage);
        self.stage = stage;
        self.outstanding += steps.len();
        self.steps.resize_with(steps.end, Progress::default);
        steps
    }

    /// Records the end of a step. The saga advances once that is durable.
    pub(super) fn end_step(
        &mut self,
        step: usize,
        end: End,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) {
        self.end_step_then(AfterSync::Advance { has_failed: end.result().is_none() }, step, end, shared, out);
    }

    pub(super) fn end_step_then(
        &mut self,
        action: AfterSync,
        step: usize,
        end: End,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) {
        self.steps[step] = Progress { end: end.clone(), call: None };
        let ticket = out.persist(Record::Step { number: self.name.number, step: number(step), end });
        shared.wait_for_sync(ticket, self.name.number, action);
    }

    /// Advances the saga after one of the things that it waits for has completed. Returns whether the saga
    /// has ended.
    pub(super) fn advance(
        &mut self,
        has_failed: bool,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) -> bool {
        if self.outstanding == 0 {
            return self.compensate_next(shared, out);
        }

        self.outstanding -= 1;
        if has_failed && !self.is_compensating {
            self.is_compensating = true;
            self.abandon_waiting(shared, out);
        }

        let next = self.stage + 1;
        if self.outstanding > 0 {
            false
        } else if self.is_compensating {
            self.compensate_next(shared, out)
        } else if next < self.compiled.plan.stages() {
            self.begin_stage(next, shared, out);
            false
        } else {
            true
        }
    }

    /// The results of these steps, skipping those that have none.
    pub(super) fn results(&self, steps: impl Iterator<Item = usize>) -> Results {
        let entry = |position: usize| {
            let step = &self.compiled.plan.steps()[position];
            let result = self.steps[position].end.result()?;
            Some(Entry { step: step.name.into(), index: step.index, result: result.clone() })
        };
        let plan = &self.compiled.plan;
        let entries = steps.filter_map(entry).collect();
        Results { plan: plan.name().into(), format: plan.format.tag(), entries, are_dropped: false }
    }

    /// Only for a saga that has ended.
    pub(super) fn outcome(&self) -> Outcome {
        match &self.failure {
            Some(failure) => Err(failure.clone()),
            None => Ok(self.results(self.compiled.all())),
        }
    }

    pub(super) fn status(&self) -> Status {
        Status {
            saga: self.name,
            id: self.id.clone(),
            plan: self.compiled.plan.name(),
            input: self.input.clone(),
            stage: self.stage,
            is_compensating: self.is_compensating,
            calls: self.open_calls().collect(),
        }
    }

    pub(super) fn begun(&self) -> Record {
        let plan = self.compiled.plan.name().into();
        Record::begun(self.id.clone(), self.name.number, plan, self.compiled.fingerprint, self.input.clone())
    }

    /// Calls `record` with records that rebuild this saga.
    pub(super) fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        record(self.begun());
        if let Some(reason) = self.reason() {
            record(reason);
        }

        for (step, Progress { end, .. }) in self.steps.iter().enumerate() {
            let is_unknown = self.recorded_unknown == Some(step) && *end != End::Undone;
            let end = if is_unknown { &End::Unknown } else { end };
            if *end != End::Open {
                record(Record::Step { number: self.name.number, step: number(step), end: end.clone() });
            }
        }
    }
}

/// The number by which keys and records name a step.
pub(super) fn number(step: usize) -> u32 {
    u32::try_from(step).unwrap_or(u32::MAX)
}
