//! Fuzzes stored placements, migration plans and their progress, and changes to range maps.
#![allow(unreachable_pub, reason = "a library here, a module of a test in the crate that it tests")]

use core::fmt::Debug;
use std::sync::Arc;

use quorate_hashring::{
    HotKeys, LoadSplit, Nodes, Place as _, Plan, RangeMap, Ring, Slots,
    plan::{Action, Fingerprint, HashSpan, KeySpan, MoveLimits, Progress, Region, Schedule, Stage},
    range::LoadLimits,
};
use serde::{Serialize, de::DeserializeOwned};

#[path = "../../../hashring/tests/partitions/range_model.rs"]
pub mod model;

use model::{Map, Model, Op, step};

/// Decodes arbitrary bytes as a placement, a migration plan or its progress. The value is either rejected, or
/// it round-trips, satisfies its invariants and can be used. The first byte selects the type.
pub fn stored(data: &[u8]) {
    let Some((kind, bytes)) = data.split_first() else { return };
    match kind % 12 {
        0 => check_slots(postcard::from_bytes(bytes).ok()),
        1 => check_slots(json(bytes)),
        2 => check_plan::<u32>(bytes),
        3 => check_plan::<HashSpan>(bytes),
        4 => check_plan::<KeySpan<u8>>(bytes),
        5 => drop(decode_and_check::<Progress>(bytes)),
        6 => check_resumption(bytes),
        7 => {
            if let Some(map) = decode_and_check(bytes) {
                check_coverage(&map);
            }
        }
        8 => {
            if let Some(keys) = decode_and_check(bytes) {
                check_counting(keys);
            }
        }
        9 => check_ring(bytes),
        10 => drop(decode_and_check::<Nodes>(bytes)),
        _ => {
            if let Some(limits) = json::<LoadLimits>(bytes) {
                LoadSplit::<u8>::new(limits, 1).expect("deserialized limits are valid");
            }
        }
    }
}

/// Changes a map of ranges, and compares it with a model that stores every single key.
pub fn ranges(data: &[u8]) {
    let Ok(changes) = postcard::from_bytes::<Vec<Op>>(data) else { return };
    let mut map = Map::new('a');
    let mut model = Model::new();

    // A range that starts at the first of all keys has no start in the map, but the model has a first key.
    for change in changes.into_iter().filter(|change| !matches!(change, Op::Split { at: 0, .. })).take(200) {
        let outcome = step(&mut map, &mut model, change);
        assert!(outcome.is_ok(), "{outcome:?}");
    }

    let bytes = postcard::to_vec(&map).expect("a map can be stored");
    assert_eq!(postcard::from_bytes::<Map>(&bytes).expect("a stored map can be read"), map);
}

fn json<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    serde_json::from_slice(bytes).ok()
}

/// Decodes a value, and checks that it round-trips.
fn decode_and_check<T: Serialize + DeserializeOwned + PartialEq + Debug>(bytes: &[u8]) -> Option<T> {
    let value = postcard::from_bytes::<T>(bytes).ok()?;
    check_round_trip(&value);
    Some(value)
}

fn check_round_trip<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: &T) {
    let bytes = postcard::to_vec(value).expect("a decoded value can be encoded");
    let text = serde_json::to_string(value).expect("a decoded value can be written as JSON");
    assert_eq!(&postcard::from_bytes::<T>(&bytes).expect("the encoding can be decoded"), value);
    assert_eq!(&serde_json::from_str::<T>(&text).expect("the JSON can be read"), value);
}

fn check_plan<R: Region>(bytes: &[u8])
where
    Plan<R>: Serialize + DeserializeOwned + PartialEq + Debug,
{
    if let Some(plan) = decode_and_check::<Plan<R>>(bytes) {
        check_execution(&plan);
    }
}

fn check_ring(bytes: &[u8]) {
    /// A weight takes only a few bytes, but can create the maximum number of tokens.
    const TOKENS_MAX: usize = 10_000;
    let ring = postcard::from_bytes::<Ring>(bytes).ok().filter(|ring| ring.token_count() <= TOKENS_MAX);
    if let Some(ring) = ring {
        check_round_trip(&ring);
        let fingerprint = |ring: &Ring| Fingerprint::of(ring, 2).expect("a ring has a fingerprint");
        assert_eq!(fingerprint(&ring), fingerprint(&ring.clone()));
    }
}

fn check_slots(table: Option<Slots>) {
    /// Larger tables work, but take the fuzzer too long.
    const COUNT_MAX: u32 = 512;
    let Some(table) = table.filter(|table| table.count() <= COUNT_MAX) else { return };
    check_round_trip(&table);
    check_replicas(&table);

    let copies = table.spec().copies as usize;
    let balanced = table.retargeted_evenly(table.nodes()).expect("no node leaves");
    check_replicas(&balanced);
    assert!(balanced.shortfall() <= table.shortfall());
    assert!(table.pinned().all(|slot| table.replicas(slot) == balanced.replicas(slot)));
    let again = balanced.retargeted_evenly(table.nodes()).expect("no node leaves");
    assert!(again == balanced || table.nodes().is_empty(), "a second rebalancing has changed the table");

    check_execution(&Plan::between(&table, &balanced, copies).expect("the tables are of one kind"));

    let Some((_, first)) = table.nodes().by_name().next() else { return };
    let mut others = table.nodes().clone();
    others.remove(first.name()).expect("the table has this node");
    if let Ok(drained) = table.retargeted_evenly(&others) {
        check_replicas(&drained);
        assert_eq!(drained.load(first.name()), Some(0));
        check_execution(&Plan::between(&balanced, &drained, copies).expect("the tables are of one kind"));
    }
}

/// Every slot has an owner, and no node has two replicas of a slot.
fn check_replicas(table: &Slots) {
    for slot in 0..table.count() {
        let replicas = table.replicas(slot);
        assert_eq!(replicas.is_empty(), table.nodes().is_empty());
        assert!(replicas.iter().all(|&node| table.nodes().get(node).is_some()));
        assert!((1..replicas.len()).all(|i| !replicas[..i].contains(&replicas[i])));
    }
}

/// No wave of moves reduces a region's replicas. After the last wave, they are at their planned nodes.
fn check_execution<R: Region>(plan: &Plan<R>) {
    let moves = plan.move_count() as usize;
    assert_eq!(plan.moves().count(), moves);
    assert!(plan.moved() >= plan.unavoidable());

    if moves > 2_000 {
        return;
    }

    let limits = MoveLimits { per_source: 2, per_target: 2, size_in_all: 100, ..MoveLimits::default() };
    let schedule = Schedule::new(plan, limits, |_| 7).expect("these limits let something move");
    let mut progress = Progress::new(plan);
    let mut waves = 0;
    for wave in schedule.waves() {
        for step in wave {
            progress.start(&step).expect("the step is ready");
            progress.finish(&step).expect("the step has started");
        }
        waves += 1;
        assert!(waves <= 2 * moves);
    }

    assert!(progress.is_done());
    assert!(waves >= schedule.waves_min());

    for (i, change) in plan.changes().iter().enumerate().take(20) {
        let mut live =
            plan.live(&progress, i).expect("the progress belongs to the plan").expect("the change exists");
        let mut new = change.new().to_vec();
        live.sort_unstable();
        new.sort_unstable();
        assert_eq!(live, new);
    }
}

/// Any progress belongs to another plan, or can be continued until the plan is done.
fn check_resumption(bytes: &[u8]) {
    let Ok((plan, progress)) = postcard::from_bytes::<(Plan<u32>, Progress)>(bytes) else { return };
    let schedule =
        Schedule::new(&plan, MoveLimits::default(), |_| 1).expect("these limits let something move");
    let own_progress = Progress::new(&plan);

    // Use its stages as if they belonged to this plan.
    let Ok(stored) = serde_json::to_value(&progress) else { return };
    let stages: Vec<Stage> = serde_json::from_value(stored["stages"].clone()).unwrap_or_default();
    let Ok(mut spliced) = serde_json::to_value(&own_progress) else { return };
    let places = spliced["stages"].as_array_mut().expect("a list");
    for (place, stage) in places.iter_mut().zip(stages) {
        *place = serde_json::to_value(stage).expect("a stage");
    }

    let mut progress: Progress = serde_json::from_value(spliced).expect("the stages are valid");
    if schedule.ready(&progress).is_err() {
        return; // this plan cannot have such progress
    }

    for _ in 0..=3 * plan.move_count() {
        let ready = schedule.ready(&progress).expect("the progress belongs to the plan");
        if ready.is_empty() {
            break;
        }

        for step in ready {
            progress.start(&step).expect("the step is ready");
            let failures: u32 = progress.failures().map(|(_, times)| times).sum();
            let fails = step.action == Action::Add && step.number % 3 == 0 && failures < 5;
            if fails {
                progress.fail(&step).expect("the step has started");
            } else {
                progress.finish(&step).expect("the step has started");
            }
        }
    }

    assert!(progress.is_done(), "{progress:?}");
}

/// The ranges cover all keys, each exactly once.
fn check_coverage(map: &RangeMap<u16, Vec<Arc<str>>>) {
    let ranges: Vec<_> = map.iter().collect();
    assert_eq!(ranges.len(), map.len());
    assert!(ranges.windows(2).all(|two| two[0].end.is_some() && two[0].end == two[1].start));

    for range in &ranges {
        assert_eq!(map.get(range.id), Some(*range));
        // The part before the first key is a range, too, but contains no key.
        let key = range.start.unwrap_or(&0);
        assert!(range.end == Some(key) || map.locate(key).id == range.id);
    }

    let single = RangeMap::new(vec!["a".into()]);
    let plan = Plan::between_keyed_ranges(map, &single, |key| key.to_be_bytes().to_vec());
    let plan = plan.expect("there are few ranges");
    check_round_trip(&plan);
    check_execution(&plan);
}

/// Decoded counters can continue to count.
fn check_counting(mut keys: HotKeys<u16>) {
    for key in 0..20 {
        keys.record(&(key % 7), 3);
    }
    check_round_trip(&keys);
    let error = u128::from(keys.error());
    let total = u128::from(keys.total());
    assert!(error * keys.capacity() as u128 <= total || total >= u128::from(u64::MAX));
}
