//! Sagas of `quorate-txn`.

use core::time::Duration;
use std::collections::VecDeque;

use bytes::Bytes;
use quorate_machine::{Durable, Effect, Input, InputOf, Machine, NodeId, OutboxOf, Tag, Time};
use quorate_txn::saga::{
    Config, Image, Plan, Report, Step,
    executor::{Command, Event, Executor},
};

use crate::{check, cpu_time};

/// Sagas to run.
pub(crate) struct Workload {
    /// The number of sequential steps of each saga.
    pub(crate) steps: usize,
    pub(crate) sagas: u64,
    /// How many sagas run concurrently. They take turns.
    pub(crate) concurrent: u64,
    /// How many other sagas stay open the whole time, waiting for a response.
    pub(crate) others: u64,
}

/// Runs sagas, and returns the time for it.
pub(crate) fn run(workload: &Workload) -> Duration {
    let config = Config { running_max: usize::MAX, ..Config::new(NodeId(1), vec![plan(workload.steps)]) };
    let mut driver = Driver {
        node: Executor::recover(config, Image::default(), 1, Time::ZERO).expect("a good configuration"),
        out: OutboxOf::<Executor>::new(),
        now: Time::ZERO,
        responses: VecDeque::new(),
        done: 0,
    };
    driver.start(workload.others);
    driver.responses.clear();

    let mut steps_run = 0;
    let start_time = cpu_time();
    for _ in 0..workload.sagas / workload.concurrent {
        driver.start(workload.concurrent);
        while let Some(response) = driver.responses.pop_front() {
            driver.submit(response);
            steps_run += 1;
        }
    }
    let time = cpu_time().saturating_sub(start_time);

    assert_eq!(driver.done, workload.sagas);
    check("quorate", steps_run, workload.steps, workload.sagas);
    time
}

/// A sequence of steps. Each takes the result of the previous one.
fn plan(steps: usize) -> Plan {
    let mut plan = Plan::new("long");
    let mut previous = None;
    for number in 0..steps {
        let name: &'static str = number.to_string().leak();
        let mut step = Step::undoable(name);
        if let Some(previous) = previous {
            step = step.takes(previous);
        }

        plan = plan.stage([step]);
        previous = Some(name);
    }
    plan
}

/// Drives an executor without a disk: every record counts as durable immediately.
struct Driver {
    node: Executor,
    out: OutboxOf<Executor>,
    now: Time,
    /// The responses of the services that the executor has not received yet.
    responses: VecDeque<Command>,
    /// The number of sagas that have succeeded.
    done: u64,
}

impl Driver {
    fn start(&mut self, sagas: u64) {
        for _ in 0..sagas {
            self.submit(Command::Start { plan: "long", input: Bytes::from_static(b"in") });
        }
    }

    fn submit(&mut self, command: Command) {
        let before = self.out.issued();
        self.step(Input::Submit { tag: Tag(0), command });
        let ticket = self.out.issued();
        if ticket > before {
            self.step(Input::Persisted(ticket));
        }
    }

    fn step(&mut self, input: InputOf<Executor>) {
        self.now = self.now.next();
        self.node.step(self.now, input, &mut self.out);
        self.out.perform(|effect| match effect {
            Effect::Emit(Event::Run(run)) => {
                let report = Report::Done(Bytes::from_static(b"ok"));
                self.responses.push_back(Command::Report { key: run.key, report });
            }
            Effect::Emit(Event::Ended { outcome, .. }) => self.done += u64::from(outcome.is_ok()),
            Effect::Emit(_) | Effect::Persist { .. } | Effect::Send { .. } => {}
        });
    }
}
