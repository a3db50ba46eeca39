//! Starts a saga, or confirms the one that the caller's id already has.

use alloc::sync::Arc;

use bytes::Bytes;
use quorate_machine::{OutboxOf, Tag};

use super::{
    event::{Refusal, SagaId},
    executor::{Event, Executor},
    open::{AfterSync, Open},
    plan::{Plan, PlanError},
    record::Record,
    start_digest::start_digest,
};

pub(super) const ID_BYTES_MAX: usize = 256;

impl Executor {
    pub(super) fn start(
        &mut self,
        tag: Tag,
        id: Option<&Arc<str>>,
        plan: &str,
        input: &Bytes,
        out: &mut OutboxOf<Self>,
    ) -> Result<(), Refusal> {
        let configured = self.plans.get(plan).ok_or(Refusal::UnknownPlan)?;
        if let Some(id) = id {
            check_id(id)?;
            if let Some(number) = self.ids.number_of(id) {
                self.check_same_start(id, number, &configured.plan, input)?;
                self.confirm_again(tag, number, out);
                return Ok(());
            }
            if self.has_too_many_outcomes() {
                return Err(Refusal::TooManyOutcomes);
            }
        }

        self.shared.check_size(input)?;
        if self.open.len() >= self.shared.config.sagas_max {
            return Err(Refusal::Busy);
        }
        if configured.plan.check_input(input).is_err() {
            return Err(PlanError::InvalidInput { plan: configured.plan.name() }.into());
        }
        let compiled = configured.for_input(input)?;

        self.record_id(out);
        let number = self.next_number();
        self.begun = number;
        if let Some(id) = id {
            self.ids.begin(Arc::clone(id), number);
        }

        let saga =
            Open::new(SagaId { node: self.shared.config.id, number }, id.cloned(), compiled, input.clone());
        let ticket = out.persist(saga.begun());
        self.shared.wait_for_sync(ticket, number, AfterSync::Start(tag));
        self.insert(saga);
        Ok(())
    }

    /// Checks that a start is a retry of the one that began the saga with this id.
    fn check_same_start(&self, id: &str, number: u64, plan: &Plan, input: &[u8]) -> Result<(), Refusal> {
        let first = match self.open.get(&number) {
            Some(saga) => Some(start_digest(&saga.compiled.plan, &saga.input)),
            None => self.ids.ended(id).map(|saga| saga.start_digest),
        };
        if first == Some(start_digest(plan, input)) { Ok(()) } else { Err(Refusal::IdInUse) }
    }

    /// Answers the retry of a start, once the first one is durable.
    fn confirm_again(&mut self, tag: Tag, number: u64, out: &mut OutboxOf<Self>) {
        let is_durable = self.open.get(&number).is_none_or(Open::has_started);
        match self.shared.after_sync.back() {
            Some(last) if !is_durable => {
                self.shared.wait_for_sync(last.ticket, number, AfterSync::Repeat(tag));
            }
            _ => out.emit(Event::Started { tag, saga: SagaId { node: self.shared.config.id, number } }),
        }
    }

    pub(super) const fn next_number(&self) -> u64 {
        if self.begun == 0 { self.first_number } else { self.begun + 1 }
    }

    /// At a start, records the node's id in a WAL that has sagas without it. The ticket only causes a sync, because no
    /// other record may follow for a long time.
    pub(super) fn record_missing_id(&mut self, out: &mut OutboxOf<Self>) {
        if self.begun > 0 && !self.is_id_recorded {
            self.is_id_recorded = true;
            let _ticket = out.persist(Record::Node(self.shared.config.id));
        }
    }

    /// Records the node's id before the first saga. Until then, the WAL stays empty.
    fn record_id(&mut self, out: &mut OutboxOf<Self>) {
        if !self.is_id_recorded {
            self.is_id_recorded = true;
            out.note(Record::Node(self.shared.config.id));
        }
    }
}

pub(super) const fn check_id(id: &str) -> Result<(), Refusal> {
    if id.is_empty() || id.len() > ID_BYTES_MAX { Err(Refusal::InvalidId) } else { Ok(()) }
}
