//! One open saga, and how it goes forward.

use alloc::{collections::VecDeque, sync::Arc, vec::Vec};
use core::{mem, ops::Range};

use bytes::Bytes;
use quorate_machine::{Agenda, Aside, Clock, OutboxOf, Tag, Ticket, Time};

use super::{
    config::Config,
    event::{Refusal, Saga},
    executor::{Entry, Executor, Failure, Outcome, Results, Status},
    places::Places,
    record::{End, Kept, Record},
    run::Call,
    shape::Shape,
};

/// An open saga, with all that is known of it.
#[derive(Clone, Debug, Hash)]
pub(super) struct Open {
    pub(super) name: Saga,
    pub(super) shape: Arc<Shape>,
    pub(super) input: Bytes,
    /// The steps of the stages that have begun.
    pub(super) steps: Vec<Progress>,
    pub(super) stage: usize,
    /// What the stage still waits for: steps that have not ended on disk, and cancellations. Zero while compensations run.
    pub(super) left: usize,
    /// The stage had begun before a restart, so its steps may have been called then.
    pub(super) is_resumed: bool,
    /// Why the saga will be compensated. Set when the record that causes it is issued.
    pub(super) failure: Option<Failure>,
    /// That record is durable.
    pub(super) is_undoing: bool,
    /// The step that a cancellation has recorded as unknown while it was running.
    pub(super) written_off: Option<usize>,
    /// When the agenda has this saga.
    pub(super) due: Aside<Option<Time>>,
}

/// How far a step is.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Progress {
    pub(super) end: End,
    /// The call that was not answered.
    pub(super) call: Option<Call>,
}

/// What the open sagas share.
#[derive(Clone, Debug)]
pub(super) struct Shared {
    pub(super) config: Config,
    pub(super) clock: Clock,
    /// What waits for the disk, oldest first, with the saga's number.
    pub(super) waits: VecDeque<(Ticket, u64, Then)>,
    pub(super) places: Places,
    /// When to look for calls that are due, and in which saga.
    pub(super) agenda: Agenda<u64>,
}

/// What happens once a record is durable.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) enum Then {
    Start(Tag),
    /// A step has ended, with or without a result, or was undone.
    GoOn {
        has_failed: bool,
    },
    /// An operator has ended a step.
    Settle(Tag),
    Cancel(Tag),
}

impl Shared {
    pub(super) fn check_size(&self, data: &Bytes) -> Result<(), Refusal> {
        let (bytes, max) = (data.len(), self.config.data_bytes_max);
        if bytes > max { Err(Refusal::TooLarge { bytes, max }) } else { Ok(()) }
    }
}

impl Open {
    pub(super) const fn new(name: Saga, shape: Arc<Shape>, input: Bytes) -> Self {
        Self {
            name,
            shape,
            input,
            steps: Vec::new(),
            stage: 0,
            left: 0,
            is_resumed: false,
            failure: None,
            is_undoing: false,
            written_off: None,
            due: Aside::new(None),
        }
    }

    /// The saga is in the last stage of which a step's end is known, or in the one after it if all before it is done. Once steps are undone
    /// no other stage begins.
    pub(super) fn recovered(name: Saga, shape: Arc<Shape>, kept: Kept) -> Self {
        let failed = kept.steps.iter().position(|end| *end == End::Failed);
        let is_undoing = kept.steps.iter().any(|end| matches!(end, End::Failed | End::Unknown | End::Undone));
        let mut steps: Vec<_> = kept.steps.into_iter().map(|end| Progress { end, call: None }).collect();
        let is_over = |stage: &usize| {
            let mut range = shape.plan.stage_of(*stage);
            let is_done = |step: usize| steps.get(step).is_some_and(|step| matches!(step.end, End::Done(_)));
            steps.len() > range.end || !is_undoing && range.all(is_done)
        };
        let stage =
            (0..shape.plan.stages() - 1).find(|stage| !is_over(stage)).unwrap_or(shape.plan.stages() - 1);
        let range = shape.plan.stage_of(stage);
        steps.resize_with(range.end.max(steps.len()), Progress::default);
        let left = steps[range].iter().filter(|step| step.end == End::Open).count();
        let saga = Self::new(name, shape, kept.input);
        let failure = is_undoing.then(|| failed.map_or(Failure::Unrecorded, |step| saga.failure_of(step)));
        Self { steps, stage, left, is_resumed: true, failure, is_undoing, ..saga }
    }

    pub(super) fn name_of(&self, step: usize) -> &'static str {
        self.shape.plan.steps()[step].name
    }

    pub(super) fn failure_of(&self, step: usize) -> Failure {
        Failure::Step { step: self.name_of(step), index: self.shape.plan.steps()[step].index }
    }

    /// Whether its first record is durable. Before that, a crash can give its number to another saga.
    pub(super) fn has_started(&self) -> bool {
        !self.steps.is_empty()
    }

    /// Goes on after a restart with the steps whose end is not known. They may have taken effect, and are called again, or undone.
    /// Like [`Self::go_on`], it returns whether the saga has ended.
    pub(super) fn resume(&mut self, shared: &mut Shared, out: &mut OutboxOf<Executor>) -> bool {
        if self.left == 0 {
            return !self.is_undoing || self.undo_more(shared, out);
        }
        for step in self.shape.plan.stage_of(self.stage) {
            match self.steps[step].end {
                End::Open if self.is_undoing => self.end_step(step, End::Unknown, shared, out),
                End::Open => self.call(step, false, shared, out),
                End::Done(_) | End::Failed | End::Unknown | End::Undone => {}
            }
        }
        false
    }

    pub(super) fn begin_stage(&mut self, stage: usize, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        for step in self.enter_stage(stage) {
            self.call(step, false, shared, out);
        }
    }

    /// Returns the steps of the stage, each of which the caller must call or end.
    pub(super) fn enter_stage(&mut self, stage: usize) -> Range<usize> {
        let steps = self.shape.plan.stage_of(stage);
        (self.stage, self.is_resumed) = (stage, false);
        self.left += steps.len();
        self.steps.resize_with(steps.end, Progress::default);
        steps
    }

    /// Notes the end of a step. The saga goes on once that is on disk.
    pub(super) fn end_step(
        &mut self,
        step: usize,
        end: End,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) {
        self.end_step_then(Then::GoOn { has_failed: end.result().is_none() }, step, end, shared, out);
    }

    pub(super) fn end_step_then(
        &mut self,
        then: Then,
        step: usize,
        end: End,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) {
        self.steps[step] = Progress { end: end.clone(), call: None };
        let ticket = out.persist(Record::Step { number: self.name.number, step: number(step), end });
        shared.waits.push_back((ticket, self.name.number, then));
    }

    /// Something that the saga has waited for is over. Returns whether the saga has ended.
    pub(super) fn go_on(
        &mut self,
        has_failed: bool,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) -> bool {
        if self.left == 0 {
            return self.undo_more(shared, out);
        }
        self.left -= 1;
        if has_failed && !mem::replace(&mut self.is_undoing, true) {
            self.give_up_waiting(shared, out);
        }
        let next = self.stage + 1;
        if self.left > 0 {
            false
        } else if self.is_undoing {
            self.undo_more(shared, out)
        } else if next < self.shape.plan.stages() {
            self.begin_stage(next, shared, out);
            false
        } else {
            true
        }
    }

    /// The results of those of these steps that have one.
    pub(super) fn results(&self, steps: impl Iterator<Item = usize>) -> Results {
        let entry = |place: usize| {
            let (step, result) = (&self.shape.plan.steps()[place], self.steps[place].end.result()?);
            Some(Entry { step: step.name, index: step.index, result: result.clone() })
        };
        Results { plan: self.shape.plan.name(), entries: steps.filter_map(entry).collect() }
    }

    /// Only for a saga that has ended.
    pub(super) fn outcome(&self) -> Outcome {
        self.failure.map_or_else(|| Ok(self.results(self.shape.all())), Err)
    }

    pub(super) fn status(&self) -> Status {
        Status {
            saga: self.name,
            plan: self.shape.plan.name(),
            input: self.input.clone(),
            stage: self.stage,
            is_compensating: self.is_undoing,
        }
    }

    pub(super) fn begun(&self) -> Record {
        let (plan, input) = (self.shape.plan.name().into(), self.input.clone());
        Record::Begun { number: self.name.number, plan, fingerprint: self.shape.fingerprint, input }
    }

    /// Calls `record` with records that add up to those issued for this saga.
    pub(super) fn describe(&self, record: &mut dyn FnMut(Record)) {
        record(self.begun());
        for (step, Progress { end, .. }) in self.steps.iter().enumerate() {
            let is_unknown = self.written_off == Some(step) && *end != End::Undone;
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
