//! The state of the model after a restart, which follows from the records alone.

use std::collections::VecDeque;

use quorate_txn::saga::{
    End, StoredSaga,
    executor::{Config, Image, Ticket},
};

use super::{
    super::{
        design::Design,
        marks::{self, Marks},
        world::Boot,
    },
    Context, Model,
    call::{Call, State},
    saga::{OpenSaga, Phase, Reason},
};

impl Model {
    pub(in super::super) fn recover(
        config: Config,
        designs: Vec<Design>,
        image: &Image,
        boot: &Boot,
    ) -> Self {
        let mut cx = Context { config, now: boot.now, inputs: 0, due: Vec::new(), marks: Marks::new() };
        let sagas = image
            .sagas
            .iter()
            .map(|(number, kept)| (*number, OpenSaga::recover(*number, kept, &designs, &mut cx)));
        let sagas = sagas.collect();
        Self {
            designs,
            begun: image.begun,
            is_id_recorded: image.node.is_some(),
            sagas,
            boot: boot.clone(),
            remembered: boot.remembered.clone(),
            forgotten: Vec::new(),
            unsynced: VecDeque::new(),
            last_ticket: Ticket(0),
            cx,
        }
    }
}

impl OpenSaga {
    fn recover(number: u64, kept: &StoredSaga, designs: &[Design], cx: &mut Context) -> Self {
        let design = designs.iter().find(|design| design.name == kept.plan).expect("the plan is known");
        let mut saga = Self::new(number, kept.id.clone(), design, &kept.input).expect("the input is valid");
        saga.ends[..kept.steps.len()].clone_from_slice(&kept.steps);

        if saga.ends.iter().all(|end| matches!(end, End::Open | End::Done(_))) {
            if kept.failure.is_some() {
                cx.mark(marks::REASON_WITHOUT_FAILURE);
            }
            saga.restore_actions(cx);
            return saga;
        }

        if kept.id.is_some() {
            cx.mark(marks::REASON_RECOVERED);
            saga.reason = Some(saga.reason_of(kept.failure.as_ref().expect("the reason is recorded")));
        } else {
            let failed = saga.ends.iter().position(|end| *end == End::Failed);
            saga.reason = Some(failed.map_or(Reason::Unrecorded, |step| Reason::Step(step, String::new())));
        }

        saga.stage = saga.steps[kept.steps.len() - 1].stage;
        saga.phase = Phase::Stopping;
        if saga.open_steps().is_empty() {
            saga.restore_compensations(cx);
        }
        saga
    }

    /// The steps of the current stage that have not ended.
    fn open_steps(&self) -> Vec<usize> {
        let mut steps = self.steps_of(self.stage);
        steps.retain(|step| self.ends[*step] == End::Open);
        steps
    }

    fn restore_actions(&mut self, cx: &Context) {
        let first_open = self.ends.iter().position(|end| *end == End::Open);
        self.stage = first_open.map_or(self.last_stage(), |step| self.steps[step].stage);
        self.phase = Phase::Running;
        for step in self.open_steps() {
            self.calls.insert(step, Call::resumed(false, cx));
        }
    }

    /// Any compensation may have been called, unless an uncompensated step takes its result.
    fn restore_compensations(&mut self, cx: &Context) {
        self.phase = Phase::Compensating;
        let uncompensated = self.uncompensated();
        for &step in &uncompensated {
            let name = self.steps[step].name;
            if uncompensated.iter().all(|other| !self.steps[*other].takes.contains(&name)) {
                let mut call = Call::resumed(true, cx);
                call.state = State::Blocked;
                self.calls.insert(step, call);
            }
        }

        if let Some(&last) = uncompensated.last() {
            self.stage = self.steps[last].stage;
        }
    }

    /// The actions that a failed saga had not ended may have taken effect.
    pub(super) fn resume(&mut self, cx: &mut Context) {
        if self.phase == Phase::Stopping {
            for step in self.open_steps() {
                self.end_step(step, End::Unknown, cx);
            }
        }
        self.advance(cx);
    }
}
