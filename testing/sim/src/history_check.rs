//! Connects an application's [`History`] with the checkers of [`quorate_consistency`].
//!
//! A check that runs out of steps fails the run. Otherwise a test could pass because its history was too hard
//! to check.

use core::fmt::Debug;

use quorate_consistency::{
    Counterexample, Explanation, HistoryBuilder, Linearizer, Malformed, Nondeterministic, Options, Reduction,
    Verdict, explain::Debugged,
};

use crate::{
    export::Processes,
    history::{Entry, History, Kind},
    invariant::{Invariant, Objection, View},
    subject::{OpOf, Subject},
};

/// A call to an object: the operation and, if known, its result.
///
/// An application chooses the specification for its history by using calls as its operations, as in
/// `type Op = Call<KvOp<u64>, KvRet>`. It records `Call::asked(op)` when a client sends a request, and
/// `Call::answered(op, ret)` when the client receives the response.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Call<O, R> {
    /// The operation.
    pub op: O,
    /// The result, if known.
    pub ret: Option<R>,
}

impl<O, R> Call<O, R> {
    /// A call without a result.
    pub const fn asked(op: O) -> Self {
        Self { op, ret: None }
    }

    /// A call with its result.
    pub const fn answered(op: O, ret: R) -> Self {
        Self { op, ret: Some(ret) }
    }
}

/// An operation of an application that can be converted to a call of this specification.
pub trait Judged<M: Nondeterministic> {
    /// Converts the operation.
    fn call(&self) -> Call<M::Op, M::Ret>;
}

impl<M: Nondeterministic<Op: Clone, Ret: Clone>> Judged<M> for Call<M::Op, M::Ret> {
    fn call(&self) -> Self {
        self.clone()
    }
}

/// The history of an object with this specification.
pub type HistoryOf<M> =
    quorate_consistency::History<<M as Nondeterministic>::Op, <M as Nondeterministic>::Ret>;

impl<Op> History<Op> {
    /// Converts the history for the checkers of [`quorate_consistency`].
    ///
    /// # Errors
    /// Returns why the history is malformed: an operation completes without an invocation, or succeeds
    /// without a result; or a process invokes an operation while its previous one is open or has an unknown
    /// outcome.
    pub fn judged<M: Nondeterministic>(&self) -> Result<HistoryOf<M>, String>
    where
        Op: Judged<M>,
    {
        self.assemble::<M>(|entry| entry.process.0)
    }

    /// Converts the history like [`judged`](Self::judged). `process` chooses the process number of each
    /// entry.
    fn assemble<M: Nondeterministic>(
        &self,
        mut process: impl FnMut(&Entry<Op>) -> u64,
    ) -> Result<HistoryOf<M>, String>
    where
        Op: Judged<M>,
    {
        let mut builder = HistoryBuilder::new();
        for entry in self.entries() {
            let process = process(entry);
            let Call { op, ret } = entry.op.call();
            let result = match (entry.kind, ret) {
                (Kind::Invoke, _) => builder.invoke(process, op).map_err(Malformed::from),
                (Kind::Ok, Some(ret)) => builder.ok(process, ret).map_err(Malformed::from),
                (Kind::Ok, None) => {
                    return Err(format!("{:?} completed an operation without a result", entry.process));
                }
                (Kind::Fail, _) => builder.fail(process),
                (Kind::Info, _) => builder.info(process),
            };

            result.map_err(|error| error.to_string())?;
        }

        Ok(builder.finish())
    }
}

/// The invariant that the history is linearizable: some total order of the operations respects real time and
/// is legal for the specification (Herlihy and Wing, *Linearizability*, 1990).
///
/// The history is checked once, at the end of the run. The search is limited in steps, so the verdict is the
/// same on every host. If it reaches the limit, the verdict is [undecided](crate::Verdict::Undecided).
/// [`Report::explanation`](crate::Report::explanation) explains a violation.
///
/// ```
/// use quorate_consistency::spec::{Register, RegisterOp, RegisterRet};
/// use quorate_machine::{Tag, Time};
/// use quorate_sim::{Call, History, Kind, Linearizable};
///
/// let mut history = History::new();
/// for (client, value) in [(1, 7), (2, 8)] {
///     history.push(Tag(client), Kind::Invoke, Call::asked(RegisterOp::Write(value)), Time::ZERO);
///     let written = Call::answered(RegisterOp::Write(value), RegisterRet::Written);
///     history.push(Tag(client), Kind::Ok, written, Time::ZERO);
/// }
/// let register = Linearizable::new(Register { initial: 0 });
/// assert!(register.judge(&history).is_ok());
///
/// history.push(Tag(3), Kind::Invoke, Call::asked(RegisterOp::Read), Time::ZERO);
/// history.push(Tag(3), Kind::Ok, Call::answered(RegisterOp::Read, RegisterRet::Value(7)), Time::ZERO);
/// let stale = register.judge(&history).unwrap_err();
/// assert_eq!(stale.why(), "no order explains that `Read` of process 0 returned Value(7)");
/// assert_eq!(stale.explanation(), Some("\
/// where the object holds 8:
///   `Read` cannot return Value(7): the object holds 8
/// holds      0     7                    8                                ✗
///               Write(7) → Written   Write(8) → Written   Read → Value(7)
/// process 0     ├──1──────────────┤  ├──2──────────────┤  ╞══════════════✗
/// "));
/// ```
#[derive(Clone, Debug)]
pub struct Linearizable<M> {
    spec: M,
    steps_max: u64,
}

impl<M> Linearizable<M> {
    /// The default step limit. It is enough for a few hundred operations, and takes a few seconds at most.
    pub const STEPS_MAX: u64 = 5_000_000;
    /// The largest number of operations in an explanation.
    const EXPLAINED_MAX: usize = 12;

    /// Checks against this specification, in at most [`STEPS_MAX`](Self::STEPS_MAX) steps.
    pub const fn new(spec: M) -> Self {
        Self { spec, steps_max: Self::STEPS_MAX }
    }

    /// Sets the step limit.
    #[must_use]
    pub fn steps_max(self, steps_max: u64) -> Self {
        Self { steps_max, ..self }
    }
}

impl<M: Nondeterministic<Op: Debug, Ret: Debug, State: Debug, Key: Debug>> Linearizable<M> {
    /// Checks a history.
    ///
    /// # Errors
    /// Returns the reason if the history is not linearizable, if the step limit was reached, or if the
    /// history is [malformed](History::judged).
    pub fn judge<Op: Judged<M>>(&self, history: &History<Op>) -> Result<(), Objection> {
        let judged = history.judged::<M>().map_err(Objection::undecided)?;
        match self.search(&judged, Options::default()) {
            Verdict::Ok(_) => Ok(()),
            Verdict::Violation(found) => {
                // For the explanation, assign the same operations to as few processes as possible.
                let mut processes = Processes::of(history);
                let shown = history.assemble::<M>(|entry| processes.number(entry));
                Err(self.explain(&shown.map_err(Objection::undecided)?, &found))
            }
            Verdict::Unknown(why) => {
                let count = judged.operations().len();
                let why =
                    format!("{why:?}: no verdict on {count} operations within {} steps", self.steps_max);
                Err(Objection::undecided(why))
            }
        }
    }

    fn search(&self, history: &HistoryOf<M>, options: Options) -> Verdict<M::Key, M::State> {
        Linearizer::new(&self.spec, history, options).run(self.steps_max)
    }

    fn explain(&self, history: &HistoryOf<M>, found: &Counterexample<M::Key, M::State>) -> Objection {
        // Search again without shortcuts, because these omit states that the explanation needs.
        let mut exhaustive = Options::default();
        exhaustive.shortcuts = false;
        exhaustive.reductions = exhaustive.reductions.without(Reduction::UnseenPending);

        // If that search runs out of steps, explain the counterexample of the first one.
        let verdict = self.search(history, exhaustive);
        let found = match &verdict {
            Verdict::Violation(counterexample) => counterexample,
            Verdict::Ok(_) | Verdict::Unknown(_) => found,
        };

        match Explanation::new(&self.spec, history, found, &Debugged, Self::EXPLAINED_MAX) {
            Some(explanation) => {
                // The first line of the text is the headline.
                let text = explanation.to_string();
                let details = text.split_once('\n').map_or("", |(_, details)| details);
                Objection::violated(explanation.headline()).explained(details)
            }
            None => Objection::violated(format!("no order explains {}", found.op)),
        }
    }
}

impl<S: Subject, M> Invariant<S> for Linearizable<M>
where
    OpOf<S>: Judged<M>,
    M: Nondeterministic<Op: Debug, Ret: Debug, State: Debug, Key: Debug>,
{
    fn name(&self) -> &'static str {
        "linearizable"
    }

    fn at_end(&mut self, view: &View<'_, S>) -> Result<(), Objection> {
        self.judge(view.history())
    }
}
