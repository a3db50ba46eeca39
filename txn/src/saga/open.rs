//! One open saga, and how it goes forward.

use alloc::{collections::VecDeque, vec::Vec};
use core::mem;

use bytes::Bytes;
use quorate_machine::{Agenda, Aside, Clock, OutboxOf, Tag, Ticket, Time};

use super::{
    config::Config,
    event::{Refusal, Saga},
    places::Places,
    plan::Shape,
    record::{End, Kept, Record},
    run::Call,
    sagas::Sagas,
};

/// An open saga, with all that is known of it.
#[derive(Clone, Debug, Hash)]
pub(super) struct Open {
    pub(super) name: Saga,
    /// The place of its plan among all.
    pub(super) shape: usize,
    pub(super) input: Bytes,
    /// The steps of the stages that have begun.
    pub(super) steps: Vec<Progress>,
    pub(super) stage: usize,
    /// How many steps of the stage have not ended on disk.
    left: usize,
    /// The stage had begun before a restart, so its steps may have been called then.
    pub(super) is_resumed: bool,
    pub(super) is_undoing: bool,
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
    pub(super) shapes: Vec<Shape>,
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
    /// This step has ended, or was undone.
    GoOn(usize),
    /// An operator has ended this step.
    Settle(Tag, usize),
}

impl Shared {
    pub(super) fn name_of(&self, shape: usize, step: usize) -> &'static str {
        self.shapes[shape].plan.steps()[step].name
    }

    pub(super) fn check_size(&self, data: &Bytes) -> Result<(), Refusal> {
        let (bytes, max) = (data.len(), self.config.data_bytes_max);
        if bytes > max { Err(Refusal::TooLarge { bytes, max }) } else { Ok(()) }
    }
}

impl Open {
    pub(super) const fn new(name: Saga, shape: usize, input: Bytes) -> Self {
        Self {
            name,
            shape,
            input,
            steps: Vec::new(),
            stage: 0,
            left: 0,
            is_resumed: false,
            is_undoing: false,
            due: Aside::new(None),
        }
    }

    /// The saga is in the last stage of which a step's end is known, or in the one after it if all before it is done. Once steps are undone
    /// no other stage begins.
    pub(super) fn recovered(name: Saga, shape: usize, its: &Shape, kept: Kept) -> Self {
        let is_undoing = kept.steps.iter().any(|end| matches!(end, End::Failed | End::Unknown | End::Undone));
        let mut steps: Vec<_> = kept.steps.into_iter().map(|end| Progress { end, call: None }).collect();
        let is_over = |stage: &usize| {
            let mut range = its.plan.stage_of(*stage);
            let is_done = |step: usize| steps.get(step).is_some_and(|step| matches!(step.end, End::Done(_)));
            steps.len() > range.end || !is_undoing && range.all(is_done)
        };
        let stage = (0..its.plan.stages() - 1).find(|stage| !is_over(stage)).unwrap_or(its.plan.stages() - 1);
        let range = its.plan.stage_of(stage);
        steps.resize_with(range.end.max(steps.len()), Progress::default);
        let left = steps[range].iter().filter(|step| step.end == End::Open).count();
        Self { steps, stage, left, is_resumed: true, is_undoing, ..Self::new(name, shape, kept.input) }
    }

    /// Goes on after a restart with the steps whose end is not known. They may have taken effect, and are called again, or undone.
    /// Like [`Self::go_on`], it returns how the saga has ended.
    pub(super) fn resume(&mut self, shared: &mut Shared, out: &mut OutboxOf<Sagas>) -> Option<bool> {
        if self.left == 0 {
            return if self.is_undoing { self.undo_more(shared, out) } else { Some(true) };
        }
        for step in shared.shapes[self.shape].plan.stage_of(self.stage) {
            match self.steps[step].end {
                End::Open if self.is_undoing => self.end_step(step, End::Unknown, shared, out),
                End::Open => self.call(step, false, shared, out),
                End::Done(_) | End::Failed | End::Unknown | End::Undone => {}
            }
        }
        None
    }

    pub(super) fn begin_stage(&mut self, stage: usize, shared: &mut Shared, out: &mut OutboxOf<Sagas>) {
        let steps = shared.shapes[self.shape].plan.stage_of(stage);
        (self.stage, self.left, self.is_resumed) = (stage, steps.len(), false);
        self.steps.resize_with(steps.end, Progress::default);
        for step in steps {
            self.call(step, false, shared, out);
        }
    }

    /// Notes the end of a step. The saga goes on once that is on disk.
    pub(super) fn end_step(&mut self, step: usize, end: End, shared: &mut Shared, out: &mut OutboxOf<Sagas>) {
        self.end_step_then(Then::GoOn(step), step, end, shared, out);
    }

    pub(super) fn end_step_then(
        &mut self,
        then: Then,
        step: usize,
        end: End,
        shared: &mut Shared,
        out: &mut OutboxOf<Sagas>,
    ) {
        self.steps[step] = Progress { end: end.clone(), call: None };
        let ticket = out.persist(Record::Step { number: self.name.number, step: number(step), end });
        shared.waits.push_back((ticket, self.name.number, then));
    }

    /// The end of a step is on disk. Once the saga has ended, this returns whether all its steps are done; otherwise all are undone.
    pub(super) fn go_on(
        &mut self,
        step: usize,
        shared: &mut Shared,
        out: &mut OutboxOf<Sagas>,
    ) -> Option<bool> {
        let end = &self.steps[step].end;
        if *end == End::Undone {
            return self.undo_more(shared, out);
        }
        let has_failed = matches!(end, End::Failed | End::Unknown);
        self.left -= 1;
        if has_failed && !mem::replace(&mut self.is_undoing, true) {
            self.give_up_waiting(shared, out);
        }
        let next = self.stage + 1;
        if self.left > 0 {
            None
        } else if self.is_undoing {
            self.undo_more(shared, out)
        } else if next < shared.shapes[self.shape].plan.stages() {
            self.begin_stage(next, shared, out);
            None
        } else {
            Some(true)
        }
    }

    pub(super) fn begun(&self, shape: &Shape) -> Record {
        let (plan, input) = (shape.plan.name().into(), self.input.clone());
        Record::Begun { number: self.name.number, plan, fingerprint: shape.fingerprint, input }
    }

    /// Calls `record` with records that add up to what is known of this saga.
    pub(super) fn describe(&self, shape: &Shape, record: &mut dyn FnMut(Record)) {
        record(self.begun(shape));
        for (step, Progress { end, .. }) in (0..).zip(&self.steps) {
            if *end != End::Open {
                record(Record::Step { number: self.name.number, step, end: end.clone() });
            }
        }
    }
}

/// The number by which keys and records name a step.
pub(super) fn number(step: usize) -> u32 {
    u32::try_from(step).unwrap_or(u32::MAX)
}
