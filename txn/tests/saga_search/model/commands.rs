//! Which commands the model accepts, and when it responds.

use std::sync::Arc;

use quorate_txn::saga::{
    End,
    executor::{Bytes, Command, Event, Key, Record, Refusal, Report, SagaId, Tag},
};

use super::{
    super::marks,
    Due, Model, Unsynced,
    call::{Call, State},
    saga::{OpenSaga, Phase},
};

/// A response that is due once all records so far are durable.
pub(super) struct Deferred {
    pub(super) number: u64,
    pub(super) response: Event,
}

impl Model {
    pub(super) fn on_command(&mut self, tag: Tag, command: Command) -> Option<Deferred> {
        let result = match &command {
            Command::Start { id, plan, input } => self.start(tag, id.as_ref(), plan, input),
            Command::Report { key, report } => self.report(tag, *key, None, report),
            Command::Complete { key, step, result, .. } => {
                self.report(tag, *key, Some(step), &Report::Done(result.clone()))
            }
            Command::Pending { key } => self.pending(tag, *key),
            Command::Settle { key } => self.settle(tag, *key),
            Command::Cancel { saga } => self.cancel(tag, *saga),
            _ => unreachable!("the model lacks {command:?}"),
        };

        match result {
            Ok(Some(deferred)) => {
                self.sagas.get_mut(&deferred.number).expect("the saga is open").unsynced += 1;
                Some(deferred)
            }
            Ok(None) => None,
            Err(refusal) => {
                self.cx.due.push(Due::Event(Event::Rejected { tag, error: (command, refusal).into() }));
                None
            }
        }
    }

    pub(super) fn reject<T>(&mut self, mark: &'static str, refusal: Refusal) -> Result<T, Refusal> {
        self.cx.mark(mark);
        Err(refusal)
    }

    fn check_size(&mut self, data: &[u8]) -> Result<(), Refusal> {
        let max = self.cx.config.data_bytes_max;
        if data.len() > max {
            return self.reject(marks::TOO_LARGE, Refusal::TooLarge { bytes: data.len(), max });
        }
        if data.len() == max {
            self.cx.mark(marks::LARGEST);
        }
        Ok(())
    }

    fn start(
        &mut self,
        tag: Tag,
        id: Option<&Arc<str>>,
        plan: &'static str,
        input: &Bytes,
    ) -> Result<Option<Deferred>, Refusal> {
        let Some(design) = self.designs.iter().position(|design| design.name == plan) else {
            return self.reject(marks::UNKNOWN_PLAN, Refusal::UnknownPlan);
        };
        if let Some(id) = id
            && let Some(number) = self.find_saga(id, plan, input)?
        {
            self.repeat_start(tag, number);
            return Ok(None);
        }

        self.check_size(input)?;
        if self.sagas.len() >= self.cx.config.sagas_max {
            return self.reject(marks::BUSY, Refusal::Busy);
        }

        let number = if self.begun == 0 { self.boot.unix_nanos / 1_000 } else { self.begun + 1 };
        let Some(mut saga) = OpenSaga::new(number, id.cloned(), &self.designs[design], input) else {
            self.cx.mark(marks::INVALID_PLAN);
            self.cx.due.push(Due::InvalidPlan(tag));
            return Ok(None);
        };

        if !self.is_id_recorded {
            self.is_id_recorded = true;
            self.cx.due.push(Due::Note(Record::Node(self.cx.config.id)));
        }

        let response = Event::Started { tag, saga: saga.id };
        let plan = plan.into();
        let input = input.clone();
        let record = match id {
            Some(id) => Record::BegunAs { id: Arc::clone(id), number, plan, fingerprint: 0, input },
            None => Record::Begun { number, plan, fingerprint: 0, input },
        };
        saga.persist(record, &mut self.cx);
        self.begun = number;
        self.sagas.insert(number, saga);
        Ok(Some(Deferred { number, response }))
    }

    /// A repeated start writes nothing, and is confirmed once the first one is durable.
    fn repeat_start(&mut self, tag: Tag, number: u64) {
        let response = Event::Started { tag, saga: SagaId { node: self.cx.config.id, number } };
        if self.sagas.get(&number).is_some_and(|saga| saga.phase == Phase::Starting) {
            self.cx.mark(marks::REPEATED_BEFORE_SYNC);
            self.unsynced.push_back(Unsynced {
                ticket: self.last_ticket,
                number: None,
                is_failure: false,
                response: Some(response),
            });
        } else {
            self.cx.due.push(Due::Event(response));
        }
    }

    pub(super) fn call(&self, key: Key) -> Option<&Call> {
        let saga = self.sagas.get(&key.saga.number).filter(|saga| saga.id == key.saga)?;
        saga.calls.get(&(key.step as usize)).filter(|call| call.undo == key.undo)
    }

    pub(in super::super) fn accepts_report(&self, key: Key) -> bool {
        self.call(key).is_some_and(Call::may_have_run)
    }

    fn check_reportable(&mut self, key: Key) -> Result<(), Refusal> {
        if self.accepts_report(key) {
            return Ok(());
        }
        self.reject(marks::NOT_RUNNING, Refusal::NotRunning)
    }

    fn report(
        &mut self,
        tag: Tag,
        key: Key,
        name: Option<&str>,
        report: &Report,
    ) -> Result<Option<Deferred>, Refusal> {
        self.check_reportable(key)?;
        let step = key.step as usize;
        let OpenSaga { is_script, format, .. } = self.sagas[&key.saga.number];
        if let Report::Done(result) = report {
            self.check_size(result)?;
            if is_script && !key.undo && !format.accepts(result) {
                return self.reject(marks::INVALID_RESULT, Refusal::InvalidResult);
            }
        }
        if let Some(name) = name {
            if name != self.sagas[&key.saga.number].steps[step].name {
                return self.reject(marks::OTHER_CALL, Refusal::OtherCall);
            }
            if key.undo {
                return self.reject(marks::COMPLETED_COMPENSATION, Refusal::OtherCall);
            }
            if matches!(report, Report::Done(result) if !result.starts_with(&[format.tag()])) {
                return self.reject(marks::OTHER_FORMAT, Refusal::InvalidResult);
            }
            self.cx.mark(marks::COMPLETION);
        }

        let saga = self.sagas.get_mut(&key.saga.number).expect("the call is open");
        saga.on_report(step, report, &mut self.cx);
        self.cx.due.push(Due::Event(Event::Noted { tag }));
        Ok(None)
    }

    fn pending(&mut self, tag: Tag, key: Key) -> Result<Option<Deferred>, Refusal> {
        self.check_reportable(key)?;

        let saga = self.sagas.get_mut(&key.saga.number).expect("the call is open");
        saga.on_pending(key.step as usize, &mut self.cx);
        self.cx.due.push(Due::Event(Event::Noted { tag }));
        Ok(None)
    }

    pub(in super::super) fn can_settle(&self, key: Key) -> bool {
        let Some(call) = self.call(key) else { return false };
        call.is_stuck || (call.is_resumed && self.sagas[&key.saga.number].must_succeed(key.step as usize))
    }

    fn settle(&mut self, tag: Tag, key: Key) -> Result<Option<Deferred>, Refusal> {
        let Some(&call) = self.call(key) else { return Err(Refusal::NotStuck) };
        if !self.can_settle(key) {
            return self.reject(marks::NOT_STUCK, Refusal::NotStuck);
        }
        if call.is_running() {
            self.cx.mark(marks::SETTLED_RUNNING);
        }
        if call.state == State::Blocked {
            self.cx.mark(marks::SETTLED_BLOCKED);
        }

        let number = key.saga.number;
        let saga = self.sagas.get_mut(&number).expect("the call is open");
        let end = if key.undo { End::Undone } else { End::Done(Bytes::new()) };
        saga.end_step(key.step as usize, end, &mut self.cx);
        Ok(Some(Deferred { number, response: Event::Noted { tag } }))
    }

    fn cancel(&mut self, tag: Tag, id: SagaId) -> Result<Option<Deferred>, Refusal> {
        let has_started = |saga: &&mut OpenSaga| saga.id == id && saga.phase != Phase::Starting;
        let Some(saga) = self.sagas.values_mut().find(has_started) else {
            return self.reject(marks::UNKNOWN_SAGA, Refusal::UnknownSaga);
        };

        if saga.reason.is_none() {
            if saga.is_too_late_to_cancel() {
                return self.reject(marks::TOO_LATE, Refusal::TooLate);
            }
            saga.cancel(&mut self.cx);
        }

        let response = Event::CancelAccepted { tag, saga: id };
        if saga.phase == Phase::Running {
            return Ok(Some(Deferred { number: id.number, response }));
        }
        self.cx.due.push(Due::Event(response));
        Ok(None)
    }
}
