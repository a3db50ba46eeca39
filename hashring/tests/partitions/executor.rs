//! A hostile search of `Schedule` and `Progress`. Steps fail with or without an effect, nodes die, and the executor
//! restarts from its serialized plan and progress. A model of the regions says which steps are due.
//!
//! The search omits nodes that die while steps run, and never draws the errors `OtherPlan` and `NoSuchMove`.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use quorate_hashring::{
    Plan, SlotSpec,
    plan::{Action, Change, MoveLimits, Progress, Region, Schedule, Stage, Step, StepError},
};
use quorate_machine::Rng;
use quorate_sim::depth;
use serde::{Serialize, de::DeserializeOwned};

use super::{
    plans::{plan_ignoring_zones, range_maps, range_plan, rings},
    tables::{nodes, table},
    waves::{limits, within},
};

type Name = Arc<str>;

/// A step that a region needs.
#[derive(Debug)]
struct Needed {
    number: u32,
    action: Action,
    from: Option<Name>,
    to: Option<Name>,
}

/// The state of a region that the plan changes.
struct Replicas<R> {
    change: Change<R>,
    size: u64,
    /// The remaining steps, in order.
    needed: VecDeque<Needed>,
    /// The nodes that really have all its data.
    holders: BTreeSet<Name>,
    /// Those of which the executor can be sure: their copy has finished, and no drop has started.
    live: BTreeSet<Name>,
}

struct Executor<R> {
    rng: Rng,
    plan: Plan<R>,
    limits: MoveLimits,
    progress: Progress,
    regions: Vec<Replicas<R>>,
    dead: Vec<Name>,
    running: Vec<Step<R>>,
    finished: Vec<Step<R>>,
    /// The number of failed steps of each move.
    failures: BTreeMap<u32, u32>,
}

fn index(rng: &mut Rng, len: usize) -> usize {
    usize::try_from(rng.below(len as u64)).unwrap()
}

fn round_trip<T: Serialize + DeserializeOwned>(value: &T, rng: &mut Rng) -> T {
    if rng.below(2) == 0 {
        serde_json::from_str(&serde_json::to_string(value).unwrap()).unwrap()
    } else {
        postcard::from_bytes(&postcard::to_vec(value).unwrap()).unwrap()
    }
}

fn regions<R: Region>(plan: &Plan<R>, rng: &mut Rng) -> Vec<Replicas<R>> {
    let mut regions = Vec::new();
    let mut number = 0;
    for change in plan.changes() {
        let mut needed = VecDeque::new();
        for planned in change.moves() {
            let step = |action| Needed { number, action, from: planned.from.clone(), to: planned.to.clone() };
            if planned.to.is_some() {
                needed.push_back(step(Action::Add));
            }
            if planned.from.is_some() {
                needed.push_back(step(Action::Drop));
            }
            number += 1;
        }

        let old: BTreeSet<_> = change.old().iter().cloned().collect();
        // The last size exceeds every limit.
        let size = [0, 10, 10, 30, 100][index(rng, 5)];
        regions.push(Replicas { change: change.clone(), size, needed, holders: old.clone(), live: old });
    }
    regions
}

impl<R: Region> Executor<R>
where
    Plan<R>: Serialize + DeserializeOwned,
{
    fn new(plan: Plan<R>, mut rng: Rng) -> Self {
        Self {
            limits: limits(&mut rng),
            progress: Progress::new(&plan),
            regions: regions(&plan, &mut rng),
            dead: Vec::new(),
            running: Vec::new(),
            finished: Vec::new(),
            failures: BTreeMap::new(),
            plan,
            rng,
        }
    }

    fn position(&self, region: &R) -> usize {
        self.regions.iter().position(|replicas| replicas.change.region() == region).unwrap()
    }

    fn size(&self, region: &R) -> u64 {
        self.regions[self.position(region)].size
    }

    fn is_alive(&self, node: &Name) -> bool {
        !self.dead.contains(node)
    }

    fn schedule<'a>(&self, plan: &'a Plan<R>) -> Schedule<'a, R> {
        let dead: Vec<&str> = self.dead.iter().map(|name| &**name).collect();
        Schedule::without_sources(plan, self.limits, |region| self.size(region), &dead).unwrap()
    }

    fn start(&mut self, step: Step<R>) {
        let at = self.position(&step.region);
        let replicas = &self.regions[at];
        let needed = replicas.needed.front().expect("the region is not finished");
        assert_eq!((step.number, step.action), (needed.number, needed.action), "{step:?} is out of turn");

        match step.action {
            Action::Add => {
                assert_eq!(Some(&step.node), needed.to.as_ref());
                self.check_source(replicas, needed, &step);
                if needed.from.is_some() {
                    self.assert_cannot_drop_first(&step);
                }
            }
            Action::Drop => {
                assert_eq!(Some(&step.node), needed.from.as_ref());
                assert!(self.may_drop(replicas, needed), "{step:?} although {:?} are dead", self.dead);
                self.regions[at].live.remove(&step.node);
            }
        }

        self.progress.start(&step).unwrap();
        self.running.push(step);
    }

    /// The drop of a move cannot start before its copy.
    fn assert_cannot_drop_first(&self, copy: &Step<R>) {
        let mut early = copy.clone();
        early.action = Action::Drop;
        let started = self.progress.clone().start(&early);
        // The copy is waiting, or a restart has interrupted it.
        let is_rejected =
            matches!(started, Err(StepError::OutOfTurn { stage: Stage::Waiting | Stage::Adding }));
        assert!(is_rejected, "{early:?}: {started:?}");
    }

    /// The source is the node that loses the replica. If that is dead, it is another complete replica, and alive if any is.
    fn check_source(&self, replicas: &Replicas<R>, needed: &Needed, step: &Step<R>) {
        let live = &replicas.live;
        let Some(source) = &step.source else {
            assert!(live.is_empty(), "{step:?} has no source among {live:?}");
            return;
        };

        assert!(live.contains(source), "{step:?} has no source among {live:?}");
        assert_eq!(self.is_alive(source), live.iter().any(|node| self.is_alive(node)), "{step:?}, {live:?}");
        if let Some(from) = needed.from.as_ref().filter(|from| self.is_alive(from)) {
            assert_eq!(source, from, "{step:?}");
        }
    }

    fn may_drop(&self, replicas: &Replicas<R>, needed: &Needed) -> bool {
        if let Some(replacement) = &needed.to {
            return self.is_alive(replacement);
        }
        if needed.from.as_ref().is_some_and(|from| self.is_alive(from)) {
            return replicas.change.new().iter().any(|node| self.is_alive(node));
        }
        replicas.live.iter().any(|node| self.is_alive(node))
    }

    /// Whether one more copy could exceed a limit. The schedule may choose any replica as a substitute for the source.
    fn is_throttled(&self, replicas: &Replicas<R>, needed: &Needed) -> bool {
        let copies: Vec<_> = self.running.iter().filter(|step| step.action == Action::Add).collect();
        let writes = copies.iter().filter(|step| Some(&step.node) == needed.to.as_ref()).count();
        let size: u64 = copies.iter().map(|step| self.size(&step.region)).sum();
        let is_busy = |source: &Name| {
            let reads = copies.iter().filter(|step| step.source.as_ref() == Some(source)).count();
            reads >= self.limits.per_source as usize
        };

        let is_source_busy = match &needed.from {
            Some(from) if self.is_alive(from) => is_busy(from),
            Some(_) | None => replicas.live.iter().any(is_busy),
        };
        is_source_busy
            || writes >= self.limits.per_target as usize
            || copies.len() >= self.limits.in_all as usize
            || (!copies.is_empty() && size + replicas.size > self.limits.size_in_all)
    }

    /// Starts all steps that are ready. Every other region must have a reason to wait.
    fn start_ready(&mut self, schedule: &Schedule<'_, R>) {
        let ready = schedule.ready(&self.progress).unwrap();
        let is_fair = ready.is_sorted_by_key(|step| self.failures.get(&step.number));
        assert!(is_fair, "{ready:?} are not in the order of their failures: {:?}", self.failures);

        for step in ready {
            self.start(step);
        }
        within(&self.running, self.limits, &|region| self.size(region));

        for replicas in &self.regions {
            let Some(needed) = replicas.needed.front() else { continue };
            if self.running.iter().any(|step| step.number == needed.number) {
                continue;
            }
            let has_reason = match needed.action {
                Action::Add => self.is_throttled(replicas, needed),
                Action::Drop => !self.may_drop(replicas, needed),
            };
            assert!(has_reason, "{needed:?} waits, with {:?} running and {:?} dead", self.running, self.dead);
        }
    }

    fn carry_out(&mut self, step: &Step<R>) {
        let at = self.position(&step.region);
        let Replicas { change, holders, .. } = &mut self.regions[at];
        match step.action {
            Action::Add => holders.insert(Arc::clone(&step.node)),
            Action::Drop => holders.remove(&step.node),
        };

        let old = change.old().len();
        let new = change.new().len();
        assert!((old.min(new)..=old.max(new) + 1).contains(&holders.len()), "{step:?} leaves {holders:?}");
    }

    fn finish(&mut self, step: Step<R>) {
        self.carry_out(&step);
        self.progress.finish(&step).unwrap();

        let at = self.position(&step.region);
        self.regions[at].needed.pop_front();
        if step.action == Action::Add {
            self.regions[at].live.insert(Arc::clone(&step.node));
        }
        self.finished.push(step);
    }

    /// Ends one of the running steps. One that fails may have had its effect, for example before a timeout.
    fn end_one(&mut self) {
        let step = self.running.swap_remove(index(&mut self.rng, self.running.len()));
        let is_reachable =
            self.is_alive(&step.node) && step.source.iter().all(|source| self.is_alive(source));
        if (is_reachable || step.action == Action::Drop) && self.rng.below(3) > 0 {
            self.finish(step);
            return;
        }

        if self.rng.below(2) == 0 {
            self.carry_out(&step);
        }
        self.progress.fail(&step).unwrap();
        *self.failures.entry(step.number).or_default() += 1;
        self.assert_cannot_end(&step);
    }

    fn assert_cannot_end(&mut self, step: &Step<R>) {
        let before = self.progress.clone();
        let error = Err(StepError::OutOfTurn { stage: before.stage(step.number).unwrap() });
        assert_eq!(self.progress.finish(step), error, "{step:?}");
        assert_eq!(self.progress.fail(step), error, "{step:?}");
        assert_eq!(self.progress, before, "{step:?}");
    }

    /// A late or repeated report changes nothing.
    fn report_again(&mut self) {
        let before = self.progress.clone();
        if !self.finished.is_empty() {
            let step = self.finished[index(&mut self.rng, self.finished.len())].clone();
            self.assert_cannot_end(&step);
            assert!(self.progress.start(&step).is_err(), "{step:?} starts after its end");
        }
        for step in &self.running {
            assert!(self.progress.start(step).is_err(), "{step:?} starts twice");
        }
        assert_eq!(self.progress, before);
    }

    /// The running steps may or may not have had their effect. The next process has only the serialized values.
    fn restart(&mut self) {
        for step in std::mem::take(&mut self.running) {
            if self.rng.below(2) == 0 {
                self.carry_out(&step);
            }
        }

        let plan = round_trip(&self.plan, &mut self.rng);
        assert_eq!(plan, self.plan);
        self.plan = plan;
        self.progress = round_trip(&self.progress, &mut self.rng);
    }

    fn check_progress(&self) {
        for (at, replicas) in self.regions.iter().enumerate() {
            let live = self.plan.live(&self.progress, at).unwrap().unwrap();
            assert_eq!(BTreeSet::from_iter(live), replicas.live, "{:?}", replicas.change);
            assert!(replicas.live.is_subset(&replicas.holders), "{:?} have it", replicas.holders);
        }

        let all_needed = self.regions.iter().flat_map(|replicas| &replicas.needed);
        let unfinished: BTreeSet<u32> = all_needed.map(|needed| needed.number).collect();
        assert_eq!(self.progress.len() - self.progress.done(), unfinished.len());
        assert_eq!(self.progress.is_done(), unfinished.is_empty());
        assert_eq!(self.progress.failures().collect::<BTreeMap<_, _>>(), self.failures);
    }

    /// Runs one process until it crashes. In half of the cases, some nodes are dead meanwhile.
    fn run_with_faults(&mut self) {
        let changes = self.plan.changes().iter();
        let names: BTreeSet<_> = changes.flat_map(|change| change.old().iter().chain(change.new())).collect();
        let has_outage = self.rng.below(2) == 0;

        self.dead.clear();
        for name in names {
            if has_outage && self.rng.below(3) == 0 {
                self.dead.push(name.clone());
            }
        }

        let plan = self.plan.clone();
        let schedule = self.schedule(&plan);
        for _ in 0..self.rng.below(8) {
            self.start_ready(&schedule);
            self.report_again();
            for _ in 0..index(&mut self.rng, self.running.len() + 1) {
                self.end_one();
            }
            self.check_progress();
        }

        self.restart();
        self.check_progress();
    }

    fn run(mut self) {
        for _ in 0..4 {
            self.run_with_faults();
        }

        // The dead nodes return, and nothing fails any more.
        self.dead.clear();
        let plan = self.plan.clone();
        let schedule = self.schedule(&plan);
        while !self.progress.is_done() {
            self.start_ready(&schedule);
            assert!(!self.running.is_empty(), "the plan is stuck");
            for step in std::mem::take(&mut self.running) {
                self.finish(step);
            }
        }

        self.check_progress();
        assert_eq!(schedule.ready(&self.progress).unwrap(), []);
        for Replicas { change, holders, .. } in self.regions {
            assert_eq!(holders, change.new().iter().cloned().collect(), "{change:?}");
        }
    }
}

/// Two tables with different nodes and replication factors. The first may have no nodes.
fn slots_plan(rng: &mut Rng) -> Plan<u32> {
    let mut slots = |least: usize| {
        let copies = 1 + u32::try_from(rng.below(3)).unwrap();
        let all = nodes(&[1, 2, 1, 1, 3, 1], &[]);
        let first = index(rng, 3);
        let count = least + index(rng, 4);
        table(SlotSpec { count: 8, copies, ..SlotSpec::default() }, all.into_iter().skip(first).take(count))
    };
    Plan::between(&slots(0), &slots(1), 3).unwrap()
}

#[test]
pub(crate) fn progress_survives_failures_and_restarts() {
    for seed in depth::seeds(900) {
        println!("seed {seed}");
        let mut rng = Rng::new(seed);
        match seed % 3 {
            0 => Executor::new(slots_plan(&mut rng), rng).run(),
            1 => {
                let [old, new] = range_maps(&mut rng);
                Executor::new(range_plan(&old, &new).unwrap(), rng).run();
            }
            _ => {
                let [old, new] = rings(&mut rng);
                let copies = 1 + index(&mut rng, 3);
                Executor::new(plan_ignoring_zones(&old, &new, copies), rng).run();
            }
        }
    }
}
