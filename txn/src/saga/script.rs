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
    digest::{digest, omits_field},
    event::{Key, Report},
    executor::{self, Results},
    layout::Layout,
    legacy,
    plan::{Plan, Step},
    type_check::{Argument, Source, Type},
};

/// A [`Plan`] whose steps are typed `async` functions. It [begins](Self::begin) sagas with an input of type
/// `I`, and [executes](Self::execute) each [`Event::Run`](executor::Event::Run) with the function of that
/// step. `C` is the context that the functions need, such as clients for the services.
///
/// Inputs and results are stored with postcard until the saga has ended. So their types are part of the plan:
/// if you change one, give the plan a new name, and keep the old one until its sagas have ended.
///
/// A step runs with exactly the values that the earlier steps returned, or not at all. [`Act::takes`]
/// explains how types are checked. A value that would change when it is stored is a [`DataError`]; for a
/// result, the outcome of its call is then [unknown](NotDone::Unknown). Fields with `serde(skip)` are neither
/// stored nor checked. A conversion such as `serde(from)` may change a value, so a value that may have one is
/// checked only if `skip_serializing_if` omits a named field.
///
/// ```
/// # use std::time::Duration;
/// use quorate_txn::saga::executor::{Event, Executor};
/// use quorate_txn::saga::{Act, Config, Job, Script};
/// use quorate_txn::{Lab, NodeId};
///
/// let nothing = |(), _| async { Ok(()) };
/// let price = Act::undoable("price", |(), job: Job<u32>| async move { Ok(120 * job.input) }, nothing);
/// let pay = Act::pivot("pay", |(), job: Job<u32, u32>| async move { Ok(format!("paid {}", job.takes)) });
/// let stay = Script::new("stay").stage([price]).stage([pay.takes("price")]);
///
/// let node = NodeId(1);
/// let mut lab = Lab::<Executor>::new();
/// lab.start(node, Config::new(node, vec![stay.plan()]))?;
/// lab.submit(node, stay.begin(&3)?);
///
/// let mut receipt = String::new();
/// while let Some((_, event)) = lab.next_event(Duration::from_secs(1)) {
///     match event {
///         Event::Run(run) => {
///             lab.submit(node, stay.execute_now((), &run));
///         }
///         Event::Ended { outcome, .. } => receipt = stay.result(&outcome?, "pay")?,
///         _ => {}
///     }
/// }
/// assert_eq!(receipt, "paid 360");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[doc(alias = "ActionRegistry")]
pub struct Script<C, I> {
    /// Contains each act once, even an indexed one.
    plan: Plan,
    /// In the order of the plan's steps.
    acts: Vec<StagedAct<C, I>>,
    /// A prefix of all inputs, so that no function is given the input of another script.
    label: Vec<u8>,
    on_error: Arc<OnError>,
}

/// A step of a [`Script`]: an action and, before the pivot, its compensation. The functions are `async`, but
/// need no particular runtime.
///
/// ```
/// use quorate_txn::saga::{Act, Job, NotDone, Script};
///
/// async fn reserve(_client: (), job: Job<String>) -> Result<u64, NotDone> {
///     if job.input.is_empty() { Err(NotDone::Refused) } else { Ok(17) }
/// }
///
/// async fn release(_client: (), job: Job<String, Option<u64>>) -> Result<(), NotDone> {
///     println!("release {}, reservation {:?}", job.key, job.takes);
///     Ok(())
/// }
///
/// let order = Script::new("order").stage([Act::undoable("stock", reserve, release)]);
/// assert_eq!(order.plan().validate(), Ok(()));
/// ```
#[doc(alias("Action", "ActionFunc", "activity"))]
pub struct Act<C, I> {
    step: Step,
    functions: Functions<C, I>,
}

/// The arguments of a step's function.
///
/// `T` is the type of the results that the step [takes](Act::takes): none, one, or a tuple of several. For the
/// compensation of [`Act::undoable`] it is an [`Option`] of its step's result, which is `None` if it is unknown
/// whether the step has taken effect.
#[doc(alias = "ActionContext")]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Job<I, T = ()> {
    /// The idempotency key. All attempts of the step and of its compensation get the same one. Pass it to the
    /// service, so that it acts once, finds what to compensate, and rejects an action whose compensation came
    /// first.
    pub key: Key,
    /// Which of an [indexed](Act::indexed) act's steps this is, from 0. For other acts it is 0.
    pub index: u32,
    /// The saga's input.
    pub input: I,
    /// The results that this step takes.
    pub takes: T,
    /// The number of this attempt, from 1. It starts again after a restart.
    pub attempt: u32,
}

/// The error of a step's function. What happens next depends on whether the service may have acted, so `?`
/// converts every error to [`NotDone::Unknown`].
#[doc(alias = "ActionError")]
#[derive(Debug)]
pub enum NotDone {
    /// A permanent failure. No attempt with this key has had an effect, or ever will; see [`Report::Failed`].
    Refused,
    /// It is unknown whether the service has acted. The call is retried or compensated.
    Unknown(AnyError),
}

type AnyError = Box<dyn Error + Send + Sync>;

/// A value that postcard cannot serialize, or cannot deserialize to the same value. That includes whatever
/// needs a self-describing format: untagged enums, flattened structs, JSON values, and a value in which
/// `skip_serializing_if` omits a field.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("postcard cannot serialize and deserialize this value{1}")]
pub struct DataError(#[source] Option<postcard::Error>, &'static str);

/// The likely causes if a value does not survive being stored.
const HINT: &str = "; does its type use serde's `skip_serializing_if`, `flatten`, `tag` or `untagged`?";

/// Why [`Script::result`] has no value.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ResultError {
    /// The script has no such step, or the results belong to another plan or lack the step.
    #[error("there is no result of step {step} of plan {plan}")]
    #[non_exhaustive]
    Missing {
        /// The script's plan.
        plan: &'static str,
        /// The step.
        step: &'static str,
    },
    /// An operator has settled the step, so its function has returned nothing.
    #[error("step {step} was settled by an operator, and has no result")]
    #[non_exhaustive]
    Settled {
        /// The step.
        step: &'static str,
    },
    /// The result would be read as a different value.
    #[error("step {step} returns {returns}, which does not match {expects}")]
    #[non_exhaustive]
    TypeMismatch {
        /// The step.
        step: &'static str,
        /// The name of the type of its result.
        returns: &'static str,
        /// The name of the type that was asked for.
        expects: &'static str,
    },
}

/// How many steps an indexed act has for this input, or `None` if that cannot be decoded.
type Count = Arc<dyn Fn(&[u8]) -> Option<usize> + Send + Sync>;
type OnError = dyn Fn(Key, AnyError) + Send + Sync;
type Function<C, I> = Box<dyn Fn(C, Job<I, Vec<u8>>) -> Result<BoxFuture, NotDone> + Send + Sync>;
type BoxFuture = Pin<Box<dyn Future<Output = Result<Bytes, NotDone>> + Send>>;

/// An act in a script, where the types of the results that it takes are known.
struct StagedAct<C, I> {
    functions: Functions<C, I>,
    argument: Argument,
}

struct Functions<C, I> {
    act: Function<C, I>,
    undo: Option<Function<C, I>>,
    /// Whether `undo` reads the results that the step takes, followed by the step's own.
    undo_takes: bool,
    expects: Type,
    /// What other steps take: for an indexed act, `returns_all`.
    returns: Type,
    /// A `Vec` of the function's results.
    returns_all: Type,
    count: Option<Count>,
}

impl<C, I> Functions<C, I> {
    /// Whether the function for this call reads the results that its step takes.
    const fn reads_takes(&self, key: Key) -> bool {
        !key.undo || self.undo_takes
    }
}

impl<C, I: Serialize + DeserializeOwned> Script<C, I> {
    /// A script without steps.
    pub fn new(name: &'static str) -> Self {
        let label = [&(name.len() as u64).to_le_bytes(), name.as_bytes()].concat();
        Self { plan: Plan::new(name), acts: Vec::new(), label, on_error: Arc::new(|_, _| {}) }
    }

    /// Adds a stage, which begins when the previous one is done. Its steps run concurrently.
    #[must_use]
    pub fn stage(mut self, acts: impl IntoIterator<Item = Act<C, I>>) -> Self {
        let earlier: Vec<Source> = self
            .acts
            .iter()
            .map(|act| Source { step: act.argument.step, returns: act.functions.returns })
            .collect();
        let source = |name: &&str| earlier.iter().find(|source| source.step == *name).copied();

        let mut steps = Vec::new();
        for Act { step, functions } in acts {
            // `Plan::validate` reports unknown steps first.
            let sources = step.takes.iter().filter_map(source).collect();
            let argument =
                Argument { plan: self.plan.name(), step: step.name, expects: functions.expects, sources };
            if self.plan.type_error.is_none() {
                self.plan.type_error = argument.check_types(&earlier).err();
            }
            if functions.undo_takes {
                self.plan.compensations_take = true;
            }
            self.acts.push(StagedAct { functions, argument });
            steps.push(step);
        }

        self.plan = self.plan.stage(steps);
        self
    }

    /// Sets a callback for each error that leaves the outcome of a call unknown, for example to log it.
    #[must_use]
    pub fn on_error(mut self, callback: impl Fn(Key, AnyError) + Send + Sync + 'static) -> Self {
        self.on_error = Arc::new(callback);
        self
    }

    /// The plan, for [`Config::plans`](super::Config::plans). It is [invalid](Plan::validate) if the types of
    /// the steps do not match.
    pub fn plan(&self) -> Plan {
        let counts: Vec<_> = self.acts.iter().map(|act| act.functions.count.clone()).collect();
        if counts.iter().all(Option::is_none) {
            return self.plan.clone();
        }

        let acts = self.plan.clone();
        let label = self.label.clone();
        let mut plan = Plan::from_input(acts.name(), move |plan, input| {
            expand(plan, &acts, &counts, input.strip_prefix(&*label)?)
        });
        plan.type_error = self.plan.validate().err();
        plan
    }

    /// The command that starts a saga with this input.
    ///
    /// # Errors
    /// If the input cannot be stored.
    pub fn begin(&self, input: &I) -> Result<executor::Command, DataError> {
        Ok(executor::Command::Start { plan: self.plan.name(), input: self.encode_input(input)? })
    }

    /// Calls the function of a step, and returns the command with its report. The future can run in a task of
    /// its own.
    ///
    /// If a node runs several scripts, choose by [`Run::plan`](executor::Run::plan).
    pub fn execute(
        &self,
        context: C,
        run: &executor::Run,
    ) -> impl Future<Output = executor::Command> + Send + use<C, I> {
        let position = self.position_of(run.step);
        let takes = position.and_then(|position| self.taken(&run.takes, position));
        let key = run.key;
        let job = Job { key, index: run.index, input: &*run.input, takes, attempt: run.attempt };

        let called = self.call(context, position, job, run.takes.get(run.step));
        let report = self.report(key, called);
        async move { executor::Command::Report { key, report: report.await } }
    }

    /// Like [`execute`](Self::execute), for tests and for functions that block. If the function awaits
    /// something that is not ready, it is dropped, and the outcome of the call is unknown.
    pub fn execute_now(&self, context: C, run: &executor::Run) -> executor::Command {
        self.poll_once(run.key, self.execute(context, run), |key, report| executor::Command::Report {
            key,
            report,
        })
    }

    /// Decodes the result of a step from the [outcome](executor::Event::Ended) of a saga. For an
    /// [indexed](Act::indexed) act, `T` is a `Vec`.
    ///
    /// # Errors
    /// If there is no such result, or `T` does not match its type by the rules of [`Act::takes`].
    pub fn result<T: DeserializeOwned>(
        &self,
        results: &Results,
        step: &'static str,
    ) -> Result<T, ResultError> {
        let plan = self.plan.name();
        let missing = ResultError::Missing { plan, step };
        let Some(position) = self.position_of(step) else { return Err(missing) };
        let functions = &self.acts[position].functions;
        // An indexed act may have had no steps.
        let has_result = functions.count.is_some() || results.get(step).is_some();
        if results.plan != plan || !has_result {
            return Err(missing);
        }
        let value = self.value(results, position).ok_or(ResultError::Settled { step })?;

        let expects = Type::of::<T>();
        let returns = functions.returns;
        let argument = Argument { plan, step, expects, sources: vec![Source { step, returns }] };
        let mismatch = ResultError::TypeMismatch { step, returns: returns.name, expects: expects.name };
        if argument.check_values(&value).is_err() {
            return Err(mismatch);
        }
        decode(&value).map_err(|_| mismatch)
    }

    /// Decodes the input of a saga, as [`Event::Ended`](executor::Event::Ended) and
    /// [`Status`](executor::Status) have it.
    ///
    /// # Errors
    /// If the saga was not begun by this script.
    pub fn input(&self, input: &[u8]) -> Result<I, DataError> {
        decode(input.strip_prefix(self.label.as_slice()).ok_or(DataError(None, ""))?)
    }

    fn encode_input(&self, input: &I) -> Result<Bytes, DataError> {
        Ok([&self.label, &*encode(input)?].concat().into())
    }

    fn position_of(&self, step: &str) -> Option<usize> {
        self.plan.steps().iter().position(|known| known.name == step)
    }

    /// What the act at `position` has returned, as postcard encodes it. `None` if an operator has settled one of
    /// its steps.
    fn value(&self, results: &Results, position: usize) -> Option<Vec<u8>> {
        let all = || results.all(self.plan.steps()[position].name).map(|(_, result)| result);
        if self.acts[position].functions.count.is_none() {
            return join(all());
        }

        // A `Vec` is its length and its elements.
        let length = postcard::to_allocvec(&all().count()).ok()?;
        Some([length, join(all())?].concat())
    }

    /// The results that the act at `position` takes, as one tuple. `None` if an operator has settled one.
    fn taken(&self, results: &Results, position: usize) -> Option<Vec<u8>> {
        let mut tuple = Vec::new();
        for step in &self.plan.steps()[position].takes {
            tuple.extend(self.value(results, self.position_of(step)?)?);
        }
        Some(tuple)
    }

    /// Calls the act at `position`. The job has the key of the call, the stored input, and no results if one is
    /// settled. Only a compensation gets `own_result`.
    fn call(
        &self,
        context: C,
        position: Option<usize>,
        job: Job<&[u8], Option<Vec<u8>>>,
        own_result: Option<&Bytes>,
    ) -> Result<BoxFuture, NotDone> {
        let Job { key, index, input, takes, attempt } = job;
        let input = input.strip_prefix(&*self.label);
        let act = position.and_then(|at| self.acts.get(at));
        let (Some(input), Some(StagedAct { functions, argument })) = (input, act) else {
            return Err("the call belongs to another script".into());
        };

        let input = decode(input)?;
        let mut job = Job { key: Key { undo: false, ..key }, index, input, takes: Vec::new(), attempt };
        if functions.reads_takes(key) {
            job.takes = takes.ok_or("an operator has settled the step whose result is taken")?;
            argument.check_values(&job.takes)?;
        }
        if !key.undo {
            return (functions.act)(context, job);
        }

        match own_result {
            Some(result) => job.takes.extend_from_slice(result),
            None => job.takes.push(NONE),
        }
        let undo = functions.undo.as_ref().ok_or("the step has no compensation")?;
        undo(context, job)
    }

    fn report(
        &self,
        key: Key,
        called: Result<BoxFuture, NotDone>,
    ) -> impl Future<Output = Report> + Send + use<C, I> {
        let on_error = Arc::clone(&self.on_error);
        async move {
            let result = match called {
                Ok(later) => later.await,
                Err(error) => Err(error),
            };
            report(key, result, &*on_error)
        }
    }

    fn poll_once<T>(&self, key: Key, answer: impl Future<Output = T>, command: fn(Key, Report) -> T) -> T {
        match pin!(answer).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(command) => command,
            Poll::Pending => {
                let error = Err("the function was not ready, and was dropped".into());
                command(key, report(key, error, &*self.on_error))
            }
        }
    }
}

/// The methods for the deprecated [`Sagas`](super::Sagas).
#[allow(deprecated, reason = "they use the deprecated commands")]
impl<C, I: Serialize + DeserializeOwned> Script<C, I> {
    /// The command that starts a saga on [`Sagas`](super::Sagas).
    ///
    /// # Errors
    /// If the input cannot be stored.
    #[deprecated(since = "0.1.2", note = "use `Script::begin`")]
    pub fn start(&self, input: &I) -> Result<legacy::Command, DataError> {
        Ok(legacy::Command::Start { plan: self.plan.name(), input: self.encode_input(input)? })
    }

    /// Whether this call of [`Sagas`](super::Sagas) belongs to a saga of this script.
    #[deprecated(since = "0.1.2", note = "use `saga::executor::Run::plan`")]
    pub fn has(&self, run: &legacy::Run) -> bool {
        run.input.starts_with(&self.label)
    }

    /// Executes a call of [`Sagas`](super::Sagas).
    #[deprecated(since = "0.1.2", note = "use `Script::execute`")]
    pub fn answer(
        &self,
        context: C,
        run: &legacy::Run,
    ) -> impl Future<Output = legacy::Command> + Send + use<C, I> {
        let key = run.key;
        let takes = if key.undo { None } else { join(run.takes.iter()) };
        let job = Job { key, index: 0, input: &*run.input, takes, attempt: run.attempt };

        let called = self.call(context, Some(key.step as usize), job, run.takes.first());
        let report = self.report(key, called);
        async move { legacy::Command::Report { key, report: report.await } }
    }

    /// Like [`answer`](Self::answer), without waiting.
    #[deprecated(since = "0.1.2", note = "use `Script::execute_now`")]
    pub fn answer_now(&self, context: C, run: &legacy::Run) -> legacy::Command {
        self.poll_once(run.key, self.answer(context, run), |key, report| legacy::Command::Report {
            key,
            report,
        })
    }
}

/// Adds the stages of `acts` to `plan`, with as many steps for each act as its count says for this input.
fn expand(mut plan: Plan, acts: &Plan, counts: &[Option<Count>], input: &[u8]) -> Option<Plan> {
    let counts = counts.iter().map(|count| count.as_ref().map_or(Some(1), |count| count(input)));
    let counts: Vec<_> = counts.collect::<Option<_>>()?;

    let steps =
        |act: usize| (0..).take(counts[act]).map(move |index| acts.steps()[act].clone().indexed(index));
    for stage in 0..acts.stages() {
        plan = plan.stage(acts.stage_of(stage).flat_map(steps));
    }
    Some(plan)
}

impl<C: 'static, I: 'static> Act<C, I> {
    /// A compensable step: the action `act`, and its compensation `undo`. If that needs the results of earlier
    /// steps, use [`undoable_with_takes`](Self::undoable_with_takes).
    #[doc(alias("compensable", "compensation"))]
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

    /// A compensable step whose compensation gets the same [`Job`] as its action, with the results that the
    /// step [takes](Self::takes), even after a restart. Its third argument is the action's result, or `None`
    /// if it is unknown whether the action has taken effect.
    ///
    /// The steps of the plan are those of [`undoable`](Self::undoable), so you can switch while sagas are open.
    /// If a taken value does not match `T`, neither function is called, and the compensation is
    /// [stuck](executor::Event::Stuck).
    ///
    /// ```
    /// use quorate_txn::saga::{Act, Job, NotDone, Script};
    ///
    /// type DiskId = u64;
    ///
    /// async fn choose_id(_client: (), _: Job<()>) -> Result<DiskId, NotDone> {
    ///     Ok(17)
    /// }
    ///
    /// async fn create(_client: (), job: Job<(), DiskId>) -> Result<(), NotDone> {
    ///     println!("PUT /disks/{}", job.takes);
    ///     Ok(())
    /// }
    ///
    /// async fn delete(_client: (), job: Job<(), DiskId>, _created: Option<()>) -> Result<(), NotDone> {
    ///     println!("DELETE /disks/{}", job.takes);
    ///     Ok(())
    /// }
    ///
    /// let disk = Script::new("disk")
    ///     .stage([Act::undoable("id", choose_id, |(), _| async { Ok(()) })])
    ///     .stage([Act::undoable_with_takes("create", create, delete).takes("id")]);
    /// assert_eq!(disk.plan().validate(), Ok(()));
    /// ```
    pub fn undoable_with_takes<T, R, F, G>(
        name: &'static str,
        act: impl Fn(C, Job<I, T>) -> F + Send + Sync + 'static,
        undo: impl Fn(C, Job<I, T>, Option<R>) -> G + Send + Sync + 'static,
    ) -> Self
    where
        T: DeserializeOwned,
        R: Serialize + DeserializeOwned,
        F: Future<Output = Result<R, NotDone>> + Send + 'static,
        G: Future<Output = Result<(), NotDone>> + Send + 'static,
    {
        let undo = function(move |context, job: Job<I, (T, Option<R>)>| {
            let Job { key, index, input, takes: (takes, result), attempt } = job;
            undo(context, Job { key, index, input, takes, attempt }, result)
        });
        let functions = Functions { undo: Some(undo), undo_takes: true, ..Self::pivot(name, act).functions };
        Self { step: Step::undoable(name), functions }
    }

    /// The pivot, or point of no return. If it fails permanently, all steps before it are compensated; if it
    /// succeeds, all steps after it are run.
    pub fn pivot<T, R, F>(name: &'static str, act: impl Fn(C, Job<I, T>) -> F + Send + Sync + 'static) -> Self
    where
        T: DeserializeOwned,
        R: Serialize + DeserializeOwned,
        F: Future<Output = Result<R, NotDone>> + Send + 'static,
    {
        let functions = Functions {
            act: function(act),
            undo: None,
            undo_takes: false,
            expects: Type::of::<T>(),
            returns: Type::of::<R>(),
            returns_all: Type::of::<Vec<R>>(),
            count: None,
        };
        Self { step: Step::pivot(name), functions }
    }

    /// A retriable step, which follows the pivot. It is retried until it succeeds.
    #[doc(alias = "retriable")]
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

    /// Runs this act `count(input)` times concurrently, such as once per disk. A count of 0 leaves it out.
    /// `count` must be a pure function, and the rules of [`Plan::from_input`] apply.
    ///
    /// Each of these steps has its own [`Job::index`] and [`Job::key`], and its own compensation. A step that
    /// [takes](Self::takes) the act gets a `Vec` of all results, in the order of the indexes.
    ///
    /// ```
    /// use quorate_txn::saga::{Act, Job, NotDone, Script};
    ///
    /// type Sizes = Vec<u64>;
    ///
    /// async fn create((): (), job: Job<Sizes>) -> Result<String, NotDone> {
    ///     Ok(format!("a disk of {} GB", job.input[job.index as usize]))
    /// }
    ///
    /// async fn boot((): (), job: Job<Sizes, Vec<String>>) -> Result<usize, NotDone> {
    ///     Ok(job.takes.len())
    /// }
    ///
    /// let vm = Script::new("vm")
    ///     .stage([Act::undoable("disk", create, |(), _| async { Ok(()) }).indexed(Sizes::len)])
    ///     .stage([Act::pivot("boot", boot).takes("disk")]);
    /// assert_eq!(vm.plan().validate(), Ok(()));
    /// ```
    #[must_use]
    #[doc(alias = "for_each")]
    pub fn indexed(mut self, count: impl Fn(&I) -> usize + Send + Sync + 'static) -> Self
    where
        I: DeserializeOwned,
    {
        self.functions.count = Some(Arc::new(move |input| Some(count(&decode(input).ok()?))));
        self.functions.returns = self.functions.returns_all;
        self
    }

    /// Adds a dependency: this step gets the result of a step in an earlier stage as [`Job::takes`], and that
    /// step is compensated only after this one. If an operator [settles](executor::Command::Settle) that
    /// step, it has no result, so this one has to be settled too.
    ///
    /// # Types
    /// The two functions may use different types for the same value: `String` and `Box<str>`, `u32` and
    /// `u64`, a newtype and its content, a struct and a tuple. Fields and variants are matched by position.
    /// They may have other names, but a name that both types have must be in the same position.
    ///
    /// - If the types do not match, such as `i32` and `u32`, or if a `takes` is missing, the plan is
    ///   [invalid](Plan::validate), and no node starts with it. To detect that, [`Script::stage`]
    ///   deserializes sample bytes into types that differ. It stops before your first own conversion, such as
    ///   `serde(from)`, so a mismatch after that is found only in the call. A hand-written `visit_seq`,
    ///   `visit_map` or `visit_enum` may get a sample, and must not panic.
    /// - If only some values do not match, such as a `u64` that is too large for a `u32`, the function is not
    ///   called with these. The outcome counts as [unknown](NotDone::Unknown), and [`Script::on_error`] gets
    ///   the error.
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
    #[doc(alias("depends_on", "lookup"))]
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
    Box::new(move |context, Job { key, index, input, takes, attempt }| {
        let future = call(context, Job { key, index, input, takes: decode(&takes)?, attempt });
        Ok(Box::pin(async move {
            let result = encode(&future.await?)?;
            Ok([&[SOME], &*result].concat().into())
        }))
    })
}

/// Each result is stored as an [`Option`], so that it differs from the empty one of a settled step. postcard
/// writes `Some` as this byte and the value.
const SOME: u8 = 1;
const NONE: u8 = 0;

/// Results as one tuple, which postcard writes as its fields. `None` if an operator has settled one of the
/// steps.
fn join<'a>(results: impl Iterator<Item = &'a Bytes>) -> Option<Vec<u8>> {
    let values: Option<Vec<_>> = results.map(|result| result.strip_prefix(&[SOME])).collect();
    Some(values?.concat())
}

/// Converts a function's result to a report. Only an explicit rejection proves that the service has not
/// acted.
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

/// Serializes a value, and checks that it is deserialized to the same value, apart from what the program's
/// own conversions change.
fn encode<T: Serialize + DeserializeOwned>(value: &T) -> Result<Bytes, DataError> {
    let bytes = postcard::to_allocvec(value).map_err(|error| DataError(Some(error), HINT))?;
    let decoded = decode::<T>(&bytes).map_err(|error| DataError(error.0, HINT))?;

    let is_intact =
        digest(&decoded) == digest(value) || (Layout::converts::<T>(&bytes) && !omits_field(value));
    if is_intact { Ok(bytes.into()) } else { Err(DataError(None, HINT)) }
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DataError> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Ok(value),
        Ok(_) => Err(DataError(None, "")),
        Err(error) => Err(DataError(Some(error), "")),
    }
}

/// [`NotDone`] does not implement [`Error`] itself, so that every error can be converted to it.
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
