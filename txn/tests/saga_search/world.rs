//! The node with its driver: it has each step checked, and then performs its effects.

use core::time::Duration;
use std::{
    collections::{BTreeMap, VecDeque},
    rc::Rc,
};

use quorate_machine::{EffectOf, Input, InputOf, Machine, Outbox, OutboxOf, Rng};
use quorate_sim::harness::pick;
use quorate_txn::saga::executor::{
    Command, Config, Durable, Effect, Event, Executor, Image, RecoverError, Run, Seed, Tag, Time,
};

use super::{
    NODE, below,
    design::{Design, Form},
    ids::IdOracle,
    marks::Marks,
    model::Model,
    one_in,
    oracle::{Ending, Oracle},
    services::{Answer, Services},
    wal::{EndedSaga, Wal},
    worker::Worker,
};

pub(super) struct World {
    pub(super) rng: Rng,
    /// The node's clock.
    pub(super) now: Time,
    /// The true wall-clock time at which the process has started, since the Unix epoch.
    pub(super) started_at: Duration,
    /// Whether a restart may find a wrong wall clock.
    pub(super) has_wrong_clocks: bool,
    pub(super) process: Process,
    pub(super) wal: Wal,
    pub(super) services: Services,
    /// The requests and the responses in flight. They outlive a crash.
    pub(super) requests: Vec<Request>,
    pub(super) responses: Vec<Command>,
    /// The node crashes within one of this many steps. `None` once crashes have ended.
    pub(super) crash_odds: Option<u64>,
    pub(super) oracle: Oracle,
    pub(super) id_oracle: IdOracle,
    /// The starts with an id that clients have submitted.
    pub(super) starts: Vec<Command>,
    pub(super) marks: Marks,
}

/// What a process finds at its start, besides its image.
#[derive(Clone, Debug)]
pub(super) struct Boot {
    pub(super) now: Time,
    /// The reading of the wall clock.
    pub(super) unix_nanos: u64,
    /// The number of the latest saga.
    pub(super) begun: u64,
    pub(super) remembered: VecDeque<EndedSaga>,
}

/// The wall-clock time of the first start.
const FIRST_START: Duration = Duration::from_secs(100_000);

impl Boot {
    pub(super) fn new(now: Time, wall_clock: Duration, wal: &Wal) -> Self {
        let unix_nanos = u64::try_from(wall_clock.as_nanos()).expect("a short run");
        Self { now, unix_nanos, begun: wal.image().begun, remembered: wal.remembered() }
    }
}

/// What a crash loses.
pub(super) struct Process {
    pub(super) node: Executor,
    pub(super) config: Config,
    pub(super) workers: Vec<Rc<Worker>>,
    pub(super) model: Model,
    pub(super) unanswered: BTreeMap<Tag, Command>,
    last_tag: Tag,
    out: OutboxOf<Executor>,
}

#[derive(Clone)]
pub(super) struct Request {
    pub(super) run: Run,
    pub(super) worker: Rc<Worker>,
}

impl Process {
    /// Starts a node with these plans and random settings.
    pub(super) fn start(
        designs: Vec<Design>,
        image: &Image,
        boot: &Boot,
        rng: &mut Rng,
    ) -> Result<Self, RecoverError> {
        let workers: Vec<_> = designs.iter().map(|design| Rc::new(Worker::new(design.clone()))).collect();
        let config = Config {
            call_timeout: Duration::from_millis(pick(rng, &[50, 100])),
            retry_after: Duration::from_millis(pick(rng, &[1, 5, 30])),
            attempts_max: pick(rng, &[1, 1, 2, 3]),
            running_max: pick(rng, &[1, 2, 3, 4, 6, 100]),
            sagas_max: pick(rng, &[1, 3, 4, 6]),
            // Only the larger limits allow results to be remembered.
            data_bytes_max: pick(rng, &[36, 36, 700, 1_200]) + below(rng, 4),
            remember_for: Duration::from_millis(pick(rng, &[1, 50, 300, 60_000])),
            remember_bytes: pick(rng, &[0, 700, 2_000, usize::MAX]),
            remembered_max: pick(rng, &[1, 2, 4, 100]),
            ..Config::new(NODE, workers.iter().map(|worker| worker.plan()).collect())
        };

        let seed = Seed::from_parts(rng.draw(), boot.unix_nanos);
        let node = Executor::recover(config.clone(), image.clone(), seed, boot.now)?;
        let model = Model::recover(config.clone(), designs, image, boot);
        model.check_queries(&node);
        let unanswered = BTreeMap::new();
        Ok(Self { node, config, workers, model, unanswered, last_tag: Tag(0), out: Outbox::new() })
    }

    pub(super) fn worker(&self, plan: &str) -> Rc<Worker> {
        let worker = self.workers.iter().find(|worker| worker.design.name == plan);
        Rc::clone(worker.expect("the node has this plan"))
    }
}

impl World {
    pub(super) fn new(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let designs = vec![
            Design::draw("fixed", Form::Fixed, &mut rng),
            Design::draw("generated", Form::Generated, &mut rng),
            Design::draw("script", Form::Script, &mut rng),
        ];
        let wal = Wal::default();
        let boot = Boot::new(Time::ZERO, FIRST_START, &wal);
        let process = Process::start(designs, &Image::default(), &boot, &mut rng);
        Self {
            rng,
            now: Time::ZERO,
            started_at: FIRST_START,
            has_wrong_clocks: false,
            process: process.expect("the plans are valid"),
            wal,
            services: Services::default(),
            requests: Vec::new(),
            responses: Vec::new(),
            crash_odds: None,
            oracle: Oracle::default(),
            id_oracle: IdOracle::default(),
            starts: Vec::new(),
            marks: Marks::new(),
        }
    }

    /// The true wall-clock time, since the Unix epoch.
    pub(super) fn true_time(&self) -> Duration {
        self.started_at + self.process.model.uptime()
    }

    pub(super) fn submit(&mut self, command: Command) {
        self.process.last_tag.0 += 1;
        let tag = self.process.last_tag;
        self.process.unanswered.insert(tag, command.clone());
        self.step(Input::Submit { tag, command });
    }

    /// Syncs the records of this many tickets.
    pub(super) fn sync(&mut self, tickets: usize) {
        if let Some(ticket) = self.wal.sync(tickets) {
            self.step(Input::Persisted(ticket));
        }
    }

    pub(super) fn step(&mut self, input: InputOf<Executor>) {
        self.id_oracle.allow_retention(self.process.config.remember_for);
        let is_wake = matches!(input, Input::Wake);
        let Process { node, model, out, .. } = &mut self.process;
        node.step(self.now, input.clone(), out);
        let mut effects: Vec<_> = out.drain().collect();

        model.check_step(self.now, input, &effects);
        model.check_queries(node);
        if is_wake {
            assert!(node.deadline().is_none_or(|at| at > self.now), "a wake leaves the node due");
        }

        let crashes = self.crash_odds.is_some_and(|odds| one_in(&mut self.rng, odds));
        if crashes {
            effects.truncate(below(&mut self.rng, effects.len() + 1));
        }
        for effect in effects {
            self.perform(effect);
        }
        if crashes {
            self.restart();
        }
    }

    fn perform(&mut self, effect: EffectOf<Executor>) {
        match effect {
            Effect::Persist { record, ticket } => self.wal.append(record, ticket),
            Effect::Emit(event) => self.on_event(event),
            Effect::Send { .. } => unreachable!("an executor sends no messages"),
        }
    }

    fn on_event(&mut self, event: Event) {
        if let Some(tag) = event.tag() {
            let command = self.process.unanswered.remove(&tag).expect("each command gets one response");
            self.on_response(&command, &event);
        }

        match event {
            Event::Run(run) => {
                let worker = self.process.worker(run.plan);
                self.oracle.on_run(&run, &worker.design, &self.services);
                self.requests.push(Request { run, worker });
            }
            Event::Ended { saga, id, plan, input, outcome, .. } => {
                if let Some(id) = id {
                    self.id_oracle.on_ended(&id, saga, &outcome, self.true_time());
                }

                let worker = self.process.worker(plan);
                let ending = Ending { id: saga, design: &worker.design, input: &input, outcome: &outcome };
                self.oracle.on_ended(&ending, &self.services, &mut self.marks);
                if let Ok(results) = &outcome {
                    worker.check_results(&input, results);
                }
            }
            _ => {}
        }
    }

    fn on_response(&mut self, command: &Command, response: &Event) {
        match (command, response) {
            (Command::Start { id: None, plan, input }, Event::Started { saga, .. }) => {
                self.oracle.on_started(*saga, &self.process.worker(plan).design, input);
            }
            (Command::Start { id: Some(id), plan, input }, Event::Started { saga, .. }) => {
                self.id_oracle.on_started(id, *saga, self.true_time());
                self.oracle.on_joined(*saga, &self.process.worker(plan).design, input);
            }
            (Command::Cancel { saga }, Event::CancelAccepted { .. }) => self.oracle.on_cancel_accepted(*saga),
            (Command::Settle { key }, Event::Noted { .. }) => self.oracle.on_settled(*key),
            (_, Event::Rejected { error, .. }) => assert_eq!(error.command, *command),
            _ => {}
        }
    }

    /// Lets a service handle this request. Returns the command for its response, if there is one.
    pub(super) fn serve(&mut self, request: &Request) -> Option<Command> {
        let Request { run, worker } = request;
        let other = pick(&mut self.rng, &self.process.workers);
        if other.design.name != run.plan {
            other.check_foreign_call(run);
        }

        let mut answer = Answer::Unknown;
        if worker.can_call(run) {
            let kind = worker.design.act(run.step).expect("the model has checked the step").kind;
            answer = self.services.call(run.key, run.step, kind, &mut self.rng)?;
        }
        Some(worker.respond(run, answer, &mut self.marks))
    }
}
