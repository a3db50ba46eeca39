//! Sagas of `quorate-txn`, with an executor in a `Stepper`.

use core::{future::ready, time::Duration};
use std::collections::VecDeque;

use bytes::Bytes;
use quorate_machine::{Durable, Effect, NodeId, Seed, Stepper, Time};
use quorate_txn::saga::{
    Config, Image, Report,
    executor::{Act, Command, Event, Executor, Job, Results, Run, Script},
};

use crate::{check, cpu_time, results::Value};

/// How the steps are run.
#[derive(Clone, Copy)]
pub(crate) enum Calls {
    /// `Script::execute` in a tokio task, as for steps that await I/O.
    Spawned,
    /// `Script::execute_now`.
    Inline,
    /// No function is called, and each result is constant bytes, as with a bare `Plan`. A JSON script rejects them.
    Untyped,
}

/// How a script stores its values.
#[derive(Clone, Copy)]
pub(crate) enum Format {
    Json,
    Postcard,
}

/// Sagas to run.
pub(crate) struct Workload {
    pub(crate) format: Format,
    pub(crate) calls: Calls,
    /// The number of sequential steps of each saga.
    pub(crate) steps: usize,
    pub(crate) sagas: u64,
    /// How many sagas run concurrently. They take turns.
    pub(crate) concurrent: u64,
}

/// Runs sagas whose steps pass `value` on, and returns the time for it.
pub(crate) async fn run<T: Value>(workload: &Workload, value: &T) -> Duration {
    let (script, last_step) = script(workload.format, workload.steps, value.clone());
    let config = Config { running_max: usize::MAX, ..Config::new(NodeId(1), vec![script.plan()]) };
    let executor = Executor::recover(config, Image::default(), Seed::from_parts(1, 0), Time::ZERO)
        .expect("a good configuration");
    let node = Stepper::new(executor);
    let mut driver = Driver { node, now: Time::ZERO, runs: VecDeque::new(), done: 0, last_results: None };

    let mut steps_run = 0;
    let start_time = cpu_time();
    for _ in 0..workload.sagas / workload.concurrent {
        for _ in 0..workload.concurrent {
            driver.submit(script.begin(None, &()).expect("the input can be stored"));
        }

        while let Some(run) = driver.runs.pop_front() {
            let report = match workload.calls {
                Calls::Spawned => tokio::spawn(script.execute((), &run)).await.expect("no step panics"),
                Calls::Inline => script.execute_now((), &run),
                Calls::Untyped => {
                    Command::Report { key: run.key, report: Report::Done(Bytes::from_static(b"ok")) }
                }
            };
            driver.submit(report);
            steps_run += 1;
        }
    }
    let time = cpu_time().saturating_sub(start_time);

    assert_eq!(driver.done, workload.sagas);
    check("quorate", steps_run, workload.steps, workload.sagas);
    if !matches!(workload.calls, Calls::Untyped) {
        let results = driver.last_results.expect("a saga has ended");
        assert_eq!(script.result::<T>(&results, last_step).as_ref(), Ok(value));
    }
    time
}

/// A sequence of steps, and the name of the last. Each takes the result of the previous one, and returns it.
fn script<T: Value>(format: Format, steps: usize, value: T) -> (Script<(), ()>, &'static str) {
    let first = move |(), _: Job<()>| ready(Ok(value.clone()));
    let next = |(), job: Job<(), T>| async move { Ok(job.takes) };
    let undo = |(), _: Job<(), Option<T>>| async { Ok(()) };

    let empty = match format {
        Format::Json => Script::json("long"),
        Format::Postcard => Script::postcard("long"),
    };

    let mut previous = "0";
    let mut script = empty.stage([Act::undoable(previous, first, undo)]);
    for number in 1..steps {
        let name: &'static str = number.to_string().leak();
        script = script.stage([Act::undoable(name, next, undo).takes(previous)]);
        previous = name;
    }
    (script, previous)
}

/// Drives an executor without a disk: every record counts as durable immediately.
struct Driver {
    node: Stepper<Executor>,
    now: Time,
    /// The steps that the executor has asked for, and that have not run yet.
    runs: VecDeque<Run>,
    /// The number of sagas that have succeeded.
    done: u64,
    last_results: Option<Results>,
}

impl Driver {
    fn submit(&mut self, command: Command) {
        self.now = self.now.next();
        self.node.submit(self.now, command);

        while let Some(effect) = self.node.poll(self.now) {
            match effect {
                Effect::Persist { ticket: Some(ticket), .. } => self.node.persisted(self.now, ticket),
                Effect::Emit(Event::Run(run)) => self.runs.push_back(run),
                Effect::Emit(Event::Ended { outcome: Ok(results), .. }) => {
                    self.done += 1;
                    self.last_results = Some(results);
                }
                Effect::Emit(_) | Effect::Persist { .. } | Effect::Send { .. } => {}
            }
        }
    }
}
