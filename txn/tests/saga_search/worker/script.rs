//! A real `Script` for a design. Its functions must get exactly the arguments that their `Run` has.

use std::{
    future,
    sync::mpsc::{self, Sender},
};

use quorate_txn::saga::{
    ResultError,
    executor::{Act, Command, Job, Key, NotDone, Plan, Report, Results, Run, Script},
};
use serde::{Serialize, de::DeserializeOwned};

use super::super::{
    design::{ActSpec, Design, Kind, Order},
    format::{Format, value_for},
    marks::{self, Marks},
    services::Answer,
};
use super::{error_of, refusal_of};

pub(super) struct TypedScript {
    script: Script<Context, Order>,
}

/// What a function must answer, and where it reports its arguments.
struct Context {
    answer: Answer,
    calls: Sender<Arguments>,
}

#[derive(Debug, PartialEq)]
struct Arguments {
    function: Function,
    key: Key,
    call_key: Key,
    index: u32,
    input: Order,
    attempt: u32,
    /// The values that the step takes, encoded. The compensation of `Act::undoable` has its step's result here.
    takes: Vec<u8>,
}

#[derive(Debug, PartialEq)]
enum Function {
    Action { step: &'static str },
    Compensation { step: &'static str },
    CompensationWithTakes { step: &'static str, result: Option<u64> },
}

impl TypedScript {
    pub(super) fn new(design: &Design) -> Self {
        let mut script = match design.format {
            Format::Postcard => Script::postcard(design.name),
            Format::Json => Script::json(design.name),
        };
        for acts in &design.stages {
            script = script.stage(acts.iter().map(|spec| act(design, spec)));
        }
        Self { script }
    }

    pub(super) fn plan(&self) -> Plan {
        self.script.plan()
    }

    pub(super) fn begin(&self, id: Option<&str>, order: Order) -> Command {
        self.script.begin(id, &order).expect("both formats can store an order")
    }

    pub(super) fn complete(&self, key: Key, step: &'static str) -> Command {
        let mistyped = self.script.complete(key, step, &"text".to_owned());
        assert!(matches!(mistyped, Err(ResultError::TypeMismatch { .. })), "{mistyped:?}");

        self.script.complete(key, step, &value_for(key)).expect("the step has this type")
    }

    pub(super) fn execute(&self, design: &Design, run: &Run, answer: Answer, marks: &mut Marks) -> Command {
        let (sender, calls) = mpsc::channel();
        let command = self.script.execute_now(Context { answer, calls: sender }, run);

        let expected = arguments(design, run);
        assert_eq!(calls.try_recv().ok(), expected, "the arguments for {run:?}");

        if design.format == Format::Json
            && expected.is_some()
            && design.act(run.step).is_some_and(|act| act.takes.len() > 1)
        {
            marks.insert(marks::JSON_TUPLE);
        }

        match expected {
            Some(Arguments { function: Function::CompensationWithTakes { .. }, index: 1.., .. }) => {
                marks.insert(marks::INDEXED_WITH_TAKES);
            }
            Some(_) => {}
            None => {
                marks.insert(marks::LACKS_VALUE);
            }
        }
        command
    }

    pub(super) fn check_foreign_call(&self, run: &Run) {
        let (sender, calls) = mpsc::channel();
        let command = self.script.execute_now(Context { answer: Answer::Done, calls: sender }, run);

        let report = Report::Unknown("the call belongs to another script".into());
        assert_eq!(command, Command::Report { key: run.key, report });
        assert_eq!(calls.try_recv().ok(), None, "a function runs for the call of another plan");
    }

    pub(super) fn check_results(&self, design: &Design, input: &[u8], results: &Results) {
        assert_eq!(self.script.input(input).ok(), design.order(input));

        for act in design.acts() {
            let mistyped = self.script.result::<i64>(results, act.name);
            assert!(act.is_indexed || mistyped.is_err(), "{} is read as {mistyped:?}", act.name);

            let decoded = if act.is_indexed {
                self.script.result::<Vec<u64>>(results, act.name)
            } else {
                self.script.result::<u64>(results, act.name).map(|value| vec![value])
            };
            match values(design, results, act.name) {
                Some(values) => assert_eq!(decoded, Ok(values)),
                None => assert!(matches!(decoded, Err(ResultError::Settled { .. })), "{decoded:?}"),
            }
        }
    }
}

pub(super) fn has_arguments(design: &Design, run: &Run) -> bool {
    arguments(design, run).is_some()
}

/// What the function for this call must get. `None` if the input or a result that it reads has no value.
fn arguments(design: &Design, run: &Run) -> Option<Arguments> {
    let step = run.step;
    let act = design.act(step).expect("the model has checked the step");
    let result = run.takes.get(step).and_then(|result| design.format.value_in(result));
    let function = if !run.key.undo {
        Function::Action { step }
    } else if act.settings.undo_takes {
        Function::CompensationWithTakes { step, result }
    } else {
        Function::Compensation { step }
    };

    let takes = match function {
        Function::Compensation { .. } => encode(&result),
        _ => taken_values(design, act, &run.takes)?,
    };
    Some(Arguments {
        function,
        key: Key { undo: false, ..run.key },
        call_key: run.key,
        index: run.index,
        input: design.order(&run.input)?,
        attempt: run.attempt,
        takes,
    })
}

fn taken_values(design: &Design, act: &ActSpec, results: &Results) -> Option<Vec<u8>> {
    let mut encoded = Vec::new();
    for name in &act.takes {
        let values = values(design, results, name)?;
        encoded.extend(if is_indexed(design, name) { encode(&values) } else { encode(&values[0]) });
    }
    Some(encoded)
}

fn values(design: &Design, results: &Results, step: &str) -> Option<Vec<u64>> {
    results.all(step).map(|(_, result)| design.format.value_in(result)).collect()
}

/// The checks compare arguments as postcard, in which a tuple is only its members.
fn encode(value: &impl Serialize) -> Vec<u8> {
    Format::Postcard.encode(value)
}

fn is_indexed(design: &Design, name: &str) -> bool {
    design.act(name).is_some_and(|act| act.is_indexed)
}

fn act(design: &Design, spec: &ActSpec) -> Act<Context, Order> {
    let are_indexed: Vec<_> = spec.takes.iter().map(|name| is_indexed(design, name)).collect();
    let mut act = match are_indexed[..] {
        [] => act_that_takes::<()>(spec),
        [false] => act_that_takes::<u64>(spec),
        [true] => act_that_takes::<Vec<u64>>(spec),
        [false, false] => act_that_takes::<(u64, u64)>(spec),
        [false, true] => act_that_takes::<(u64, Vec<u64>)>(spec),
        [true, false] => act_that_takes::<(Vec<u64>, u64)>(spec),
        _ => act_that_takes::<(Vec<u64>, Vec<u64>)>(spec),
    };
    for name in &spec.takes {
        act = act.takes(name);
    }
    if spec.is_indexed {
        act = act.indexed(|order| order.width as usize);
    }

    if let Some(timeout) = spec.settings.call_timeout {
        act = act.call_timeout(timeout);
    }
    if let Some(backoff) = spec.settings.retry_after {
        act = act.retry_after(backoff);
    }
    if let Some(attempts) = spec.settings.attempts_max {
        act = act.attempts_max(attempts);
    }
    if let Some(limit) = spec.settings.running_max {
        act = act.running_max(limit);
    }
    act
}

fn act_that_takes<T: Serialize + DeserializeOwned + 'static>(spec: &ActSpec) -> Act<Context, Order> {
    let step = spec.name;
    let action = move |context: Context, job: Job<Order, T>| {
        context.record(Function::Action { step }, &job);
        respond(context.answer, job.call_key, job.attempt, value_for(job.resource))
    };
    let undo = move |context: Context, job: Job<Order, Option<u64>>| {
        context.record(Function::Compensation { step }, &job);
        respond(context.answer, job.call_key, job.attempt, ())
    };
    let undo_with_takes = move |context: Context, job: Job<Order, T>, result: Option<u64>| {
        context.record(Function::CompensationWithTakes { step, result }, &job);
        respond(context.answer, job.call_key, job.attempt, ())
    };

    match spec.kind {
        Kind::Undoable if spec.settings.undo_takes => Act::undoable_with_takes(step, action, undo_with_takes),
        Kind::Undoable => Act::undoable(step, action, undo),
        Kind::Pivot => Act::pivot(step, action),
        Kind::Surely => Act::surely(step, action),
    }
}

impl Context {
    fn record<T: Serialize>(&self, function: Function, job: &Job<Order, T>) {
        let Job { resource: key, call_key, index, input, attempt, .. } = *job;
        let arguments =
            Arguments { function, key, call_key, index, input, attempt, takes: encode(&job.takes) };
        self.calls.send(arguments).expect("the caller waits for the function");
    }
}

/// An outcome is unknown after an error, or because the function is not ready.
async fn respond<R>(answer: Answer, key: Key, attempt: u32, value: R) -> Result<R, NotDone> {
    match answer {
        Answer::Done => Ok(value),
        Answer::Failed => Err(NotDone::Refused(refusal_of(key))),
        Answer::Pending => Err(NotDone::Pending),
        Answer::Unknown if attempt.is_multiple_of(2) => future::pending().await,
        Answer::Unknown => Err(error_of(key, attempt).into()),
    }
}
