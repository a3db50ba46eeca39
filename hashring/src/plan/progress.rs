//! The progress of a plan.

use alloc::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    vec,
    vec::Vec,
};

use super::{
    Plan,
    change::Change,
    fingerprint::Fingerprint,
    regions::Region,
    schedule::{Action, Step},
};

/// The stage of each move of a plan. This is plain data: store it whenever a step starts or ends, and another
/// process can resume the plan. The guide has [an example](crate::guide#resume-a-plan-after-a-crash).
///
/// In deserialized progress, the steps that were running count as interrupted. A schedule offers them again, unless
/// you report their end first.
///
/// Delete it when the plan is done: if the same change is made again later, its plan has the same fingerprint.
#[derive(Clone, Debug, Eq)]
pub struct Progress {
    pub(super) plan: Fingerprint,
    /// One per move.
    pub(super) stages: Vec<Stage>,
    /// Number of failed steps per move.
    pub(super) failures: BTreeMap<u32, u32>,
    /// The moves whose step was running when this was deserialized, and has neither ended nor started again. They keep
    /// their stages, so that a copy from a snapshot stays equal to its original if both get the same reports.
    pub(super) interrupted: BTreeSet<u32>,
}

/// Compares what is serialized.
impl PartialEq for Progress {
    fn eq(&self, other: &Self) -> bool {
        let Self { plan, stages, failures, interrupted: _ } = self;
        *plan == other.plan && *stages == other.stages && *failures == other.failures
    }
}

/// The stage of a move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Stage {
    /// Not started.
    Waiting,
    /// The new replica is being created.
    Adding,
    /// The new replica exists, and so does the old one.
    Added,
    /// Dropping the old replica was started, but failed. The replica no longer counts as
    /// complete.
    Fading,
    /// The old replica is being dropped.
    Dropping,
    /// The move is finished.
    Done,
}

/// The progress belongs to another plan, or is impossible for this one; nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the progress belongs to plan {progress}, not to {plan}")]
pub struct OtherPlan {
    /// The fingerprint of this plan.
    pub plan: Fingerprint,
    /// The plan that the progress belongs to.
    pub progress: Fingerprint,
}

/// A step cannot start or end; nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StepError {
    /// The plan has no such move.
    #[error("the plan has only {moves} moves")]
    NoSuchMove {
        /// The number of moves.
        moves: u32,
    },
    /// The step is not the next one of its move.
    #[error("the move is {stage:?}")]
    OutOfTurn {
        /// The stage of the move.
        stage: Stage,
    },
}

impl<R: Region> Plan<R> {
    /// The nodes that have a complete replica of the region of this change, without replicas that are being
    /// dropped. Dead nodes are listed too. `None` if there is no such change.
    ///
    /// # Errors
    ///
    /// The progress belongs to another plan.
    pub fn live(&self, progress: &Progress, change: usize) -> Result<Option<Vec<Arc<str>>>, OtherPlan> {
        progress.check(self)?;

        let Some(first) = self.moves.first_of(change) else { return Ok(None) };
        let stages = progress.stages.get(first..).unwrap_or_default();
        Ok(self.changes.get(change).map(|change| change.live(stages)))
    }
}

impl<R: Region> Change<R> {
    fn live(&self, stages: &[Stage]) -> Vec<Arc<str>> {
        let mut live = self.old.clone();
        for (step, &stage) in self.moves().zip(stages) {
            if stage >= Stage::Added {
                live.extend(step.to);
            }
            if stage >= Stage::Fading {
                live.retain(|name| Some(name) != step.from.as_ref());
            }
        }
        live
    }
}

impl Progress {
    /// The progress of a plan that has not been started.
    pub fn new<R: Region>(plan: &Plan<R>) -> Self {
        Self {
            plan: plan.fingerprint(),
            stages: vec![Stage::Waiting; plan.move_count() as usize],
            failures: BTreeMap::new(),
            interrupted: BTreeSet::new(),
        }
    }

    /// The plan that this progress belongs to.
    pub const fn plan(&self) -> Fingerprint {
        self.plan
    }

    /// The stage of a move.
    pub fn stage(&self, number: u32) -> Option<Stage> {
        self.stages.get(number as usize).copied()
    }

    /// The number of finished moves.
    pub fn done(&self) -> usize {
        self.stages.iter().filter(|&&stage| stage == Stage::Done).count()
    }

    /// The number of all moves.
    pub fn len(&self) -> usize {
        self.stages.len()
    }

    /// Whether the plan has no moves.
    pub fn is_empty(&self) -> bool {
        self.stages.is_empty()
    }

    /// Whether all moves are done.
    pub fn is_done(&self) -> bool {
        self.done() == self.len()
    }

    /// The moves with failed steps, and the number of failures.
    pub fn failures(&self) -> impl Iterator<Item = (u32, u32)> {
        self.failures.iter().map(|(&number, &times)| (number, times))
    }

    /// Records that a step starts.
    ///
    /// # Errors
    ///
    /// See [`StepError`]; nothing has changed.
    pub fn start<R>(&mut self, step: &Step<R>) -> Result<(), StepError> {
        let next = match step.action {
            Action::Add => Stage::Adding,
            Action::Drop => Stage::Dropping,
        };
        if self.stage(step.number) == Some(next) && self.interrupted.contains(&step.number) {
            self.interrupted.remove(&step.number);
            return Ok(());
        }

        let may = |stage| match step.action {
            Action::Add => stage == Stage::Waiting,
            Action::Drop => {
                matches!(stage, Stage::Added | Stage::Fading) || (stage == Stage::Waiting && step.is_whole)
            }
        };
        self.advance(step.number, may, next)
    }

    /// Records that a started step has succeeded.
    ///
    /// # Errors
    ///
    /// See [`StepError`]; nothing has changed.
    pub fn finish<R>(&mut self, step: &Step<R>) -> Result<(), StepError> {
        let (now, next) = match step.action {
            Action::Add if step.is_whole => (Stage::Adding, Stage::Done),
            Action::Add => (Stage::Adding, Stage::Added),
            Action::Drop => (Stage::Dropping, Stage::Done),
        };
        self.advance(step.number, |stage| stage == now, next)
    }

    /// Records that a started step has failed. It will be offered again.
    ///
    /// # Errors
    ///
    /// See [`StepError`]; nothing has changed.
    pub fn fail<R>(&mut self, step: &Step<R>) -> Result<(), StepError> {
        let (now, next) = match step.action {
            Action::Add => (Stage::Adding, Stage::Waiting),
            Action::Drop => (Stage::Dropping, Stage::Fading),
        };
        self.advance(step.number, |stage| stage == now, next)?;

        let times = self.failures.entry(step.number).or_default();
        *times = times.saturating_add(1);
        Ok(())
    }

    /// The stages from which a schedule continues: each interrupted step has to start again.
    pub(super) fn stages_to_resume(&self) -> Cow<'_, [Stage]> {
        let mut stages = Cow::from(&self.stages);
        for &number in &self.interrupted {
            if let Some(stage) = stages.to_mut().get_mut(number as usize) {
                *stage = if *stage == Stage::Adding { Stage::Waiting } else { Stage::Fading };
            }
        }
        stages
    }

    fn advance(&mut self, number: u32, may: impl Fn(Stage) -> bool, next: Stage) -> Result<(), StepError> {
        let moves = u32::try_from(self.stages.len()).unwrap_or(u32::MAX);
        let stage = self.stages.get_mut(number as usize).ok_or(StepError::NoSuchMove { moves })?;
        if !may(*stage) {
            return Err(StepError::OutOfTurn { stage: *stage });
        }

        *stage = next;
        self.interrupted.remove(&number);
        Ok(())
    }

    pub(super) fn check<R: Region>(&self, plan: &Plan<R>) -> Result<(), OtherPlan> {
        let is_same_plan = self.plan == plan.fingerprint || Some(self.plan) == plan.unkeyed;
        if is_same_plan && self.stages.len() == plan.move_count() as usize {
            return Ok(());
        }
        Err(self.mismatch(plan))
    }

    pub(super) const fn mismatch<R>(&self, plan: &Plan<R>) -> OtherPlan {
        OtherPlan { plan: plan.fingerprint, progress: self.plan }
    }
}
