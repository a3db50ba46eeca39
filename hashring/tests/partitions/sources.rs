//! Checks the nodes from which a schedule copies replicas, and what it does while a node is dead.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_hashring::{
    Node, Plan, RangeMap, Ring, Rule, SlotSpec, Slots, Spread,
    plan::{Action, Change, HashSpan, MoveLimits, Progress, Region, Schedule, ScheduleError},
};
use quorate_machine::Rng;
use quorate_sim::depth;

use super::{
    plans::plan_of,
    tables::{drain, table},
};

const DEAD: &str = "dead";

fn slots(copies: u32, names: &[&str]) -> Slots {
    let spec = SlotSpec { count: 24, copies, ..SlotSpec::default() };
    table(spec, names.iter().map(|name| Node::new(*name)))
}

/// Executes a plan whose node `DEAD` dies after some waves, until no step succeeds. Every source must have a
/// complete replica, and be alive if any such node is.
fn execute_with_dead_node(plan: &Plan<u32>, healthy_waves: usize) -> Progress {
    let healthy = Schedule::new(plan, MoveLimits::default(), |_| 1).unwrap();
    let degraded = Schedule::without_sources(plan, MoveLimits::default(), |_| 1, &[DEAD]).unwrap();
    let mut progress = Progress::new(plan);

    for wave in 0.. {
        let is_dead = wave >= healthy_waves;
        let schedule = if is_dead { &degraded } else { &healthy };
        let mut sources = BTreeSet::new();
        let mut has_advanced = false;

        for step in schedule.ready(&progress).unwrap() {
            progress.start(&step).unwrap();
            if let Some(source) = &step.source {
                let change =
                    plan.changes().iter().position(|change| *change.region() == step.region).unwrap();
                let live = plan.live(&progress, change).unwrap().unwrap();
                assert!(live.contains(source), "{step:?} has no source among {live:?}");
                assert!(sources.insert(Arc::clone(source)), "{step:?} exceeds the limit of its source");

                if is_dead && &**source == DEAD {
                    assert_eq!(live.len(), 1, "{step:?} could read from one of {live:?}");
                    progress.fail(&step).unwrap();
                    continue;
                }
            }
            progress.finish(&step).unwrap();
            has_advanced = true;
        }

        if !has_advanced {
            break;
        }
    }
    progress
}

#[test]
pub(crate) fn a_plan_finishes_without_its_dead_source() {
    let lists = [["a", "b", "c", "d", "e"], ["a", "b", "c", "x", "y"], ["v", "w", "x", "y", "z"]];
    for (copies_before, copies_after) in [(1, 1), (2, 2), (3, 3), (2, 3), (3, 2), (1, 3)] {
        let old = slots(copies_before, &["a", "b", "c", "d", DEAD, "e"]);
        for names in lists {
            let plan = Plan::between(&old, &slots(copies_after, &names), 3).unwrap();
            for healthy_waves in [0, 3] {
                let progress = execute_with_dead_node(&plan, healthy_waves);
                // A single replica is lost with its node.
                assert!(progress.is_done() || copies_before == 1, "{copies_before} replicas, {names:?}");
            }
        }
    }
}

#[test]
fn the_other_nodes_share_the_reads_of_a_dead_one() {
    let old = slots(3, &["a", "b", "c", "d", "e", DEAD]);
    let plan = Plan::between(&old, &drain(&old, &[DEAD]).unwrap(), 3).unwrap();
    let waves = |dead| schedule_without(&plan, dead).waves().count();

    // The node that leaves sends its 12 replicas one after the other, and then drops the last one.
    assert_eq!(waves(&[]), 13);
    assert!(waves(&[DEAD]) <= 6, "{}", waves(&[DEAD]));

    // Two nodes send two replicas each, and the last drops take a third wave.
    let plan = plan_of(&[["xab", "cab"], ["xab", "dab"], ["xab", "eab"], ["xab", "fab"]]);
    let schedule = Schedule::without_sources(&plan, MoveLimits::default(), |_| 1, &["x"]).unwrap();
    assert_eq!(schedule.waves().count(), 3);
}

/// Executes the steps that are ready. Copies to the `dead` nodes fail.
fn execute_wave<R: Region>(schedule: &Schedule<'_, R>, progress: &mut Progress, dead: &[&str]) {
    for step in schedule.ready(progress).unwrap() {
        progress.start(&step).unwrap();
        if step.action == Action::Add && dead.contains(&&*step.node) {
            progress.fail(&step).unwrap();
        } else {
            progress.finish(&step).unwrap();
        }
    }
}

fn schedule_without<'a, R: Region>(plan: &'a Plan<R>, dead: &[&str]) -> Schedule<'a, R> {
    Schedule::without_sources(plan, MoveLimits::default(), |_| 1, dead).unwrap()
}

#[test]
pub(crate) fn a_dead_target_does_not_stop_the_moves_to_other_nodes() {
    let old = slots(3, &["a", "b", "c", "d", "e", "f"]);
    let plan = Plan::between(&old, &drain(&old, &["f"]).unwrap(), 3).unwrap();

    let targets = ["a", "b", "c", "d", "e"];
    for dead in targets {
        let possible = plan.moves().filter(|planned| planned.to.as_deref() != Some(dead)).count();
        // The caller may not know that the node is dead.
        for schedule in [schedule_without(&plan, &[dead]), schedule_without(&plan, &[])] {
            let mut progress = Progress::new(&plan);
            // At first, every copy fails once.
            for _ in 0..plan.move_count() {
                execute_wave(&schedule, &mut progress, &targets);
            }
            for _ in 0..=plan.move_count() {
                execute_wave(&schedule, &mut progress, &[dead]);
            }
            assert_eq!(progress.done(), possible, "{dead} is dead");
        }
    }
}

/// The nodes that drop their replica of a single region, if the `dead` nodes fail after its copy.
fn drops(old: &[&str], new: &[&str], dead: &[&str]) -> Vec<String> {
    let [old, new] =
        [old, new].map(|names| RangeMap::new(names.iter().copied().map(Arc::from).collect::<Vec<_>>()));
    let plan = Plan::between_keyed_ranges(&old, &new, |key: &u8| vec![*key]).unwrap();
    let mut progress = Progress::new(&plan);
    if plan.moves().any(|planned| planned.to.is_some()) {
        execute_wave(&schedule_without(&plan, &[]), &mut progress, &[]);
    }

    let steps = schedule_without(&plan, dead).ready(&progress).unwrap();
    assert!(steps.iter().all(|step| step.action == Action::Drop), "{steps:?}");
    steps.iter().map(|step| step.node.to_string()).collect()
}

/// This is the example in `holders.rs`.
#[test]
pub(crate) fn a_drop_waits_while_its_replacement_or_all_kept_replicas_are_dead() {
    assert_eq!(drops(&["a", "b"], &["b", "c"], &["a"]), ["a"]);
    assert_eq!(drops(&["a", "b"], &["b", "c"], &["b"]), ["a"]);
    assert!(drops(&["a", "b"], &["b", "c"], &["c"]).is_empty());

    assert_eq!(drops(&["a", "b", "c"], &["b", "c"], &["b"]), ["a"]);
    assert!(drops(&["a", "b", "c"], &["b", "c"], &["b", "c"]).is_empty());

    assert!(drops(&["a", "b", "c"], &["c"], &["c"]).is_empty());
    assert_eq!(drops(&["a", "b", "c"], &["c"], &["a", "c"]), ["a"]);
    assert!(drops(&["a", "b", "c"], &["c"], &["a", "b", "c"]).is_empty());
}

/// The nodes that are not `dead`, and have a complete replica of the region of a change.
fn live_replicas(plan: &Plan<u32>, progress: &Progress, change: usize, dead: &[&str]) -> BTreeSet<Arc<str>> {
    let holders = plan.live(progress, change).unwrap().unwrap();
    holders.into_iter().filter(|name| !dead.contains(&name.as_ref())).collect()
}

/// Executes a plan whose `dead` nodes fail after some waves, and return when nothing else can move. Returns the
/// number of regions in which several live replicas have waited for that.
fn execute_with_outage(plan: &Plan<u32>, healthy_waves: usize, dead: &[&str]) -> usize {
    let healthy = schedule_without(plan, &[]);
    let degraded = schedule_without(plan, dead);
    let mut progress = Progress::new(plan);
    for _ in 0..healthy_waves {
        execute_wave(&healthy, &mut progress, &[]);
    }

    let at_failure = progress.clone();
    for _ in 0..2 * plan.move_count() {
        execute_wave(&degraded, &mut progress, dead);
    }

    let is_dead = |name: &Arc<str>| dead.contains(&name.as_ref());
    let mut waiting = 0;
    for (position, change) in plan.changes().iter().enumerate() {
        let before = live_replicas(plan, &at_failure, position, dead);
        let after = live_replicas(plan, &progress, position, dead);
        let case = format!("{change:?}, {dead:?} dead after {healthy_waves} waves");
        assert!(before.is_empty() || !after.is_empty(), "the last live replica is dropped: {case}");

        if change.new().iter().all(is_dead) {
            assert_eq!(after, before, "a live replica is dropped for dead ones: {case}");
            waiting += usize::from(after.len() > 1);
        } else if !change.added().any(is_dead) {
            let planned = change.new().iter().filter(|name| !is_dead(name)).cloned().collect();
            assert_eq!(after, planned, "a move waits without a reason: {case}");
        }
    }

    // Another process finishes the plan when the nodes return.
    let stored = postcard::to_vec(&progress).unwrap();
    let mut progress: Progress = postcard::from_bytes(&stored).unwrap();
    assert!(degraded.ready(&progress).unwrap().iter().all(|step| step.action == Action::Add));
    for _ in 0..2 * plan.move_count() {
        execute_wave(&healthy, &mut progress, &[]);
    }
    assert!(progress.is_done());
    waiting
}

#[test]
pub(crate) fn no_region_loses_its_last_live_replica() {
    for (copies_before, copies_after) in [(1, 1), (2, 2), (3, 1), (3, 2), (1, 2)] {
        let old = slots(copies_before, &["a", "b", "c", "d"]);
        let plan = Plan::between(&old, &slots(copies_after, &["c", "d", "x", "y"]), 3).unwrap();
        for healthy_waves in 0..4 {
            execute_with_outage(&plan, healthy_waves, &["c", "x"]);
        }
    }
}

fn takes_part(plan: &Plan<u32>, name: &str) -> bool {
    plan.changes()
        .iter()
        .flat_map(|change| [change.old(), change.new()])
        .any(|nodes| nodes.contains(&name.into()))
}

#[test]
pub(crate) fn a_lower_replication_factor_drops_no_live_replica_for_dead_ones() {
    let names = ["a", "b", "c", "d", "e"];
    let mut rng = Rng::new(12);
    let mut waiting = 0;
    for _ in 0..depth::scaled(600) {
        let copies_before = 2 + u32::try_from(rng.below(3)).unwrap();
        let copies_after = 1 + u32::try_from(rng.below(u64::from(copies_before) - 1)).unwrap();
        let first = usize::try_from(rng.below(3)).unwrap();
        let old = slots(copies_before, &names[..4]);
        let plan = Plan::between(&old, &slots(copies_after, &names[first..]), 4).unwrap();

        let mut dead: Vec<_> = names.into_iter().filter(|_| rng.below(3) == 0).collect();
        dead.retain(|name| takes_part(&plan, name));
        let healthy_waves = usize::try_from(rng.below(4)).unwrap();
        waiting += execute_with_outage(&plan, healthy_waves, &dead);
    }
    assert!(!depth::is_full() || waiting > 0, "no drop had to wait");
}

/// What each node has of a region.
type Contents = BTreeMap<Arc<str>, usize>;

/// Adds a node to a ring of six, and returns what the nodes of each changed region have afterwards. Each copy
/// fails once, for example because its target restarts.
fn after_retried_copies(rule: &Rule, contents: impl Fn(&Change<HashSpan>) -> Contents) -> Vec<Vec<usize>> {
    let ring = |count| (0..count).map(|number| format!("node-{number}")).collect::<Ring>();
    let [old, new] = [6, 7].map(|count| Spread::new(ring(count), rule.clone()).unwrap());
    let plan = Plan::between_spreads(&old, &new).unwrap();
    let mut regions: BTreeMap<_, _> =
        plan.changes().iter().map(|change| (*change.region(), contents(change))).collect();

    let limits = MoveLimits { per_source: 1_000, per_target: 1_000, ..MoveLimits::default() };
    let schedule = Schedule::new(&plan, limits, |_| 1).unwrap();
    let mut progress = Progress::new(&plan);
    for step in schedule.ready(&progress).unwrap() {
        progress.start(&step).unwrap();
        progress.fail(&step).unwrap();
    }

    while !progress.is_done() {
        let steps = schedule.ready(&progress).unwrap();
        assert!(!steps.is_empty(), "the plan is stuck");
        for step in steps {
            progress.start(&step).unwrap();
            let region = regions.get_mut(&step.region).unwrap();
            match step.action {
                Action::Add => region.insert(Arc::clone(&step.node), region[step.source.as_ref().unwrap()]),
                Action::Drop => region.remove(&step.node),
            };
            progress.finish(&step).unwrap();
        }
    }
    regions.into_values().map(|region| region.into_values().collect()).collect()
}

/// Replicas need not be equal, so only a copy of the one that leaves preserves what the region has.
#[test]
pub(crate) fn a_quorum_still_has_each_write_after_a_retried_copy() {
    // One of the replicas that stay lacks the latest write.
    let versions = |change: &Change<HashSpan>| {
        let stale = change.kept().next();
        change.old().iter().map(|name| (Arc::clone(name), usize::from(Some(name) != stale))).collect()
    };

    for versions in after_retried_copies(&Rule::copies(3), versions) {
        assert_eq!(versions.iter().sum::<usize>(), 2, "{versions:?}");
    }
}

#[test]
fn each_fragment_still_exists_after_a_retried_copy() {
    let fragments = |change: &Change<HashSpan>| change.old().iter().cloned().zip(0..).collect();
    for mut fragments in after_retried_copies(&Rule::copies(4).positional(), fragments) {
        fragments.sort_unstable();
        assert_eq!(fragments, [0, 1, 2, 3]);
    }
}

#[test]
pub(crate) fn a_misspelled_dead_node_is_rejected() {
    let plan = plan_of(&[["ab", "bc"]]);
    let error = |dead: &[&str]| Schedule::without_sources(&plan, MoveLimits::default(), |_| 1, dead).err();
    assert_eq!(error(&["a", "b", "c"]), None);
    assert_eq!(error(&["a", "C"]), Some(ScheduleError::UnknownNode { name: "C".into() }));
}
