//! What the committed entries mean for the clients and the services, without the code under test.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_machine::NodeId;
use quorate_txn::saga::{
    End, Record, SagaId,
    executor::{Failure, Outcome, Run},
};

use super::{
    asks::{Ask, Kind},
    encoding::{Answer, Change, Content, Position},
    orders::{Order, script, steps},
};

pub(super) type Checked = Result<(), String>;

#[derive(Debug, Default)]
pub(super) struct Model {
    pub(super) position: Position,
    /// Every request that a client has made, by token.
    pub(super) asks: BTreeMap<u64, Ask>,
    pub(super) waiting: VecDeque<u64>,
    pub(super) answers: BTreeMap<u64, Answer>,
    /// Every saga that has begun, by number.
    pub(super) sagas: BTreeMap<u64, Saga>,
    /// The numbers of those that are open or remembered.
    pub(super) ids: BTreeMap<String, u64>,
    remembered: VecDeque<String>,
}

#[derive(Debug)]
pub(super) struct Saga {
    pub(super) name: SagaId,
    plan: &'static str,
    order: Order,
    steps: Vec<(&'static str, u32)>,
    /// The latest record of each step, by position.
    ends: BTreeMap<usize, End>,
    /// The steps whose action or compensation a service or an operator has performed.
    done: BTreeSet<usize>,
    undone: BTreeSet<usize>,
    /// The texts of the accepted decisions.
    results: BTreeMap<usize, String>,
    refusal: Option<(usize, String)>,
    is_cancelled: bool,
    pub(super) outcome: Option<Outcome>,
}

pub(super) fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> Checked {
    if holds { Ok(()) } else { Err(otherwise()) }
}

impl Model {
    pub(super) fn has_work(&self) -> bool {
        !self.waiting.is_empty() || self.sagas.values().any(|saga| saga.outcome.is_none())
    }

    /// Returns whether the entry has an effect.
    pub(super) fn apply(&mut self, content: Content) -> Result<bool, String> {
        match content {
            Content::Request { token } => {
                if self.waiting.contains(&token) || self.answers.contains_key(&token) {
                    return Ok(false);
                }
                self.waiting.push_back(token);
            }
            Content::Claim { owner, epoch, changes } => {
                if epoch != self.position.epoch || changes.is_some_and(|seen| seen != self.position.changes) {
                    return Ok(false);
                }
                self.position = Position { epoch: epoch + 1, owner: Some(owner), changes: 0 };
            }
            Content::Append { position, changes } => {
                if position != self.position {
                    return Ok(false);
                }
                for change in changes {
                    self.position.changes += 1;
                    match change {
                        Change::Record(record) => self.record(&record)?,
                        Change::Answer { answer, records } => self.answer(answer, &records)?,
                        Change::Retried { .. } | Change::Heartbeat => {}
                    }
                }
            }
        }
        Ok(true)
    }

    /// A call has the key of its step in a saga that has durably begun.
    pub(super) fn on_call(&mut self, run: &Run, has_acted: bool) -> Checked {
        let key = run.key;
        let saga = self.sagas.get_mut(&key.saga.number).ok_or_else(|| format!("{key} has not begun"))?;
        let step = key.step as usize;
        let is_same_saga = saga.name == key.saga
            && script(run.plan).input(&run.input).is_ok_and(|order| order == saga.order);
        let is_same_step = saga.steps.get(step) == Some(&(run.step, run.index));
        ensure(is_same_saga && is_same_step, || format!("{key} is not a key of {}", saga.name))?;
        ensure(!key.undo || saga.is_failing(), || format!("{key} is called before any failure is durable"))?;

        if has_acted {
            if key.undo { &mut saga.undone } else { &mut saga.done }.insert(step);
        }
        saga.check_effects()
    }

    fn record(&mut self, record: &Record) -> Checked {
        match record {
            Record::Step { number, step, end } => {
                self.open_saga(*number)?.ends.insert(*step as usize, end.clone());
            }
            Record::Reason { .. } => {}
            Record::Remembered(remembered) => {
                self.remembered.push_back(remembered.id.to_string());
                let saga = self.open_saga(remembered.number)?;
                saga.outcome = Some(remembered.outcome.clone());
                saga.check_effects()?;
                saga.check_decisions(&remembered.outcome)?;
            }
            Record::Forgotten => {
                let id = self.remembered.pop_front().ok_or("nothing is remembered")?;
                self.ids.remove(&id);
            }
            Record::Begun { .. } | Record::BegunAs { .. } | Record::Ended { .. } | Record::Node(_) => {
                return Err(format!("no request has caused {record:?}"));
            }
        }
        Ok(())
    }

    fn open_saga(&mut self, number: u64) -> Result<&mut Saga, String> {
        let saga = self.sagas.get_mut(&number).filter(|saga| saga.outcome.is_none());
        saga.ok_or_else(|| format!("saga {number} is not open"))
    }

    fn answer(&mut self, answer: Answer, records: &[Record]) -> Checked {
        let token = self.waiting.pop_front().ok_or("an answer has no request")?;
        self.answers.insert(token, answer);
        let ask = self.asks[&token].clone();
        let number = self.ids.get(&ask.id).copied();

        let checked = match (answer, &ask.kind, number) {
            (Answer::Accepted, Kind::Start { plan, order }, None) => self.begin(plan, order, records),
            (Answer::Accepted, Kind::Start { plan, order }, Some(number)) => {
                let joins = self.sagas[&number].has_start(plan, order) && records.is_empty();
                ensure(joins, || "it does not join the saga of its id".into())
            }
            (Answer::Accepted, _, Some(number)) => self.decide(number, &ask, records),
            _ if !records.is_empty() => Err("it has records".into()),
            _ => ensure(self.may_reject(&ask, answer), || "that is not true".into()),
        };
        checked.map_err(|why| format!("request {token} for {} is answered as {answer:?}, but {why}", ask.id))
    }

    fn may_reject(&self, ask: &Ask, answer: Answer) -> bool {
        let saga = self.ids.get(&ask.id).map(|number| &self.sagas[number]);
        match (&ask.kind, answer, saga) {
            (Kind::Start { plan, order }, Answer::IdInUse, Some(saga)) => !saga.has_start(plan, order),
            (Kind::Start { plan, .. }, Answer::UnknownPlan, _) => *plan == "vm",
            (Kind::Start { .. }, Answer::Busy | Answer::TooManyOutcomes | Answer::TooLarge { .. }, None) => {
                true
            }
            (Kind::Start { .. }, ..) => false,
            (_, _, None) => answer == Answer::UnknownSaga,
            (Kind::Complete { plan, .. }, Answer::OtherPlan, Some(saga)) => saga.plan != *plan,
            (Kind::Refuse { step }, Answer::TooLate, _) => step.0 == "dns",
            (Kind::Cancel, Answer::TooLate, Some(saga)) => {
                saga.outcome.is_some() || saga.is_past_undoable_steps()
            }
            (Kind::Complete { .. } | Kind::Refuse { .. }, Answer::NotRunning, _)
            | (Kind::Settle { .. }, Answer::NotStuck, _) => true,
            _ => false,
        }
    }

    fn begin(&mut self, plan: &'static str, order: &Order, records: &[Record]) -> Checked {
        let [Record::BegunAs { id, number, .. }] = records else { return Err("no saga begins".into()) };
        ensure(**id == order.id && !self.sagas.contains_key(number), || "another saga begins".into())?;

        let saga = Saga {
            name: SagaId { node: self.position.owner.unwrap_or(NodeId(0)), number: *number },
            plan,
            order: order.clone(),
            steps: steps(plan, order),
            ends: BTreeMap::new(),
            done: BTreeSet::new(),
            undone: BTreeSet::new(),
            results: BTreeMap::new(),
            refusal: None,
            is_cancelled: false,
            outcome: None,
        };
        self.ids.insert(order.id.clone(), *number);
        self.sagas.insert(*number, saga);
        Ok(())
    }

    /// A decision is durable with its answer.
    fn decide(&mut self, number: u64, ask: &Ask, records: &[Record]) -> Checked {
        let was_failing = self.open_saga(number)?.is_failing();
        for record in records {
            self.record(record)?;
        }

        let saga = self.open_saga(number)?;
        let (Kind::Complete { step, .. } | Kind::Refuse { step } | Kind::Settle { step }) = &ask.kind else {
            saga.is_cancelled = true;
            return ensure(saga.is_failing(), || "the saga goes on".into());
        };

        let Some(Record::Step { step: ended, end, .. }) = records.last() else {
            return Err("no step ends".into());
        };
        let ended = *ended as usize;
        ensure(saga.steps.get(ended) == Some(step), || "another step ends".into())?;
        match (&ask.kind, end) {
            (Kind::Complete { plan, .. }, End::Done(_)) if !was_failing && *plan == saga.plan => {
                saga.done.insert(ended);
                saga.results.insert(ended, ask.text());
            }
            (Kind::Refuse { .. }, End::Failed | End::Unknown) if !was_failing => {
                saga.refusal = Some((ended, ask.text()));
            }
            (Kind::Settle { .. }, End::Done(_)) => {
                saga.done.insert(ended);
            }
            (Kind::Settle { .. }, End::Undone) => {
                saga.undone.insert(ended);
            }
            _ => return Err(format!("the step ends as {end:?}")),
        }
        Ok(())
    }
}

impl Saga {
    fn has_start(&self, plan: &str, order: &Order) -> bool {
        self.plan == plan && self.order == *order
    }

    fn is_failing(&self) -> bool {
        self.ends.values().any(|end| !matches!(end, End::Done(_)))
    }

    fn is_past_undoable_steps(&self) -> bool {
        let undoable = self.steps.iter().filter(|(name, _)| !matches!(*name, "boot" | "dns")).count();
        (0..undoable).all(|step| matches!(self.ends.get(&step), Some(End::Done(_))))
    }

    /// Once it has ended, it has all effects or none, even if a fenced owner still makes calls. A client that refuses a
    /// step vouches that it has no effect.
    fn check_effects(&self) -> Checked {
        let is_refused = |step: &usize| self.refusal.as_ref().is_some_and(|(refused, _)| refused == step);
        let holds = match &self.outcome {
            None => true,
            Some(Ok(_)) => self.done.len() == self.steps.len() && self.undone.is_empty(),
            Some(Err(_)) => self.done.difference(&self.undone).all(is_refused),
        };
        ensure(holds, || {
            format!("{} has ended, with {:?} done and {:?} undone", self.name, self.done, self.undone)
        })
    }

    /// The outcome shows each accepted decision, and no other.
    fn check_decisions(&self, outcome: &Outcome) -> Checked {
        let holds = match outcome {
            Ok(_) if self.is_cancelled || self.refusal.is_some() => false,
            Ok(results) if results.are_dropped() => true,
            Ok(results) => self.steps.iter().enumerate().all(|(position, (name, index))| {
                let Some((_, result)) = results.all(name).find(|(other, _)| other == index) else {
                    return false;
                };
                let result = String::from_utf8_lossy(result);
                self.results.get(&position).map_or(!result.contains("decision"), |text| result.contains(text))
            }),
            Err(Failure::Step { step, index, reason, .. }) => match &self.refusal {
                Some((refused, text)) => self.steps[*refused] == (&**step, *index) && reason == text,
                None => !reason.contains("decision"),
            },
            Err(Failure::Cancelled) => self.is_cancelled && self.refusal.is_none(),
            Err(_) => false,
        };
        ensure(holds, || format!("the outcome of {} contradicts a decision: {outcome:?}", self.name))
    }
}
