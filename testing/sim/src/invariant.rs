use quorate_machine::{Input, InputOf, NodeId, Tag, Ticket, Time};

use crate::{
    fault::NodeSet,
    history::History,
    node::Node,
    plan::Plan,
    report::Verdict,
    subject::{EffectOf, OpOf, Subject},
};

/// A property that must always hold. An invariant may keep state, since each run creates its own.
pub trait Invariant<S: Subject> {
    /// The name, which appears in verdicts. `shrink` also uses it to compare failures.
    fn name(&self) -> &'static str;

    /// Shows the input of a node's next step, such as the message that it is about to receive.
    fn before(&mut self, _node: NodeId, _input: &InputOf<S::Machine>) {}

    /// Checks the cluster after one step of one node. The node's application has received the events, but the
    /// messages have not left and the records are not on disk yet.
    ///
    /// # Errors
    /// Returns how the invariant is violated.
    fn after(&mut self, _view: &View<'_, S>, _step: &Step<'_, S>) -> Result<(), String> {
        Ok(())
    }

    /// The liveness check: whether the healed nodes (the [core](Subject::core)) have recovered. This is
    /// called repeatedly, and only the last result counts.
    ///
    /// # Errors
    /// Returns what is missing. The verdict is then [`Stuck`](crate::Verdict::Stuck).
    fn at_rest(&mut self, _view: &View<'_, S>) -> Result<(), String> {
        Ok(())
    }

    /// Checks the whole run, typically its history, after it has ended.
    ///
    /// # Errors
    /// Returns how the invariant is violated, or why the check could not decide.
    fn at_end(&mut self, _view: &View<'_, S>) -> Result<(), Objection> {
        Ok(())
    }
}

/// Creates an invariant from a closure that is called after every step.
pub fn invariant<S: Subject>(
    name: &'static str,
    check: impl FnMut(&View<'_, S>, &Step<'_, S>) -> Result<(), String> + 'static,
) -> Box<dyn Invariant<S>> {
    Box::new(Check { name, check })
}

struct Check<F> {
    name: &'static str,
    check: F,
}

impl<S: Subject, F: FnMut(&View<'_, S>, &Step<'_, S>) -> Result<(), String>> Invariant<S> for Check<F> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn after(&mut self, view: &View<'_, S>, step: &Step<'_, S>) -> Result<(), String> {
        (self.check)(view, step)
    }
}

/// The error of [`Invariant::at_end`]: a violation, or an undecided check. A `String` converts to a
/// violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Objection {
    why: String,
    explanation: Option<String>,
    /// Whether the check has found a violation, instead of being undecided.
    is_known: bool,
}

impl Objection {
    /// The invariant is violated.
    pub fn violated(why: impl Into<String>) -> Self {
        Self { why: why.into(), explanation: None, is_known: true }
    }

    /// The check could not decide. The run has neither passed nor failed.
    pub fn undecided(why: impl Into<String>) -> Self {
        Self { why: why.into(), explanation: None, is_known: false }
    }

    /// Adds a multi-line explanation, which the report shows with its verdict.
    #[must_use]
    pub fn explained(self, explanation: impl Into<String>) -> Self {
        Self { explanation: Some(explanation.into()), ..self }
    }

    /// The reason in one sentence.
    pub fn why(&self) -> &str {
        &self.why
    }

    /// The long explanation, if there is one.
    pub fn explanation(&self) -> Option<&str> {
        self.explanation.as_deref()
    }

    /// Whether the invariant is certainly violated.
    pub const fn is_violation(&self) -> bool {
        self.is_known
    }

    pub(crate) fn into_parts(self) -> (String, Option<String>) {
        (self.why, self.explanation)
    }
}

impl From<String> for Objection {
    fn from(why: String) -> Self {
        Self::violated(why)
    }
}

/// Watches a run, for statistics, logs or another tool's trace. A run has at most one observer, set with
/// [`Run::observed`](crate::Run::observed).
pub trait Observer<S: Subject> {
    /// Called after each step of a node, like [`Invariant::after`].
    fn after(&mut self, view: &View<'_, S>, step: &Step<'_, S>);

    /// Called once, when the run is over.
    fn at_end(&mut self, _view: &View<'_, S>, _verdict: &Verdict) {}
}

/// A read-only view of the cluster.
#[derive(Debug)]
pub struct View<'a, S: Subject> {
    pub(crate) nodes: &'a [Node<S>],
    pub(crate) history: &'a History<OpOf<S>>,
    pub(crate) plan: &'a Plan,
    pub(crate) now: Time,
    pub(crate) core: NodeSet,
}

impl<'a, S: Subject> View<'a, S> {
    /// All nodes in ascending order, including those that are down.
    pub const fn nodes(&self) -> &'a [Node<S>] {
        self.nodes
    }

    /// One node.
    pub fn node(&self, id: NodeId) -> Option<&'a Node<S>> {
        let at = usize::try_from(id.0).ok()?.checked_sub(1)?;
        self.nodes.get(at)
    }

    /// The history that the applications recorded.
    pub const fn history(&self) -> &'a History<OpOf<S>> {
        self.history
    }

    /// The plan of the run.
    pub const fn plan(&self) -> &'a Plan {
        self.plan
    }

    /// The global virtual time. The nodes' own clocks may differ from it.
    pub const fn now(&self) -> Time {
        self.now
    }

    /// The healed nodes. The set is empty during the safety phase.
    pub const fn core(&self) -> NodeSet {
        self.core
    }
}

/// One step of one node.
#[derive(Debug)]
pub struct Step<'a, S: Subject> {
    /// The node.
    pub node: NodeId,
    /// The time on the node's own clock.
    pub local: Time,
    /// The kind of its input.
    pub kind: StepKind,
    /// Its effects.
    pub effects: &'a [EffectOf<S>],
}

/// The kind of a node's input, without the contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StepKind {
    /// No input: the state machine has just started or restarted.
    Started,
    /// A message from this node.
    Receive(NodeId),
    /// A command.
    Submit(Tag),
    /// A sync acknowledgement.
    Persisted(Ticket),
    /// A wake.
    Wake,
}

impl StepKind {
    pub(crate) const fn of<M, C>(input: &Input<M, C>) -> Self {
        match input {
            Input::Receive { from, .. } => Self::Receive(*from),
            Input::Submit { tag, .. } => Self::Submit(*tag),
            Input::Persisted(ticket) => Self::Persisted(*ticket),
            Input::Wake => Self::Wake,
        }
    }

    /// The input as a number for the fingerprint. The three lowest bits are its kind.
    pub(crate) const fn word(self) -> u64 {
        match self {
            Self::Started => 0,
            Self::Receive(from) => (from.0 << 3) | 1,
            Self::Submit(tag) => (tag.0 << 3) | 2,
            Self::Persisted(ticket) => (ticket.0 << 3) | 3,
            Self::Wake => 4,
        }
    }
}
