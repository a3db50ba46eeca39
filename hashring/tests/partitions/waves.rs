//! Checks of the waves of a schedule, and of the errors of schedules and progress.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_hashring::{
    Hashing, Node, Plan, SlotSpec,
    plan::{Action, MoveLimits, Progress, Region, Schedule, Stage, Step, StepError},
};
use quorate_machine::Rng;
use quorate_sim::{depth, harness::shuffle};

use super::{
    plans::{plan_ignoring_zones, plan_of, range_maps, range_plan, ring_of, rings},
    tables::{drain, nodes, rebalanced, table},
};

/// The nodes that really have a complete replica of each changing region.
struct Cluster<R> {
    /// Each region with its minimum and maximum number of replicas, and the nodes that have one.
    regions: Vec<(R, usize, usize, BTreeSet<Arc<str>>)>,
}

impl<R: Region> Cluster<R> {
    fn new(plan: &Plan<R>) -> Self {
        let region = |change: &quorate_hashring::plan::Change<R>| {
            let old = change.old().len();
            let new = change.new().len();
            (change.region().clone(), old.min(new), old.max(new) + 1, change.old().iter().cloned().collect())
        };
        Self { regions: plan.changes().iter().map(region).collect() }
    }

    /// Executes a step. Fails if it is impossible or leaves too few replicas.
    fn carry_out(&mut self, step: &Step<R>) {
        let found = self.regions.iter_mut().find(|(region, ..)| *region == step.region);
        let (_, least, most, holders) = found.unwrap();
        match step.action {
            Action::Add => {
                let source = step.source.as_ref();
                assert!(
                    source.map_or(holders.is_empty(), |source| holders.contains(source)),
                    "{step:?} has no source among {holders:?}"
                );
                holders.insert(Arc::clone(&step.node));
            }
            Action::Drop => {
                holders.remove(&step.node);
            }
        }
        assert!(holders.len() >= *least, "{step:?} leaves {} replicas", holders.len());
        assert!(holders.len() <= *most, "{step:?} makes {} replicas", holders.len());
    }

    fn is_as_planned(&self, plan: &Plan<R>) -> bool {
        let new = |change: &quorate_hashring::plan::Change<R>| {
            change.new().iter().cloned().collect::<BTreeSet<_>>()
        };
        self.regions.iter().zip(plan.changes()).all(|((.., holders), change)| *holders == new(change))
    }
}

/// Checks that concurrent steps are within the limits.
pub(crate) fn within<R: Region>(steps: &[Step<R>], limits: MoveLimits, size: &dyn Fn(&R) -> u64) {
    let mut sources = BTreeMap::new();
    let mut targets = BTreeMap::new();
    let mut count = 0_u32;
    let mut total = 0_u64;

    for step in steps.iter().filter(|step| step.action == Action::Add) {
        *targets.entry(&step.node).or_insert(0_u32) += 1;
        if let Some(source) = &step.source {
            *sources.entry(source).or_insert(0_u32) += 1;
        }

        count += 1;
        total += size(&step.region);
    }
    assert!(sources.values().all(|&count| count <= limits.per_source), "sources {sources:?}");
    assert!(targets.values().all(|&count| count <= limits.per_target), "targets {targets:?}");
    assert!(count <= limits.in_all, "{count} replicas at once");
    assert!(total <= limits.size_in_all || count == 1, "{total} at once");
}

pub(crate) fn limits(rng: &mut Rng) -> MoveLimits {
    let mut few = || 1 + u32::try_from(rng.below(3)).unwrap_or(0);
    MoveLimits { per_source: few(), per_target: few(), in_all: 2 * few(), size_in_all: 20 * u64::from(few()) }
}

/// Executes every wave with its steps in random order, so a replica may be dropped before others are added
/// elsewhere.
fn check_waves<R: Region>(plan: &Plan<R>, rng: &mut Rng) {
    let limits = limits(rng);
    let size = |_: &R| 10;
    let schedule = Schedule::new(plan, limits, size).unwrap();
    let mut cluster = Cluster::new(plan);
    let mut waves = 0;

    for mut wave in schedule.waves() {
        assert!(!wave.is_empty(), "an empty wave");
        within(&wave, limits, &size);
        shuffle(rng, &mut wave);

        for step in &wave {
            cluster.carry_out(step);
        }
        waves += 1;
        assert!(waves <= 4 * plan.moves().count(), "waves without end");
    }
    assert!(cluster.is_as_planned(plan), "after the last wave something is left to do");
    assert!(
        schedule.waves_min() <= waves,
        "{waves} waves, and there cannot be fewer than {}",
        schedule.waves_min()
    );
}

#[test]
pub(crate) fn waves_keep_each_replica_until_it_is_replaced() {
    let mut rng = Rng::new(10);
    for _ in 0..depth::scaled(80) {
        let [old, new] = rings(&mut rng);
        let copies = 1 + usize::try_from(rng.below(3)).unwrap_or(0);
        check_waves(&plan_ignoring_zones(&old, &new, copies), &mut rng);
    }

    for _ in 0..depth::scaled(60) {
        let weights: Vec<u32> =
            (0..=rng.below(6)).map(|_| 1 + u32::try_from(rng.below(3)).unwrap_or(0)).collect();
        let spec = SlotSpec { count: 40, copies: 3, ..SlotSpec::default() };
        let mut old = table(spec, nodes(&weights, &[]));
        old.add(Node::new("z")).unwrap();
        check_waves(&Plan::between(&old, &rebalanced(&old), 3).unwrap(), &mut rng);
        if let Ok(new) = drain(&rebalanced(&old), &["a"]) {
            check_waves(&Plan::between(&old, &new, 3).unwrap(), &mut rng);
            check_waves(&Plan::between(&new, &old, 3).unwrap(), &mut rng);
        }
    }

    for _ in 0..depth::scaled(60) {
        let [old, new] = range_maps(&mut rng);
        check_waves(&range_plan(&old, &new).unwrap(), &mut rng);
    }

    // The old table is empty.
    let none = ring_of(Hashing::default(), []);
    let some = ring_of(Hashing::default(), nodes(&[1, 2, 1], &[]));
    check_waves(&Plan::between(&none, &some, 2).unwrap(), &mut rng);
}

#[test]
fn steps_out_of_turn_change_nothing() {
    let spec = SlotSpec { count: 16, ..SlotSpec::default() };
    let mut old = table(spec, nodes(&[1, 1], &[]));
    old.add(Node::new("z")).unwrap();
    let plan = Plan::between(&old, &rebalanced(&old), 1).unwrap();
    let schedule = Schedule::new(&plan, MoveLimits::default(), |_| 1).unwrap();
    let mut progress = Progress::new(&plan);
    let step = schedule.ready(&progress).unwrap().into_iter().next().unwrap();
    let waiting = StepError::OutOfTurn { stage: Stage::Waiting };
    assert_eq!(progress.finish(&step), Err(waiting), "it has not begun");
    assert_eq!(progress.fail(&step), Err(waiting), "it has not begun");

    progress.start(&step).unwrap();
    assert_eq!(progress.start(&step), Err(StepError::OutOfTurn { stage: Stage::Adding }), "it begins twice");
    assert!(schedule.ready(&progress).unwrap().is_empty(), "the only target is busy");
    progress.finish(&step).unwrap();
    assert_eq!(progress.finish(&step), Err(StepError::OutOfTurn { stage: Stage::Added }), "it ends twice");

    let moves = u32::try_from(progress.len()).unwrap_or(0);
    let mut nobody = step;
    nobody.number = moves;
    assert_eq!(progress.start(&nobody), Err(StepError::NoSuchMove { moves }), "a step of no move begins");

    // The progress of one plan is rejected by another.
    let back = Plan::between(&rebalanced(&old), &old, 1).unwrap();
    let other = Schedule::new(&back, MoveLimits::default(), |_| 1).unwrap();
    let refused = other.ready(&progress).map(|_| ()).map_err(|error| (error.plan, error.progress));
    assert_eq!(refused, Err((back.fingerprint(), plan.fingerprint())));
    assert!(back.live(&progress, 0).is_err(), "what is live of another plan");
    assert!(plan.live(&progress, usize::MAX).unwrap().is_none(), "what is live of no change");

    for limits in [
        MoveLimits { per_source: 0, ..MoveLimits::default() },
        MoveLimits { per_target: 0, ..MoveLimits::default() },
        MoveLimits { in_all: 0, ..MoveLimits::default() },
        MoveLimits { size_in_all: 0, ..MoveLimits::default() },
    ] {
        assert!(Schedule::new(&plan, limits, |_| 1).is_err(), "{limits:?} let something move");
    }

    // A region above the limit moves alone, and sizes near the maximum do not overflow.
    let limits = MoveLimits { per_source: 9, per_target: 9, size_in_all: 5, ..MoveLimits::default() };
    let schedule = Schedule::new(&plan, limits, |_| u64::MAX).unwrap();
    let alone = |wave: Vec<Step<u32>>| wave.iter().filter(|step| step.action == Action::Add).count() <= 1;
    assert!(schedule.waves().all(alone), "what is too large does not go alone");
    assert_eq!(schedule.waves().count(), plan.moves().count() + 1);
}

#[test]
fn the_least_number_of_waves_is_that_of_the_busiest_node_or_region() {
    for (case, changes, waves) in [
        ("no change", &[][..], 0),
        ("two copies and two drops in one region", &[["ab", "cd"]], 4),
        ("three copies from one node", &[["a", "ab"], ["a", "ac"], ["a", "ad"]], 3),
        ("three copies from one node, and then its last drop", &[["a", "b"], ["a", "c"], ["a", "d"]], 4),
    ] {
        let plan = plan_of(changes);
        let schedule = Schedule::new(&plan, MoveLimits::default(), |_| 1).unwrap();
        assert_eq!(schedule.waves_min(), waves, "{case}");
        assert_eq!(Progress::new(&plan).is_empty(), waves == 0, "{case}");
    }
}

#[test]
fn stored_progress_with_impossible_stages_is_rejected() {
    for (case, change, stages, is_possible) in [
        ("a move waits for its drop", ["a", "b"], &["Added"][..], true),
        ("a move without a drop waits for one", ["a", "ab"], &["Added"], false),
        ("a move without a drop is dropping", ["a", "ab"], &["Dropping"], false),
        ("a move without a copy is copying", ["ab", "a"], &["Adding"], false),
        ("the second move of a region follows the first", ["ab", "cd"], &["Done", "Adding"], true),
        ("two moves of a region overlap", ["ab", "cd"], &["Added", "Adding"], false),
    ] {
        let plan = plan_of(&[change]);
        let mut stored = serde_json::to_value(Progress::new(&plan)).unwrap();
        stored["stages"] = stages.into();
        let progress = serde_json::from_value(stored).unwrap();

        let schedule = Schedule::new(&plan, MoveLimits::default(), |_| 1).unwrap();
        assert_eq!(schedule.ready(&progress).is_ok(), is_possible, "{case}");
    }
}

#[test]
pub(crate) fn loaded_progress_offers_its_running_step_again_or_accepts_its_end() {
    let plan = plan_of(&[["a", "b"]]);
    let schedule = Schedule::new(&plan, MoveLimits::default(), |_| 1).unwrap();
    let mut original = Progress::new(&plan);

    for step in schedule.waves().flatten() {
        original.start(&step).unwrap();
        let loaded: Progress = postcard::from_bytes(&postcard::to_vec(&original).unwrap()).unwrap();
        assert_eq!(schedule.ready(&loaded).unwrap(), core::slice::from_ref(&step));

        let mut restarted = loaded.clone();
        restarted.start(&step).unwrap();
        assert_eq!(schedule.ready(&restarted).unwrap(), []);
        assert!(restarted.start(&step).is_err(), "{step:?} starts twice");

        // A replica that has loaded a snapshot gets only the report of the end.
        let mut replica = loaded;
        replica.finish(&step).unwrap();
        original.finish(&step).unwrap();
        assert_eq!(replica, original);
        assert_eq!(schedule.ready(&replica), schedule.ready(&original));
    }
    assert!(original.is_done());
}
