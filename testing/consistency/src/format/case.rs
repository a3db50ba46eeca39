//! Checks a recorded history against a model that is chosen at run time.

use super::{
    Assembled, Entry, FailedCas, FormatError, Noted, Object, ObjectKey, ObjectOp, ObjectRet, ObjectState,
    assemble,
};
use crate::{
    Counterexample, Explanation, Flaw, History, Linearizer, Minimized, Minimizer, OpId, Options, Verdict,
    Witness,
};

/// A recorded history and its [model](Object), ready to be checked for linearizability.
///
/// The generic search is instantiated in this crate, for the single type [`Object`]. A program that lets its
/// users choose the model therefore does not compile a search of its own.
///
/// ```
/// use quorate_consistency::{
///     Minimizer, Options, Verdict,
///     format::{Case, FailedCas, Format, Object, ObjectKind, Value, read},
/// };
///
/// let entries = read(
///     "{:process 1, :type :invoke, :f :write, :value 1}
///      {:process 1, :type :ok,     :f :write, :value 1}
///      {:process 2, :type :invoke, :f :read,  :value nil}
///      {:process 2, :type :ok,     :f :read,  :value 0}",
///     Format::Edn,
/// )?;
/// let kind = ObjectKind::named("register").expect("this is a built-in model");
/// let object = Object::new(kind, Some(&Value::Int(0)))?;
/// let case = Case::new(&object, &entries, FailedCas::NotDone)?;
///
/// let mut options = Options::default();
/// options.shortcuts = false; // Only the search finds the states in which the read would have to return.
/// let Verdict::Violation(found) = case.trial(options).run(1_000) else { panic!("the read is stale") };
/// let (called, returned) = case.ends(found.op).expect("the counterexample belongs to this history");
/// assert_eq!((called.line, returned.map(|entry| entry.line)), (3, Some(4)));
///
/// let explanation = case.explain(&found, 10).expect("the counterexample belongs to this history");
/// assert_eq!(explanation.headline(), "no order explains that `read` of process 2 returned 0");
/// assert_eq!(explanation.situations[0].holds, "the register holds 1");
/// assert_eq!(case.minimize(&Minimizer::default(), &found).kept.len(), 2);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct Case<'a> {
    object: &'a Object,
    entries: &'a [Entry],
    assembled: Assembled<ObjectOp, ObjectRet>,
}

impl<'a> Case<'a> {
    /// Builds the history from entries.
    ///
    /// # Errors
    /// Returns the line of the first entry that the model does not support, or that contradicts earlier
    /// entries.
    pub fn new(object: &'a Object, entries: &'a [Entry], failed_cas: FailedCas) -> Result<Self, FormatError> {
        Ok(Self { object, entries, assembled: assemble(object, entries, failed_cas)? })
    }

    /// The history.
    pub const fn history(&self) -> &History<ObjectOp, ObjectRet> {
        &self.assembled.history
    }

    /// The indexes of an operation's invocation and completion entries.
    pub fn places_of(&self, id: OpId) -> Option<(usize, Option<usize>)> {
        self.assembled.places_of(id)
    }

    /// An operation's invocation and completion entries.
    pub fn ends(&self, id: OpId) -> Option<(&'a Entry, Option<&'a Entry>)> {
        let (called, ended) = self.places_of(id)?;
        Some((self.entries.get(called)?, ended.and_then(|place| self.entries.get(place))))
    }

    /// Prepares a search for a linearization.
    pub fn trial(&self, options: Options) -> Trial<'_> {
        Trial(Linearizer::new(self.object, &self.assembled.history, options))
    }

    /// Verifies that the witness is a linearization of the history, independently of the search.
    ///
    /// # Errors
    /// Returns the first flaw.
    pub fn verify(&self, witness: &Witness) -> Result<(), Flaw> {
        witness.verify(self.object, &self.assembled.history)
    }

    /// Explains a violation in the notation of the recorded history, like [`Explanation::new`].
    pub fn explain(
        &self,
        found: &Counterexample<ObjectKey, ObjectState>,
        operations_max: usize,
    ) -> Option<Explanation> {
        let Self { object, entries, assembled } = self;
        let words = Noted { model: *object, entries, places: &assembled.places };
        Explanation::new(*object, &assembled.history, found, &words, operations_max)
    }

    /// Shrinks a violation, like [`Minimizer::minimize`].
    pub fn minimize(
        &self,
        minimizer: &Minimizer,
        found: &Counterexample<ObjectKey, ObjectState>,
    ) -> Minimized<ObjectOp, ObjectRet> {
        minimizer.minimize(self.object, &self.assembled.history, found)
    }
}

/// The linearizability search of a [`Case`]. It is deterministic, and can be resumed after any step.
#[derive(Debug)]
pub struct Trial<'a>(Linearizer<'a, Object>);

impl Trial<'_> {
    /// Searches for at most this many more steps. The verdict does not depend on how you divide the steps
    /// among calls. After [`Verdict::Ok`] or [`Verdict::Violation`] it no longer changes.
    pub fn run(&mut self, steps: u64) -> Verdict<ObjectKey, ObjectState> {
        self.0.run(steps)
    }

    /// How many steps the search has done.
    pub const fn steps(&self) -> u64 {
        self.0.steps()
    }
}
