//! An executor whose disk and clock the test controls.

use core::time::Duration;

use quorate_machine::{Durable, Effect, Lab, NodeId, Seed, Stepper, Ticket, Time};
use quorate_subjects::txn::saga::started_lab;
use quorate_txn::saga::{
    Config, Image, Key, Plan, Record, RecoverError, Refusal, Report, SagaId,
    executor::{Command, Event, Executor, Outcome, Run},
};

pub(crate) const FIRST: SagaId = SagaId { node: NodeId(1), number: 1 };
pub(crate) const CANCEL: Command = Command::Cancel { saga: FIRST };

pub(crate) fn config(plan: Plan) -> Config {
    Config::new(FIRST.node, vec![plan])
}

pub(crate) struct Driver {
    pub(crate) config: Config,
    pub(crate) node: Stepper<Executor>,
    pub(crate) wal: Vec<Record>,
    /// How many records are durable.
    synced: usize,
    ticket: Ticket,
    now: Time,
    /// Since the latest restart.
    pub(crate) events: Vec<Event>,
}

impl Driver {
    pub(crate) fn new(config: Config) -> Self {
        Self::recover(config, Vec::new()).expect("a valid configuration")
    }

    /// With one saga that has started.
    pub(crate) fn started(config: Config, input: &'static str) -> Self {
        let start = Command::Start { id: None, plan: config.plans[0].name(), input: input.into() };
        Self::begun(config, start)
    }

    /// With the saga that this command starts.
    pub(crate) fn begun(config: Config, start: Command) -> Self {
        let mut driver = Self::new(config);
        assert_eq!(driver.submit(start), None);
        driver.sync();
        driver
    }

    pub(crate) fn recover(config: Config, wal: Vec<Record>) -> Result<Self, RecoverError> {
        Self::recover_at(config, wal, Duration::ZERO)
    }

    /// With this reading of the wall clock, since the Unix epoch.
    pub(crate) fn recover_at(
        config: Config,
        wal: Vec<Record>,
        wall_clock: Duration,
    ) -> Result<Self, RecoverError> {
        let mut image = Image::default();
        for record in &wal {
            Executor::absorb(&mut image, record.clone())?;
        }

        let now = Time::ZERO;
        let synced = wal.len();
        let seed = Seed::from_parts(0, u64::try_from(wall_clock.as_nanos()).expect("at most 500 years"));
        let node = Stepper::new(Executor::recover(config.clone(), image, seed, now)?);
        let mut driver = Self { config, node, wal, synced, ticket: Ticket::NONE, now, events: Vec::new() };
        driver.poll();
        Ok(driver)
    }

    /// Loses the records that are not synced.
    pub(crate) fn restart(&mut self) {
        *self = Self::recover(self.config.clone(), self.wal[..self.synced].to_vec()).expect("a valid WAL");
    }

    fn poll(&mut self) {
        while let Some(effect) = self.node.poll(self.now) {
            match effect {
                Effect::Persist { ticket, record } => {
                    self.wal.push(record);
                    self.ticket = ticket.unwrap_or(self.ticket);
                }
                Effect::Emit(event) => self.events.push(event),
                Effect::Send { .. } => unreachable!("an executor sends nothing"),
            }
        }
    }

    /// Until no record is left to sync.
    pub(crate) fn sync(&mut self) {
        while self.synced < self.wal.len() {
            self.synced = self.wal.len();
            self.node.persisted(self.now, self.ticket);
            self.poll();
        }
    }

    pub(crate) fn wait(&mut self, duration: Duration) {
        self.now += duration;
        self.poll();
    }

    /// Returns the reason if the command is rejected.
    pub(crate) fn submit(&mut self, command: Command) -> Option<Refusal> {
        self.node.submit(self.now, command);
        let before = self.events.len();
        self.poll();
        let reason =
            |event: &Event| if let Event::Rejected { error, .. } = event { Some(error.reason) } else { None };
        self.events[before..].iter().find_map(reason)
    }

    pub(crate) fn submit_and_sync(&mut self, command: Command) {
        self.submit(command);
        self.sync();
    }

    pub(crate) fn cancel(&mut self) -> Option<Refusal> {
        self.submit(CANCEL)
    }

    /// Reports the latest call of this step.
    pub(crate) fn report(&mut self, step: &str, report: Report) {
        let key = self.runs().filter(|run| run.step == step).last().expect("the step was called").key;
        assert_eq!(self.submit(Command::Report { key, report }), None);
    }

    pub(crate) fn report_and_sync(&mut self, step: &str, report: Report) {
        self.report(step, report);
        self.sync();
    }

    /// Reports success with the step's name as its result, and syncs.
    pub(crate) fn complete(&mut self, step: &'static str) {
        self.report_and_sync(step, Report::Done(step.into()));
    }

    /// Answers the calls so far and all that follow.
    pub(crate) fn finish(&mut self, answer: impl Fn(&Run) -> Command) -> Outcome {
        for nth in 0.. {
            self.sync();
            let Some(command) = self.runs().nth(nth).map(&answer) else { break };
            self.submit(command);
        }
        self.outcome().expect("the saga has ended")
    }

    pub(crate) fn runs(&self) -> impl Iterator<Item = &Run> {
        self.events.iter().filter_map(|event| if let Event::Run(run) = event { Some(run) } else { None })
    }

    /// The steps that were called. A compensation has a minus sign.
    pub(crate) fn calls(&self) -> String {
        let name =
            |Run { key: Key { undo, .. }, step, .. }: &Run| format!("{}{step}", if *undo { "-" } else { "" });
        self.runs().map(name).collect::<Vec<_>>().join(" ")
    }

    pub(crate) fn accepted(&self) -> usize {
        self.events.iter().filter(|event| matches!(event, Event::CancelAccepted { .. })).count()
    }

    pub(crate) fn outcome(&self) -> Option<Outcome> {
        let outcome = |event: &Event| {
            if let Event::Ended { outcome, .. } = event { Some(outcome.clone()) } else { None }
        };
        self.events.iter().find_map(outcome)
    }
}

/// Succeeds, with the step's name and index as the result.
pub(crate) fn succeed(run: &Run) -> Command {
    Command::Report { key: run.key, report: Report::Done(format!("{}{}", run.step, run.index).into()) }
}

/// Runs a lab for a while, and submits the answer to each call, if there is one. Returns the events with their
/// times.
pub(crate) fn serve(
    lab: &mut Lab<Executor>,
    duration: Duration,
    mut answer: impl FnMut(&Run) -> Option<Command>,
) -> Vec<(Time, Event)> {
    let end = lab.now() + duration;
    let mut events = Vec::new();
    while let Some((node, event)) = lab.next_event(end.since(lab.now())) {
        if let Event::Run(run) = &event
            && let Some(command) = answer(run)
        {
            lab.submit(node, command);
        }
        events.push((lab.now(), event));
    }
    events
}

/// The calls among these events.
pub(crate) fn runs(events: &[(Time, Event)]) -> impl Iterator<Item = (Time, &Run)> {
    events.iter().filter_map(|(at, event)| if let Event::Run(run) = event { Some((*at, run)) } else { None })
}

/// The first outcome among these events.
pub(crate) fn ended(events: &[(Time, Event)]) -> Option<(Time, &Outcome)> {
    events.iter().find_map(
        |(at, event)| {
            if let Event::Ended { outcome, .. } = event { Some((*at, outcome)) } else { None }
        },
    )
}

/// A service that is down.
pub(crate) fn time_out(run: &Run) -> Command {
    Command::Report { key: run.key, report: Report::Unknown("no response".into()) }
}

/// A lab with one node, which has been asked to start this many sagas of its first plan.
pub(crate) fn lab_with_sagas(config: &Config, sagas: usize) -> Lab<Executor> {
    let mut lab = started_lab(config.clone());
    for _ in 0..sagas {
        lab.submit(config.id, Command::Start { id: None, plan: config.plans[0].name(), input: "".into() });
    }
    lab
}
