use alloc::{collections::BTreeMap, format, vec::Vec};
use core::{
    hash::{Hash, Hasher},
    ops::Range,
};

use siphasher::sip::SipHasher13;
use thiserror::Error;

/// The steps of a saga, in stages. The steps of one stage run side by side.
///
/// ```
/// use quorate_txn::saga::{Plan, Step};
///
/// let trip = Plan::new("trip")
///     .stage([Step::undoable("flight"), Step::undoable("hotel")])
///     .stage([Step::pivot("pay").takes("flight").takes("hotel")])
///     .stage([Step::surely("mail")]);
/// assert_eq!(trip.validate(), Ok(()));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Plan {
    name: &'static str,
    steps: Vec<Step>,
    /// Where each stage ends.
    ends: Vec<usize>,
    /// The first mismatch among the types of the script that has made this plan. Not part of the fingerprint.
    pub(super) type_error: Option<PlanError>,
}

/// One step of a [`Plan`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Step {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) takes: Vec<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    Undoable,
    Pivot,
    Surely,
}

impl Step {
    const fn new(name: &'static str, kind: Kind) -> Self {
        Self { name, kind, takes: Vec::new() }
    }

    /// A step that can be undone.
    pub const fn undoable(name: &'static str) -> Self {
        Self::new(name, Kind::Undoable)
    }

    /// The step that decides: if it fails, all before it is undone; if it succeeds, all after it is done.
    pub const fn pivot(name: &'static str) -> Self {
        Self::new(name, Kind::Pivot)
    }

    /// A step after the pivot. It is repeated until it succeeds.
    pub const fn surely(name: &'static str) -> Self {
        Self::new(name, Kind::Surely)
    }

    /// Gives this step the result of one in an earlier stage. The other one is then undone only after this one.
    #[must_use]
    pub fn takes(mut self, step: &'static str) -> Self {
        self.takes.push(step);
        self
    }
}

impl Plan {
    /// A plan without steps. While sagas run, its steps must not change: give a changed plan a new name, and keep the old one.
    pub const fn new(name: &'static str) -> Self {
        Self { name, steps: Vec::new(), ends: Vec::new(), type_error: None }
    }

    /// Adds a stage, which begins when the one before is done.
    #[must_use]
    pub fn stage(mut self, steps: impl IntoIterator<Item = Step>) -> Self {
        self.steps.extend(steps);
        self.ends.push(self.steps.len());
        self
    }

    /// The plan's name.
    pub const fn name(&self) -> &'static str {
        self.name
    }

    /// The name of a step, by the number in a [`Key`](super::Key).
    pub fn step_name(&self, step: u32) -> Option<&'static str> {
        self.steps.get(step as usize).map(|step| step.name)
    }

    /// Checks that the steps fit together. For the plan of a script, that includes the types of their results.
    ///
    /// # Errors
    /// The first step that doesn't fit.
    pub fn validate(&self) -> Result<(), PlanError> {
        let (plan, mut earlier) = (self.name, BTreeMap::new());
        let mut has_pivot = false;
        for stage in 0..self.stages() {
            let steps = &self.steps[self.stage_of(stage)];
            if steps.is_empty() {
                return Err(PlanError::EmptyStage { plan, stage });
            }
            for step in steps {
                let name = step.name;
                let is_legal = match step.kind {
                    Kind::Undoable => !has_pivot,
                    Kind::Pivot => !has_pivot && steps.len() == 1,
                    Kind::Surely => has_pivot,
                };
                if !is_legal {
                    return Err(PlanError::Order { plan, step: name });
                }
                if let Some(takes) =
                    step.takes.iter().find(|takes| earlier.get(*takes).is_none_or(|at| *at == stage))
                {
                    return Err(PlanError::UnknownStep { plan, step: name, takes });
                }
                if earlier.insert(name, stage).is_some() {
                    return Err(PlanError::Twice { plan, step: name });
                }
            }
            has_pivot |= steps.iter().any(|step| step.kind == Kind::Pivot);
        }
        if self.steps.is_empty() {
            return Err(PlanError::EmptyStage { plan, stage: 0 });
        }
        self.type_error.clone().map_or(Ok(()), Err)
    }

    pub(super) fn stages(&self) -> usize {
        self.ends.len()
    }

    /// The steps of a stage.
    pub(super) fn stage_of(&self, stage: usize) -> Range<usize> {
        let begin = stage.checked_sub(1).map_or(0, |before| self.ends[before]);
        begin..self.ends[stage]
    }

    pub(super) fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// Tells this plan from another one of the same name. Journals store it, so it is the same on every platform.
    pub(super) fn fingerprint(&self) -> u64 {
        let mut hasher = SipHasher13::new();
        for (stage, step) in (0..self.stages())
            .flat_map(|stage| self.steps[self.stage_of(stage)].iter().map(move |step| (stage, step)))
        {
            let kind = match step.kind {
                Kind::Undoable => 0_u8,
                Kind::Pivot => 1,
                Kind::Surely => 2,
            };
            hasher.write(&(stage as u64).to_le_bytes());
            hasher.write_u8(kind);
            for text in core::iter::once(&step.name).chain(&step.takes) {
                hasher.write(&(text.len() as u64).to_le_bytes());
                hasher.write(text.as_bytes());
            }
        }
        hasher.finish()
    }
}

/// A valid plan with what is looked up often.
#[derive(Clone, Debug)]
pub(super) struct Shape {
    pub(super) plan: Plan,
    pub(super) fingerprint: u64,
    /// For each step those whose results it takes.
    pub(super) takes: Vec<Vec<usize>>,
}

impl Shape {
    pub(super) fn new(plan: &Plan) -> Self {
        let places: BTreeMap<_, _> =
            plan.steps.iter().enumerate().map(|(place, step)| (step.name, place)).collect();
        let takes = plan
            .steps
            .iter()
            .map(|step| step.takes.iter().filter_map(|name| places.get(name).copied()).collect());
        Self { fingerprint: plan.fingerprint(), takes: takes.collect(), plan: plan.clone() }
    }
}

/// Why a plan is invalid.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
pub enum PlanError {
    /// A stage has no steps, or the plan has no stages.
    #[error("plan {plan}: stage {stage} has no steps")]
    EmptyStage {
        /// The plan.
        plan: &'static str,
        /// The stage, from 0.
        stage: usize,
    },
    /// A name stands for two steps.
    #[error("plan {plan}: there are two steps {step}")]
    Twice {
        /// The plan.
        plan: &'static str,
        /// The name.
        step: &'static str,
    },
    /// An undoable step stands after the pivot, a step that is repeated before it, or the pivot is not alone.
    #[error(
        "plan {plan}: step {step} is out of order: undoable steps, then one pivot in a stage of its own, then steps that surely succeed"
    )]
    Order {
        /// The plan.
        plan: &'static str,
        /// The step.
        step: &'static str,
    },
    /// A step takes the result of one that is in no earlier stage.
    #[error("plan {plan}: step {step} takes the result of {takes}, which is in no earlier stage")]
    UnknownStep {
        /// The plan.
        plan: &'static str,
        /// The step.
        step: &'static str,
        /// The missing one.
        takes: &'static str,
    },
    /// A step of a script would read the result of another step as a different value.
    #[error(
        "plan {plan}: step {step} expects {expects}, which does not match the result of step {takes} ({returns})"
    )]
    #[non_exhaustive]
    TypeMismatch {
        /// The plan.
        plan: &'static str,
        /// The step that takes the result.
        step: &'static str,
        /// The name of the type that its function expects.
        expects: &'static str,
        /// The step that returns the result.
        takes: &'static str,
        /// The name of the result's type.
        returns: &'static str,
    },
    /// The function of a step expects more results than the step takes.
    #[error(
        "plan {plan}: step {step} expects {expects}, but a `takes` is missing{}",
        .candidate.map(|name| format!("; the result of step {name} would match")).unwrap_or_default()
    )]
    #[non_exhaustive]
    MissingTakes {
        /// The plan.
        plan: &'static str,
        /// The step.
        step: &'static str,
        /// The name of the type that its function expects.
        expects: &'static str,
        /// An earlier step whose result would match.
        candidate: Option<&'static str>,
    },
}
