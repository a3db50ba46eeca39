//! Cancellation. It needs no record but its reason: a saga is compensated as soon as one of its steps has ended
//! without a result, so cancelling records such an end.

use quorate_machine::{OutboxOf, Tag};

use super::{
    event::{Refusal, Report},
    executor::{Event, Executor, Failure},
    open::{AfterSync, Open, Progress, Shared, Unsynced, number},
    plan::Kind,
    record::{End, Record},
};

impl Open {
    /// Confirms the cancellation once the record that makes the saga compensate is durable.
    pub(super) fn cancel(
        &mut self,
        tag: Tag,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) -> Result<(), Refusal> {
        if self.failure.is_none() {
            if self.is_too_late() {
                return Err(Refusal::TooLate);
            }
            self.fail(Failure::Cancelled, out);
            self.stop(shared, out);
        }

        match shared.after_sync.back() {
            Some(&Unsynced { ticket, .. }) if !self.is_compensating => {
                self.outstanding += 1;
                shared.wait_for_sync(ticket, self.name.number, AfterSync::Cancel(tag));
            }
            _ => out.emit(Event::CancelAccepted { tag, saga: self.name }),
        }
        Ok(())
    }

    fn is_too_late(&self) -> bool {
        let plan = &self.compiled.plan;
        let first = plan.stage_of(self.stage).start;
        match plan.steps()[first].kind {
            Kind::Undoable => self.first_open().is_none() && self.stage + 1 == plan.stages(),
            Kind::Pivot => self.may_have_run(first),
            Kind::Surely => true,
        }
    }

    fn first_open(&self) -> Option<usize> {
        self.compiled.plan.stage_of(self.stage).find(|step| self.steps[*step].end == End::Open)
    }

    /// Ends at least one step without a result.
    fn stop(&mut self, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        let Some(running) = self.first_open() else {
            // The stage is done, and the next one only waits for the disk.
            for step in self.enter_stage(self.stage + 1) {
                self.end_step(step, End::Undone, shared, out);
            }
            return;
        };

        if self.abandon_waiting(shared, out) == 0 {
            self.record_unknown(running, shared, out);
        }
    }

    /// Records a running step as unknown. Its call continues, so that the compensation neither overtakes it
    /// nor lacks its result.
    fn record_unknown(&mut self, step: usize, shared: &mut Shared, out: &mut OutboxOf<Executor>) {
        let record = Record::Step { number: self.name.number, step: number(step), end: End::Unknown };
        let ticket = out.persist(record);
        shared.wait_for_sync(ticket, self.name.number, AfterSync::Advance { has_failed: true });
        self.recorded_unknown = Some(step);
        self.outstanding += 1;
    }

    /// Handles the end of the call that `record_unknown` recorded as unknown. The WAL already has an end for it,
    /// so its result stays in memory.
    pub(super) fn end_recorded_unknown(
        &mut self,
        step: usize,
        report: &Report,
        shared: &mut Shared,
        out: &mut OutboxOf<Executor>,
    ) {
        let end = match report {
            Report::Failed(_) => {
                self.end_step(step, End::Undone, shared, out);
                return;
            }
            Report::Done(result) => End::Done(result.clone()),
            Report::Unknown(_) | Report::Unstorable(_) => End::Unknown,
        };

        self.steps[step] = Progress { end, call: None };
        // The saga cannot end here, since this step has yet to be compensated.
        self.advance(false, shared, out);
    }
}
