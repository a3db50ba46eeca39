use core::fmt;

use super::{Scope, action::Action};

/// The result of model checking. It depends only on the subject and the scope.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Exploration {
    /// The scope that was searched.
    pub scope: Scope,
    /// How many different states were visited.
    pub states: u64,
    /// How many actions were tried, whether they led to a new state or not.
    pub transitions: u64,
    /// How many distinct states of individual nodes were seen.
    pub node_states: u64,
    /// The search has tried all traces of up to this many actions. If it is [complete](Self::closed), there
    /// are no longer ones.
    pub depth: u32,
    /// Whether the search is complete: it visited every state in the scope. Otherwise it reached the state
    /// limit or found a violation.
    pub closed: bool,
    /// How often each kind of action was tried.
    pub coverage: Coverage,
    /// A shortest trace that violates an invariant, if there is one.
    pub counterexample: Option<Counterexample>,
}

impl Exploration {
    /// Returns the report if all invariants hold in every state of the scope.
    ///
    /// # Errors
    /// Returns the report if an invariant is violated, or if the search did not visit every state.
    pub fn proven(self) -> Result<Self, Box<Self>> {
        if self.closed { Ok(self) } else { Err(Box::new(self)) }
    }
}

impl core::error::Error for Exploration {}

impl fmt::Display for Exploration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { scope, states, transitions, node_states, depth, closed, coverage, counterexample } = self;
        writeln!(f, "scope: {scope}")?;

        let verdict = match counterexample {
            Some(_) => "broken",
            None if *closed => "closed",
            None => "capped",
        };

        writeln!(
            f,
            "{verdict}: {states} states, {transitions} transitions, depth {depth}, {node_states} node states"
        )?;
        coverage.fmt(f)?;
        counterexample.as_ref().map_or(Ok(()), |counterexample| counterexample.fmt(f))
    }
}

/// A violated invariant, and a shortest trace that violates it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counterexample {
    /// The violation.
    pub breach: Breach,
    /// The number of actions in the trace.
    pub actions: u32,
    /// The trace as text: the input and the effects of each step.
    #[doc(alias = "trace")]
    pub play: Vec<String>,
}

impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}, after {} actions", self.breach, self.actions)?;
        self.play.iter().try_for_each(|line| writeln!(f, "  {line}"))
    }
}

/// An invariant violation found by model checking.
#[doc(alias = "violation")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Breach {
    /// The name of the invariant.
    pub invariant: &'static str,
    /// How it is violated.
    pub why: String,
}

impl Breach {
    /// Creates a violation of `invariant`.
    pub fn new(invariant: &'static str, why: impl Into<String>) -> Self {
        Self { invariant, why: why.into() }
    }
}

impl core::error::Error for Breach {}

impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.why)
    }
}

macro_rules! coverage {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// How often each kind of action was tried.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct Coverage { $($(#[$doc])* pub $name: u64,)* }

        impl Coverage {
            /// Names and counts, in the order of declaration.
            pub fn iter(&self) -> impl Iterator<Item = (&'static str, u64)> {
                [$((stringify!($name), self.$name),)*].into_iter()
            }
        }
    };
}

coverage! {
    /// Messages delivered.
    delivered,
    /// Messages delivered that stayed in flight.
    duplicated,
    /// Messages dropped.
    dropped,
    /// Wakes that a state machine requested immediately.
    woken_at_once,
    /// Timers that expired.
    deadlines,
    /// Acknowledgements of records.
    persisted,
    /// Client commands submitted.
    commands,
    /// Commands and timers of applications.
    answered,
    /// Crashes that lost nothing.
    crashes_losing_nothing,
    /// Crashes that lost records.
    crashes_losing_records,
    /// Delayed wakes and syncs.
    delayed,
}

impl Coverage {
    /// Counts an action. For a crash, `unsynced` is the number of unsynced records that the node had.
    pub(super) const fn count(&mut self, action: Action, unsynced: usize) {
        let count = match action {
            Action::Deliver { .. } => &mut self.delivered,
            Action::Copy { .. } => &mut self.duplicated,
            Action::Drop { .. } => &mut self.dropped,
            Action::Wake { immediately: true, .. } => &mut self.woken_at_once,
            Action::Wake { immediately: false, .. } => &mut self.deadlines,
            Action::Persisted { .. } => &mut self.persisted,
            Action::Submit { .. } => &mut self.commands,
            Action::Answer { .. } => &mut self.answered,
            Action::Crash { kept, .. } if kept as usize == unsynced => &mut self.crashes_losing_nothing,
            Action::Crash { .. } => &mut self.crashes_losing_records,
            Action::Delay { .. } => &mut self.delayed,
        };
        *count += 1;
    }
}

impl fmt::Display for Coverage {
    /// Prints one `name count` per line. The last line lists everything that never happened.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, count) in self.iter().filter(|(_, count)| *count > 0) {
            writeln!(f, "  {name:<24}{count:>14}")?;
        }
        let never: Vec<_> = self.iter().filter(|(_, count)| *count == 0).map(|(name, _)| name).collect();
        if never.is_empty() { Ok(()) } else { writeln!(f, "  never: {}", never.join(", ")) }
    }
}
