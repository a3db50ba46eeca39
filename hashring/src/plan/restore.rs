//! Restores and checks plans and progress.

use alloc::{collections::BTreeSet, sync::Arc, vec::Vec};

use super::{Change, Fingerprint, Fraction, MoveNumbers, Plan, Progress, Region, Stage};

/// The parts of a plan besides its changes.
#[derive(Clone, Copy)]
pub(crate) struct Parts {
    pub(crate) old: Fingerprint,
    pub(crate) new: Fingerprint,
    pub(crate) all: u128,
    pub(crate) unavoidable: u128,
    pub(crate) minimum: Fraction,
}

impl<R: Region> Plan<R> {
    pub(crate) const fn parts(&self) -> Parts {
        let Self { old, new, all, unavoidable, minimum, .. } = *self;
        Parts { old, new, all, unavoidable, minimum }
    }

    /// Restores a plan; `None` if the parts do not fit together. Only the fingerprints say which tables it
    /// belongs to.
    pub(crate) fn restored(parts: Parts, changes: Vec<Change<R>>) -> Option<Self> {
        let Parts { old, new, all, unavoidable, minimum } = parts;
        let moves = MoveNumbers::of(&changes)?;
        let fingerprint = Fingerprint::of_plan(old, new, &changes);
        let plan = Self { old, new, all, unavoidable, minimum, changes, moves, fingerprint, unkeyed: None };

        let made = plan.created();
        let is_valid = R::are_in_order(&plan.changes.iter().map(Change::region).collect::<Vec<_>>())
            && plan.all >= made
            && made >= plan.unavoidable
            && plan.minimum <= Fraction::new(1, 1);
        is_valid.then_some(plan)
    }
}

impl<R> Change<R> {
    /// Restores a change; `None` if both lists are equal, or if one has a node twice.
    pub(crate) fn restored(region: R, old: Vec<Arc<str>>, new: Vec<Arc<str>>) -> Option<Self> {
        let is_distinct = |names: &[Arc<str>]| BTreeSet::from_iter(names).len() == names.len();
        let is_valid = old != new && is_distinct(&old) && is_distinct(&new);
        is_valid.then_some(Self { region, old, new })
    }
}

impl Progress {
    pub(crate) fn stages(&self) -> &[Stage] {
        &self.stages
    }

    /// Restores progress, and marks its running steps as interrupted; `None` if the parts do not fit together.
    pub(crate) fn restored(plan: Fingerprint, stages: Vec<Stage>, failures: Vec<(u32, u32)>) -> Option<Self> {
        let is_rising = failures.is_sorted_by(|(a, _), (b, _)| a < b);
        let is_valid = failures.iter().all(|&(number, times)| (number as usize) < stages.len() && times > 0);
        if !is_rising || !is_valid {
            return None;
        }

        let mut interrupted = BTreeSet::new();
        for (number, stage) in (0..).zip(&stages) {
            if matches!(stage, Stage::Adding | Stage::Dropping) {
                interrupted.insert(number);
            }
        }
        Some(Self { plan, stages, failures: failures.into_iter().collect(), interrupted })
    }
}
