//! Plans whose steps are functions.

use alloc::{boxed::Box, sync::Arc, vec, vec::Vec};
use core::{
    error::Error,
    fmt,
    pin::{Pin, pin},
    task::{Context, Poll, Waker},
};

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};
use thiserror::Error;

use super::{
    event::{Command, Key, Report, Run},
    plan::{Plan, Step},
    types::{Argument, Source, Type},
};

/// A [`Plan`] whose steps are functions. It begins sagas with an input of type `I`, and answers each [`Event::Run`](super::Event::Run) by the
/// function of that step. `C` is what the functions need besides, such as the clients of services.
///
/// Inputs and results are stored with postcard until the saga has ended. So their types are part of the plan: if you change one, give the plan a new
/// name, and keep the old one until its sagas have ended.
///
/// A step never runs with another value than the one that it [takes](Act::takes): see there for how types are checked.
pub struct Script<C, I> {
    plan: Plan,
    functions: Vec<(Functions<C, I>, Argument)>,
    /// Inputs begin with it, so that no function is given the input of another script.
    label: Vec<u8>,
    on_error: Arc<OnError>,
}

/// A step of a [`Script`]. Its functions are `async`, but need no particular runtime.
pub struct Act<C, I> {
    step: Step,
    functions: Functions<C, I>,
}

/// What the function of a step is given.
///
/// `T` is the type of the results that the step [takes](Act::takes): none, one, or a tuple of several. For an undo it is an [`Option`] of its step's
/// result, which is `None` if nobody knows whether the step has taken effect.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Job<I, T = ()> {
    /// Names the step. Every attempt has the same key, and so has the undo. Give it to the service, so that it acts once, finds what to undo, and refuses
    /// a step whose undo came first.
    pub key: Key,
    /// What the saga was started with.
    pub input: I,
    /// The results.
    pub takes: T,
    /// How often this function was called since the process began, this time included.
    pub attempt: u32,
}

/// Why a function has no result. It makes a difference whether the service may have acted, so `?` turns every error into [`NotDone::Unknown`].
#[derive(Debug)]
pub enum NotDone {
    /// The service has refused. No attempt with this key has had an effect, or ever will: see [`Report::Failed`].
    Refused,
    /// Nobody knows whether the service has acted. The call is repeated, or undone.
    Unknown(AnyError),
}

type AnyError = Box<dyn Error + Send + Sync>;

/// A value that postcard cannot write, or cannot read again. The formats of some types say too little of what follows: those of untagged enums,
/// flattened structs and JSON values, for example.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("postcard cannot write and read this value")]
pub struct DataError(#[source] Option<postcard::Error>);

type OnError = dyn Fn(Key, AnyError) + Send + Sync;
type Function<C, I> = Box<dyn Fn(C, Job<I, Vec<u8>>) -> Result<Later, NotDone> + Send + Sync>;
type Later = Pin<Box<dyn Future<Output = Result<Bytes, NotDone>> + Send>>;

struct Functions<C, I> {
    act: Function<C, I>,
    undo: Option<Function<C, I>>,
    expects: Type,
    returns: Type,
}

impl<C, I: Serialize + DeserializeOwned> Script<C, I> {
    /// A script without steps.
    pub fn new(name: &'static str) -> Self {
        let label = [&(name.len() as u64).to_le_bytes(), name.as_bytes()].concat();
        Self { plan: Plan::new(name), functions: Vec::new(), label, on_error: Arc::new(|_, _| {}) }
    }

    /// Adds a stage, which begins when the one before is done. Its steps run side by side.
    #[must_use]
    pub fn stage(mut self, acts: impl IntoIterator<Item = Act<C, I>>) -> Self {
        let earlier: Vec<Source> =
            self.functions.iter().map(|(functions, argument)| (argument.step, functions.returns)).collect();
        let source = |name: &&str| earlier.iter().find(|source| source.0 == *name).copied();
        let mut steps = Vec::new();
        for Act { step, functions } in acts {
            // `Plan::validate` reports unknown steps first.
            let sources = step.takes.iter().filter_map(source).collect();
            let argument =
                Argument { plan: self.plan.name(), step: step.name, expects: functions.expects, sources };
            if self.plan.type_error.is_none() {
                self.plan.type_error = argument.check_types(&earlier).err();
            }
            self.functions.push((functions, argument));
            steps.push(step);
        }
        self.plan = self.plan.stage(steps);
        self
    }

    /// Has `tell` called with each error for which the outcome of a call is unknown, for a log.
    #[must_use]
    pub fn on_error(mut self, tell: impl Fn(Key, AnyError) + Send + Sync + 'static) -> Self {
        self.on_error = Arc::new(tell);
        self
    }

    /// The plan, for [`Config::plans`](super::Config::plans). It is [invalid](Plan::validate) if the types of the steps do not match.
    pub fn plan(&self) -> Plan {
        self.plan.clone()
    }

    /// The command that begins a saga.
    ///
    /// # Errors
    /// If the input cannot be stored.
    pub fn start(&self, input: &I) -> Result<Command, DataError> {
        let input = [&self.label, &*encode(input)?].concat().into();
        Ok(Command::Start { plan: self.plan.name(), input })
    }

    /// Whether this call belongs to a saga of this script. Ask before you answer, if a node runs several.
    pub fn has(&self, run: &Run) -> bool {
        run.input.starts_with(&self.label)
    }

    /// Calls the function of a step, and returns the command with its report. The future can run in a task of its own.
    pub fn answer(&self, context: C, run: &Run) -> impl Future<Output = Command> + Send + use<C, I> {
        let (key, on_error) = (run.key, Arc::clone(&self.on_error));
        let called = self.call(context, run);
        async move {
            let result = match called {
                Ok(later) => later.await,
                Err(error) => Err(error),
            };
            Command::Report { key, report: report(key, result, &*on_error) }
        }
    }

    /// Like [`answer`](Self::answer), for tests and for functions that block. If the function waits for something, it is given up, and the outcome
    /// of the call is unknown.
    pub fn answer_now(&self, context: C, run: &Run) -> Command {
        match pin!(self.answer(context, run)).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(command) => command,
            Poll::Pending => {
                let error = Err("the function waits for something, and was given up".into());
                Command::Report { key: run.key, report: report(run.key, error, &*self.on_error) }
            }
        }
    }

    fn call(&self, context: C, run: &Run) -> Result<Later, NotDone> {
        let input = run.input.strip_prefix(&*self.label);
        let functions = self.functions.get(run.key.step as usize);
        let (Some(input), Some((functions, argument))) = (input, functions) else {
            return Err("the call belongs to another script".into());
        };
        let function = if run.key.undo { functions.undo.as_ref() } else { Some(&functions.act) };
        let key = Key { undo: false, ..run.key };
        let job = Job { key, input: decode(input)?, takes: taken(run)?, attempt: run.attempt };
        if !run.key.undo {
            argument.check_values(&job.takes)?;
        }
        function.ok_or("the step cannot be undone")?(context, job)
    }
}

impl<C: 'static, I: 'static> Act<C, I> {
    /// A step that can be undone.
    pub fn undoable<T, R, F, G>(
        name: &'static str,
        act: impl Fn(C, Job<I, T>) -> F + Send + Sync + 'static,
        undo: impl Fn(C, Job<I, Option<R>>) -> G + Send + Sync + 'static,
    ) -> Self
    where
        T: DeserializeOwned,
        R: Serialize + DeserializeOwned,
        F: Future<Output = Result<R, NotDone>> + Send + 'static,
        G: Future<Output = Result<(), NotDone>> + Send + 'static,
    {
        let functions = Functions { undo: Some(function(undo)), ..Self::pivot(name, act).functions };
        Self { step: Step::undoable(name), functions }
    }

    /// The step that decides: if it is refused, all before it is undone; if it succeeds, all after it is done.
    pub fn pivot<T, R, F>(name: &'static str, act: impl Fn(C, Job<I, T>) -> F + Send + Sync + 'static) -> Self
    where
        T: DeserializeOwned,
        R: Serialize + DeserializeOwned,
        F: Future<Output = Result<R, NotDone>> + Send + 'static,
    {
        let (expects, returns) = (Type::of::<T>(), Type::of::<R>());
        Self {
            step: Step::pivot(name),
            functions: Functions { act: function(act), undo: None, expects, returns },
        }
    }

    /// A step after the pivot. It is repeated until it succeeds.
    pub fn surely<T, R, F>(
        name: &'static str,
        act: impl Fn(C, Job<I, T>) -> F + Send + Sync + 'static,
    ) -> Self
    where
        T: DeserializeOwned,
        R: Serialize + DeserializeOwned,
        F: Future<Output = Result<R, NotDone>> + Send + 'static,
    {
        Self { step: Step::surely(name), ..Self::pivot(name, act) }
    }

    /// Gives this step the result of one in an earlier stage, as [`Job::takes`]. The other one is then undone only after this one.
    /// If an operator [settles](Command::Settle) the other one, there is no result, and this one has to be settled, too.
    ///
    /// # Types
    /// The two functions may use different types for the same value: `String` and `Box<str>`, `u32` and `u64`, a newtype and its content, a struct
    /// and a tuple. Fields and variants are matched by position. They may have other names, but a name that both types have must be in the same
    /// position.
    ///
    /// - If the types do not match, as `i32` and `u32`, or if a `takes` is missing, the plan is [invalid](Plan::validate), and no node starts with it.
    ///   To find that out, [`Script::stage`] deserializes types that differ from sample bytes. It stops before the first conversion of your own, such as
    ///   `serde(from)`, so a mismatch after that is found only in the call. A hand-written `visit_seq`, `visit_map` or `visit_enum` may get a sample, and must not panic.
    /// - If only some values do not match, as a `u64` that is too large for a `u32`, the function is not called for these. The outcome counts as
    ///   [unknown](NotDone::Unknown), and [`Script::on_error`] gets the error.
    ///
    /// ```
    /// use quorate_txn::saga::{Act, Job, Script};
    ///
    /// // Nothing names the type of the price, so it is an `i32`.
    /// let price = Act::undoable("price", |(), _: Job<()>| async { Ok(120) }, |(), _| async { Ok(()) });
    /// let card = Act::pivot("card", |(), _: Job<(), u32>| async { Ok(()) });
    /// let order = Script::new("order").stage([price]).stage([card.takes("price")]);
    /// assert_eq!(
    ///     order.plan().validate().unwrap_err().to_string(),
    ///     "plan order: step card expects u32, which does not match the result of step price (i32)"
    /// );
    /// ```
    #[must_use]
    pub fn takes(mut self, step: &'static str) -> Self {
        self.step = self.step.takes(step);
        self
    }
}

/// Wraps a function, so that all steps have the same type.
fn function<C, I, T, R, F>(call: impl Fn(C, Job<I, T>) -> F + Send + Sync + 'static) -> Function<C, I>
where
    T: DeserializeOwned,
    R: Serialize + DeserializeOwned,
    F: Future<Output = Result<R, NotDone>> + Send + 'static,
{
    Box::new(move |context, Job { key, input, takes, attempt }| {
        let result = call(context, Job { key, input, takes: decode(&takes)?, attempt });
        Ok(Box::pin(async move { Ok(encode(&Some(result.await?))?) }))
    })
}

/// The results that a call takes, as one value. Each is stored as an [`Option`], since a step that an operator has settled has no result.
fn taken(run: &Run) -> Result<Vec<u8>, NotDone> {
    // postcard writes `None` as 0, `Some` as 1 and the value, and a tuple as its fields.
    if run.key.undo {
        return Ok(run.takes.first().map_or_else(|| vec![0], |result| result.to_vec()));
    }
    let results: Option<Vec<_>> = run.takes.iter().map(|result| result.strip_prefix(&[1])).collect();
    Ok(results.ok_or("an operator has settled the step whose result is taken")?.concat())
}

/// What is known of a call. Only a service that has refused has surely not acted.
fn report(key: Key, result: Result<Bytes, NotDone>, on_error: &OnError) -> Report {
    match result {
        Ok(result) => Report::Done(result),
        Err(NotDone::Refused) => Report::Failed,
        Err(NotDone::Unknown(error)) => {
            on_error(key, error);
            Report::Unknown
        }
    }
}

/// Writes a value that can be read again.
fn encode<T: Serialize + DeserializeOwned>(value: &T) -> Result<Bytes, DataError> {
    let bytes = postcard::to_allocvec(value).map_err(|error| DataError(Some(error)))?;
    decode::<T>(&bytes)?;
    Ok(bytes.into())
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DataError> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Ok(value),
        Ok(_) => Err(DataError(None)),
        Err(error) => Err(DataError(Some(error))),
    }
}

/// [`NotDone`] is no [`Error`] itself, so that all errors can be turned into it.
impl<E: Into<AnyError>> From<E> for NotDone {
    fn from(error: E) -> Self {
        Self::Unknown(error.into())
    }
}

impl<C, I> fmt::Debug for Script<C, I> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Script").field("plan", &self.plan).finish_non_exhaustive()
    }
}

impl<C, I> fmt::Debug for Act<C, I> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Act").field("step", &self.step).finish_non_exhaustive()
    }
}
