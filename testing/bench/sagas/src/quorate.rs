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
pub(crate) struct Work {
    /// The steps of each, in a row.
    pub(crate) steps: usize,
    pub(crate) sagas: u64,
    /// How many run side by side. They take turns.
    pub(crate) at_once: u64,
    /// How many more are open the whole time, and wait for an answer.
    pub(crate) others: u64,
}

/// Runs sagas, and returns the time for it.
pub(crate) fn run(work: &Work) -> Duration {
    let config = Config { running_max: usize::MAX, ..Config::new(NodeId(1), vec![plan(work.steps)]) };
    let mut runner = Runner {
        node: Executor::recover(config, Image::default(), 1, Time::ZERO).expect("a good configuration"),
        out: OutboxOf::<Executor>::new(),
        now: Time::ZERO,
        answers: VecDeque::new(),
        done: 0,
    };
    runner.start(work.others);
    runner.answers.clear();

    let mut steps_run = 0;
    let begun = cpu_time();
    for _ in 0..work.sagas / work.at_once {
        runner.start(work.at_once);
        while let Some(answer) = runner.answers.pop_front() {
            runner.submit(answer);
            steps_run += 1;
        }
    }
    let time = cpu_time().saturating_sub(begun);

    assert_eq!(runner.done, work.sagas);
    check("quorate", steps_run, work.steps, work.sagas);
    time
}

/// A sequence of steps. Each takes the result of the previous one.
fn plan(steps: usize) -> Plan {
    let names: Vec<&'static str> = (0..steps).map(|step| &*step.to_string().leak()).collect();
    names.iter().enumerate().fold(Plan::new("long"), |plan, (nth, name)| {
        let step = Step::undoable(name);
        let before = nth.checked_sub(1).map(|before| names[before]);
        plan.stage([before.map_or(step.clone(), |before| step.takes(before))])
    })
}

/// Runs a node whose disk is memory, so that every record is durable at once.
struct Runner {
    node: Executor,
    out: OutboxOf<Executor>,
    now: Time,
    /// What the services answer.
    answers: VecDeque<Command>,
    done: u64,
}

impl Runner {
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
                self.answers.push_back(Command::Report { key: run.key, report });
            }
            Effect::Emit(Event::Ended { outcome, .. }) => self.done += u64::from(outcome.is_ok()),
            Effect::Emit(_) | Effect::Persist { .. } | Effect::Send { .. } => {}
        });
    }
}
