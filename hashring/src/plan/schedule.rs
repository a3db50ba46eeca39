//! Schedules: which moves of a plan run at the same time.
//!
//! A *move* takes one replica to another node. The caller executes it as up to two *steps*: it adds the new
//! replica, and then drops the old one. A *task* is a move with what the schedule has decided about it.

use alloc::{collections::BTreeMap, sync::Arc, vec, vec::Vec};
use core::cmp::Reverse;

use super::{
    Plan,
    holders::{Holders, Substitutes},
    progress::{OtherPlan, Progress, Stage},
    regions::Region,
};

/// Throttling limits for concurrent steps. Only the creation of replicas counts; dropping a replica is free.
#[doc(alias = "Throttle")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct MoveLimits {
    /// The maximum number of replicas that are read from one node. Default: 1.
    pub per_source: u32,
    /// The maximum number of replicas that are written to one node. Default: 1.
    pub per_target: u32,
    /// The maximum number of replicas in total. Default: no limit.
    pub in_all: u32,
    /// The maximum total size of the replicas, in the unit in which the caller states the sizes of regions. A
    /// larger region moves alone. Default: no limit.
    pub size_in_all: u64,
}

impl Default for MoveLimits {
    fn default() -> Self {
        Self { per_source: 1, per_target: 1, in_all: u32::MAX, size_in_all: u64::MAX }
    }
}

impl MoveLimits {
    pub(crate) const fn check(&self) -> Result<(), MoveLimitsError> {
        if self.per_source == 0 || self.per_target == 0 || self.in_all == 0 || self.size_in_all == 0 {
            return Err(MoveLimitsError);
        }
        Ok(())
    }
}

/// A limit is 0, so nothing would ever move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a move limit must not be 0")]
pub struct MoveLimitsError;

/// Why [`Schedule::without_sources`] cannot schedule a plan.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ScheduleError {
    /// A limit is 0.
    #[error(transparent)]
    Limits(#[from] MoveLimitsError),
    /// No change of the plan has a node of this name, before or after.
    #[error("the dead node {name:?} takes no part in the plan; correct its name, or leave it out")]
    UnknownNode {
        /// The name.
        name: Arc<str>,
    },
}

/// What a step does with a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Action {
    /// Create it.
    Add,
    /// Drop it. If its node is permanently gone, report the step as finished.
    Drop,
}

/// A step of a plan. Execute it idempotently: after a crash, it is unknown whether a started step completed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step<R> {
    /// The number of the plan's move that the step belongs to, from 0.
    pub number: u32,
    /// What to do.
    pub action: Action,
    /// The region.
    pub region: R,
    /// The node on which the replica is created or dropped.
    pub node: Arc<str>,
    /// For a new replica, the node to read the data from: the one that will lose its replica, if there is
    /// one. A failure does not change it: see [`Schedule::without_sources`]. `None` if no node has the region
    /// yet.
    pub source: Option<Arc<str>>,
    /// Whether the step completes its move.
    pub(super) is_whole: bool,
}

/// The moves of a plan, scheduled within limits.
///
/// At most one step per region runs at a time, and a replica is dropped only when its replacement exists. So
/// the number of complete replicas of a region never falls below the smaller of the old and new numbers, and
/// exceeds the larger by at most one. This holds for any order of the steps within a wave, even if some of
/// them fail.
///
/// A placement rule holds before and after the plan, but not always during it: if several replicas of a
/// region move, the region may be in fewer zones for a while. To avoid that, change the nodes of one zone per
/// plan.
#[derive(Clone, Debug)]
pub struct Schedule<'a, R> {
    plan: &'a Plan<R>,
    limits: MoveLimits,
    tasks: Vec<Task>,
    /// The order in which tasks are considered.
    order: Vec<u32>,
    names: Vec<Arc<str>>,
}

/// A move. Nodes are positions in [`Schedule::names`].
#[derive(Clone, Debug)]
struct Task {
    /// The position of its region among the changes of the plan.
    change: usize,
    from: Option<u32>,
    to: Option<u32>,
    source: Option<u32>,
    /// Whether the drop is safe despite the dead nodes. If not, the move never finishes in this schedule.
    may_drop: bool,
    size: u64,
}

impl Task {
    /// The number of steps: one to create a replica, and one to drop a replica.
    fn steps(&self) -> usize {
        self.to.iter().chain(&self.from).count()
    }

    fn allows(&self, stage: Stage) -> bool {
        match stage {
            Stage::Waiting | Stage::Done => true,
            Stage::Adding => self.to.is_some(),
            Stage::Added => self.to.is_some() && self.from.is_some(),
            Stage::Fading | Stage::Dropping => self.from.is_some(),
        }
    }

    /// The next action; `None` if a step is running or the move is finished.
    fn next(&self, stage: Stage) -> Option<Action> {
        match stage {
            Stage::Waiting if self.to.is_some() => Some(Action::Add),
            Stage::Waiting | Stage::Added | Stage::Fading => Some(Action::Drop),
            Stage::Adding | Stage::Dropping | Stage::Done => None,
        }
    }
}

/// The number of replicas that are read from a node and written to it.
#[derive(Clone, Copy, Default)]
struct Degree {
    reads: u32,
    writes: u32,
}

impl<'a, R: Region> Schedule<'a, R> {
    /// Schedules the moves of a plan. `size` returns the size of a region.
    ///
    /// # Errors
    ///
    /// A limit is 0.
    pub fn new(
        plan: &'a Plan<R>,
        limits: MoveLimits,
        size: impl Fn(&R) -> u64,
    ) -> Result<Self, MoveLimitsError> {
        limits.check()?;
        Ok(Self::build(plan, limits, size, &[]))
    }

    /// Like [`Schedule::new`], but reads from other replicas instead of the `dead` nodes. A region that has
    /// no other replica keeps its dead source. The progress of any schedule of the same plan stays valid.
    ///
    /// The other replica may lack what only some replicas have. After quorum writes, repair the region from
    /// all its [live](Plan::live) replicas; with erasure coding, compute the lost fragment.
    ///
    /// The schedule does not drop a replica whose replacement is on a dead node. If the replication factor falls,
    /// it drops no live replica of a region whose nodes in the new table are all dead. Such a move waits, with the
    /// later ones of its region, and [`Schedule::waves`] ends without them.
    /// To [finish the plan](crate::guide#if-the-dead-node-is-in-the-new-table), restore the node, and continue
    /// with a schedule that does not name it.
    ///
    /// # Errors
    ///
    /// A limit is 0, or no [change](Plan::changes) has one of the `dead` nodes. That is probably a misspelled name,
    /// which would protect nothing.
    pub fn without_sources(
        plan: &'a Plan<R>,
        limits: MoveLimits,
        size: impl Fn(&R) -> u64,
        dead: &[impl AsRef<str>],
    ) -> Result<Self, ScheduleError> {
        limits.check()?;

        let dead: Vec<&str> = dead.iter().map(AsRef::as_ref).collect();
        for &name in &dead {
            let mut known = plan.changes().iter().flat_map(|change| change.old().iter().chain(change.new()));
            if !known.any(|known| **known == *name) {
                return Err(ScheduleError::UnknownNode { name: name.into() });
            }
        }
        Ok(Self::build(plan, limits, size, &dead))
    }

    fn build(plan: &'a Plan<R>, limits: MoveLimits, size: impl Fn(&R) -> u64, dead: &[&str]) -> Self {
        let mut schedule = Self { plan, limits, tasks: vec![], order: vec![], names: vec![] };
        let mut numbers: BTreeMap<Arc<str>, u32> = BTreeMap::new();
        // Numbers the nodes in the order in which they first appear.
        let mut number_of = |name: Arc<str>| {
            *numbers.entry(name).or_insert_with_key(|name| {
                schedule.names.push(Arc::clone(name));
                u32::try_from(schedule.names.len() - 1).unwrap_or(u32::MAX)
            })
        };

        let mut substitutes = Substitutes::new(dead);
        for (position, change) in plan.changes().iter().enumerate() {
            let size = size(change.region());
            let mut holders = Holders::before(change);
            for next in change.moves() {
                let preferred = holders.preferred_source(&next);
                let source = preferred.map(|preferred| substitutes.choose(preferred, &holders));
                let may_drop = holders.may_drop(&next, dead);
                holders.apply(&next);

                let task = Task {
                    change: position,
                    from: next.from.map(&mut number_of),
                    to: next.to.map(&mut number_of),
                    source: source.map(&mut number_of),
                    may_drop,
                    size,
                };
                schedule.tasks.push(task);
            }
        }

        schedule.prioritize();
        schedule
    }

    /// Sorts the moves: first those of the busiest nodes, which are the bottleneck, then the largest.
    fn prioritize(&mut self) {
        let degrees = self.degrees();
        let waves_needed = |node: Option<u32>| {
            let degree = node.and_then(|node| degrees.get(node as usize));
            self.waves_needed(degree.copied().unwrap_or_default())
        };
        let urgency = |task: &Task| (waves_needed(task.source).max(waves_needed(task.to)), task.size);

        let numbered = self.tasks.iter().zip(0..);
        let mut order: Vec<_> = numbered.map(|(task, number)| (Reverse(urgency(task)), number)).collect();
        order.sort_unstable();
        self.order = order.into_iter().map(|(_, number)| number).collect();
    }

    /// The plan.
    pub const fn plan(&self) -> &'a Plan<R> {
        self.plan
    }

    /// The steps that can start now, in addition to those that are running. Moves that have failed less often
    /// come first, so one that always fails does not use up the limits of its nodes.
    ///
    /// No capacity is reserved for a waiting move, so retries that always overlap can starve it. If several moves
    /// keep failing, regularly let all running steps end before you call this.
    ///
    /// Each call visits all moves. With a large plan, record all steps that have ended, and then call this once.
    ///
    /// # Errors
    ///
    /// The progress belongs to another plan, or is impossible.
    pub fn ready(&self, progress: &Progress) -> Result<Vec<Step<R>>, OtherPlan> {
        progress.check(self.plan)?;
        if !self.allows(&progress.stages) {
            return Err(progress.mismatch(self.plan));
        }

        let stages = progress.stages_to_resume();
        let failures = &progress.failures;
        if failures.is_empty() {
            return Ok(self.choose(&stages, &self.order));
        }

        let (mut failed, mut order): (Vec<u32>, Vec<u32>) =
            self.order.iter().partition(|number| failures.contains_key(number));
        failed.sort_by_cached_key(|number| failures.get(number));
        order.append(&mut failed);
        Ok(self.choose(&stages, &order))
    }

    /// Whether these stages are possible: the moves of each region are made one after the other.
    fn allows(&self, stages: &[Stage]) -> bool {
        let mut unfinished_change = None;
        for (task, &stage) in self.tasks.iter().zip(stages) {
            let is_blocked = unfinished_change == Some(task.change);
            if !task.allows(stage) || (is_blocked && stage != Stage::Waiting) {
                return false;
            }
            if stage != Stage::Done {
                unfinished_change = Some(task.change);
            }
        }
        true
    }

    /// Groups all steps into waves. The steps of a wave can run concurrently, in any order. A wave can start
    /// when the previous one is complete.
    pub fn waves(&self) -> Waves<'_, 'a, R> {
        Waves { schedule: self, stages: vec![Stage::Waiting; self.tasks.len()], order: self.order.clone() }
    }

    /// A lower bound for the number of waves that finish the plan: the steps of the busiest node, or of the
    /// region with the most steps.
    pub fn waves_min(&self) -> usize {
        let mut steps = vec![0_usize; self.plan.changes().len()];
        for task in &self.tasks {
            if let Some(steps) = steps.get_mut(task.change) {
                *steps += task.steps();
            }
        }
        let of_regions = steps.into_iter().max().unwrap_or(0);

        let adds = || self.tasks.iter().filter(|task| task.to.is_some());
        let of_all = u32::try_from(adds().count()).unwrap_or(u32::MAX).div_ceil(self.limits.in_all);
        let of_nodes = self.degrees().into_iter().map(|degree| self.waves_needed(degree)).max().unwrap_or(0);

        // After the last replica is created, the one that it replaces still has to be dropped.
        let mut waves = of_nodes.max(of_all) as usize;
        if of_all > 0 && adds().all(|task| task.from.is_some()) {
            waves += 1;
        }
        waves.max(of_regions)
    }

    fn degrees(&self) -> Vec<Degree> {
        let mut degrees = vec![Degree::default(); self.names.len()];
        for task in self.tasks.iter().filter(|task| task.to.is_some()) {
            count_transfer(&mut degrees, task);
        }
        degrees
    }

    /// The number of waves that such a node needs.
    fn waves_needed(&self, degree: Degree) -> u32 {
        let for_reads = degree.reads.div_ceil(self.limits.per_source);
        let for_writes = degree.writes.div_ceil(self.limits.per_target);
        for_reads.max(for_writes)
    }

    /// The steps that can start at these stages: greedily in this order, as far as the limits allow.
    fn choose(&self, stages: &[Stage], order: &[u32]) -> Vec<Step<R>> {
        // The moves of a region are made one after the other, so find the first unfinished one of each.
        let mut busy = InFlight::new(self);
        let mut current = vec![None; self.plan.changes().len()];
        for (number, (task, &stage)) in (0_u32..).zip(self.tasks.iter().zip(stages)) {
            if stage == Stage::Adding {
                busy.begin(task);
            }
            if stage == Stage::Done {
                continue;
            }
            if let Some(current) = current.get_mut(task.change) {
                current.get_or_insert(number);
            }
        }

        let mut steps = vec![];
        for &number in order {
            let Some(task) = self.tasks.get(number as usize) else { continue };
            let Some(&stage) = stages.get(number as usize) else { continue };
            if current.get(task.change) != Some(&Some(number)) {
                continue;
            }

            match task.next(stage) {
                Some(Action::Add) if busy.has_capacity(task, &self.limits) => {
                    busy.begin(task);
                    steps.extend(self.step(number, task, Action::Add));
                }
                Some(Action::Drop) if task.may_drop => steps.extend(self.step(number, task, Action::Drop)),
                Some(Action::Add | Action::Drop) | None => {}
            }
        }
        steps
    }

    fn step(&self, number: u32, task: &Task, action: Action) -> Option<Step<R>> {
        let name = |node: u32| self.names.get(node as usize).cloned();
        let (node, source) = match action {
            Action::Add => (task.to, task.source.and_then(name)),
            Action::Drop => (task.from, None),
        };
        Some(Step {
            number,
            action,
            region: self.plan.changes().get(task.change)?.region().clone(),
            node: name(node?)?,
            source,
            is_whole: task.from.is_none() || task.to.is_none(),
        })
    }
}

/// The steps that are running.
struct InFlight {
    degrees: Vec<Degree>,
    count: u32,
    size: u64,
}

impl InFlight {
    fn new<R>(schedule: &Schedule<'_, R>) -> Self {
        Self { degrees: vec![Degree::default(); schedule.names.len()], count: 0, size: 0 }
    }

    fn has_capacity(&self, task: &Task, limits: &MoveLimits) -> bool {
        let degree = |node: Option<u32>| self.degrees.get(node? as usize);
        let size = self.size.saturating_add(task.size);
        degree(task.source).is_none_or(|source| source.reads < limits.per_source)
            && degree(task.to).is_none_or(|target| target.writes < limits.per_target)
            && self.count < limits.in_all
            && (size <= limits.size_in_all || self.count == 0)
    }

    fn begin(&mut self, task: &Task) {
        count_transfer(&mut self.degrees, task);
        self.count += 1;
        self.size = self.size.saturating_add(task.size);
    }
}

fn count_transfer(degrees: &mut [Degree], task: &Task) {
    if let Some(source) = task.source.and_then(|node| degrees.get_mut(node as usize)) {
        source.reads += 1;
    }
    if let Some(target) = task.to.and_then(|node| degrees.get_mut(node as usize)) {
        target.writes += 1;
    }
}

/// Iterates over the waves of a plan: see [`Schedule::waves`].
#[derive(Clone, Debug)]
pub struct Waves<'s, 'a, R> {
    schedule: &'s Schedule<'a, R>,
    stages: Vec<Stage>,
    /// The unfinished moves.
    order: Vec<u32>,
}

impl<R: Region> Iterator for Waves<'_, '_, R> {
    type Item = Vec<Step<R>>;

    fn next(&mut self) -> Option<Self::Item> {
        let steps = self.schedule.choose(&self.stages, &self.order);
        if steps.is_empty() {
            return None;
        }

        for step in &steps {
            let stage = if step.action == Action::Add && !step.is_whole { Stage::Added } else { Stage::Done };
            if let Some(place) = self.stages.get_mut(step.number as usize) {
                *place = stage;
            }
        }

        let stage_of = |number: u32| self.stages.get(number as usize);
        self.order.retain(|&number| stage_of(number).is_some_and(|&stage| stage != Stage::Done));
        Some(steps)
    }
}

impl<R: Region> core::iter::FusedIterator for Waves<'_, '_, R> {}
