//! A valid plan, prepared for its sagas.

use alloc::{collections::BTreeMap, sync::Arc, vec::Vec};
use core::hash::{Hash, Hasher};

use super::plan::{Plan, PlanError};

/// The sagas of a fixed plan share one. A saga with a generated plan has its own, which is freed when it
/// ends.
#[derive(Debug)]
pub(super) struct CompiledPlan {
    pub(super) plan: Plan,
    pub(super) fingerprint: u64,
    /// The lowest `running_max` of each step name that has one.
    pub(super) limits: BTreeMap<&'static str, usize>,
    /// The steps of each name, by index.
    named: BTreeMap<&'static str, Vec<usize>>,
}

impl CompiledPlan {
    pub(super) fn new(plan: Plan) -> Self {
        let mut named = BTreeMap::<_, Vec<_>>::new();
        for (position, step) in plan.steps().iter().enumerate() {
            named.entry(step.name).or_default().push(position);
        }
        for positions in named.values_mut() {
            positions.sort_unstable_by_key(|position| plan.steps()[*position].index);
        }
        Self { fingerprint: plan.fingerprint(), limits: lowest_limits(&plan), named, plan }
    }

    /// The plan of a saga with this input.
    pub(super) fn for_input(self: &Arc<Self>, input: &[u8]) -> Result<Arc<Self>, PlanError> {
        match self.plan.generate(input)? {
            Some(plan) => Ok(Arc::new(Self::new(plan))),
            None => Ok(Arc::clone(self)),
        }
    }

    /// The steps whose results this one takes.
    pub(super) fn takes(&self, step: usize) -> impl Iterator<Item = usize> {
        self.plan.steps()[step].takes.iter().filter_map(|name| self.named.get(name)).flatten().copied()
    }

    /// All steps, by name and index.
    pub(super) fn all(&self) -> impl Iterator<Item = usize> {
        self.named.values().flatten().copied()
    }
}

fn lowest_limits(plan: &Plan) -> BTreeMap<&'static str, usize> {
    let mut limits = BTreeMap::new();
    for step in plan.steps() {
        let Some(limit) = step.running_max else { continue };
        let lowest = limits.entry(step.name).or_insert(limit);
        *lowest = limit.min(*lowest);
    }
    limits
}

impl Hash for CompiledPlan {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.plan.name(), self.fingerprint).hash(hasher);
    }
}
