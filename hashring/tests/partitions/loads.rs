//! Checks of decisions about load: ranges are split where the load is, and decisions do not undo each other.

use core::time::Duration;

use quorate_hashring::{
    HotKeys, LoadSplit, Place as _, PlaceExt as _, RangeMap, SlotSpec, Slots,
    range::{
        Decision, FanOut, LoadLimits, LoadLimitsError, RangeId,
        Touched::{self, Key, Span},
    },
};
use quorate_machine::Rng;
use quorate_sim::depth;
use std::collections::BTreeMap;

use super::tables::{nodes, table};

const SECOND: Duration = Duration::from_secs(1);

fn low_limits() -> LoadLimits {
    LoadLimits {
        split_rate: 100,
        merge_rate: 50,
        sustained: SECOND * 10,
        calm: SECOND * 30,
        ..LoadLimits::default()
    }
}

/// Records `rate` requests per second for twelve seconds. `key` returns their keys.
fn twelve_seconds(load: &mut LoadSplit<u64>, rate: u32, mut key: impl FnMut() -> u64) -> Duration {
    let mut now = Duration::ZERO;
    for _ in 0..rate * 12 {
        load.record(Key(&key()), 1, now);
        now += SECOND / rate;
    }
    now
}

/// With uniform, skewed and clustered loads, there is a split point, and each side has 40 to 60 percent of
/// the load.
#[test]
fn a_hot_range_is_cut_where_the_load_is() {
    let limits = LoadLimits { imbalance_max: 150, samples: 40, ..LoadLimits::default() };
    for seed in 0..depth::scaled(32).max(4) {
        let mut rng = Rng::new(seed);

        // The density of keys rises, falls, or has two clusters.
        let shape = seed % 4;
        let mut draw = move || {
            let a = rng.below(10_000);
            let b = rng.below(10_000);
            match shape {
                0 => a,
                1 => a.max(b),
                2 => a.min(b),
                _ => a % 100 + if b.is_multiple_of(3) { 0 } else { 1 << 40 },
            }
        };
        let mut load = LoadSplit::new(limits, seed).unwrap();
        let now = twelve_seconds(&mut load, 3_000, &mut draw);
        let Decision::Split(at) = load.decide(now) else { panic!("no cut with seed {seed}") };
        let left = (0..20_000).filter(|_| draw() < at).count();
        let left = f64::from(u32::try_from(left).unwrap_or(0)) / 20_000.0;
        assert!((0.4..=0.6).contains(&left), "the cut at {at} leaves {left} on its left, with seed {seed}");
    }
}

/// A key with more than half of the load is reported as hot, and the range is not split.
#[test]
pub(crate) fn a_hot_key_is_not_cut_off() {
    let mut undecided = 0;
    for seed in 0..depth::scaled(40) {
        let mut rng = Rng::new(seed);
        let percent = 51 + seed;
        let draw = || {
            if rng.below(100) < percent {
                5_000
            } else {
                rng.below(if seed % 2 == 0 { 10_000 } else { 5_001 })
            }
        };
        let mut load = LoadSplit::new(LoadLimits::default(), seed).unwrap();
        let now = twelve_seconds(&mut load, 3_000, draw);
        let decision = load.decide(now);
        if decision == Decision::Keep {
            undecided += 1;
        } else {
            assert_eq!(decision, Decision::HotKey(5_000), "a key with {percent} percent");
        }
    }
    assert!(undecided <= 5, "{undecided} hot keys are not called hot");
}

/// With a constant load, ranges are split or merged at first and then stay the same, even over many decision
/// periods.
#[test]
pub(crate) fn a_constant_load_never_flaps() {
    let mut cuts = 0;
    let mut joins = 0;
    let limits = low_limits();
    for seed in 0..depth::scaled(12) {
        let mut rng = Rng::new(seed);

        // The requests per second for each of 64 keys.
        let rates: Vec<u64> = (0..64).map(|_| rng.below(1 + (seed % 8) * 4)).collect();
        let mut world = World::new(limits, rates, seed % 3 == 0);
        for minute in 0..14 {
            let (cut, joined) = world.run(60);
            cuts += cut;
            joins += joined;
            assert!(
                minute < 10 || (cut, joined) == (0, 0),
                "seed {seed}: still changing after {minute} minutes"
            );
            assert!(cut == 0 || !world.has_joined, "seed {seed}: what was joined is cut");
        }
    }
    assert!(!depth::is_full() || cuts > 10 && joins > 10, "{cuts} cuts and {joins} joins are too few to say");
}

/// Ranges with their loads, and an operator who follows all decisions.
struct World {
    limits: LoadLimits,
    rates: Vec<u64>,
    map: RangeMap<u64, ()>,
    loads: BTreeMap<RangeId, LoadSplit<u64>>,
    now: Duration,
    has_joined: bool,
}

impl World {
    fn new(limits: LoadLimits, rates: Vec<u64>, is_cut_up: bool) -> Self {
        let mut map = RangeMap::new(());
        if is_cut_up {
            for at in 1..64 {
                let last = map.locate(&at);
                map.split(last.id, at, last.epoch).unwrap();
            }
        }
        let mut world = Self { limits, rates, map, loads: BTreeMap::new(), now: SECOND, has_joined: false };
        for id in world.map.iter().map(|range| range.id).collect::<Vec<_>>() {
            world.begin(id);
        }
        world
    }

    fn begin(&mut self, id: RangeId) {
        self.loads.insert(id, LoadSplit::new(self.limits, id.get()).unwrap());
    }

    /// Runs for this number of seconds. Returns how many ranges were split and merged.
    fn run(&mut self, seconds: u32) -> (u32, u32) {
        let mut cuts = 0;
        let mut joins = 0;
        for _ in 0..seconds {
            for (key, &rate) in (0..).zip(&self.rates) {
                for _ in 0..rate {
                    let id = self.map.locate(&key).id;
                    let load = self.loads.get_mut(&id).unwrap();
                    load.record(Key(&key), 1, self.now);
                }
            }
            self.now += SECOND;
            let ranges: Vec<_> = self.map.iter().map(|range| (range.id, range.epoch)).collect();
            let now = self.now;
            let decisions: Vec<_> =
                ranges.iter().filter_map(|(id, _)| Some(self.loads.get_mut(id)?.decide(now))).collect();
            for (range, decision) in ranges.iter().zip(&decisions) {
                if let Decision::Split(at) = decision {
                    let (left, right) = self.map.split(range.0, *at, range.1).unwrap();
                    self.begin(left);
                    self.begin(right);
                    cuts += 1;
                }
            }
            let joined = (1..ranges.len())
                .find(|&i| decisions[i - 1] == Decision::Merge && decisions[i] == Decision::Merge);
            if let Some(i) = joined {
                self.map.merge(ranges[i - 1], ranges[i]).unwrap();
                self.begin(ranges[i - 1].0);
                self.loads.remove(&ranges[i].0);
                self.has_joined = true;
                joins += 1;
            }
        }
        (cuts, joins)
    }
}

#[test]
fn load_splitting_handles_range_requests_and_backward_clocks() {
    // Every request covers both sides of each possible split point, so there is no split.
    let mut load = LoadSplit::new(LoadLimits::default(), 1).unwrap();
    let mut now = SECOND;
    for request in 0..60_000_u64 {
        let from = request % 10;
        let to = 1_000 + request % 10;
        load.record(Span(&from, &to), 1, now);
        now += SECOND / 5_000;
    }
    assert_eq!(load.decide(now), Decision::Keep, "a range is cut that is always read as a whole");

    // If start and end are exchanged, only the start counts.
    let mut wrong = LoadSplit::new(LoadLimits::default(), 1).unwrap();
    let mut right = wrong.clone();
    now = SECOND;
    for request in 0..60_000_u64 {
        let key = request.wrapping_mul(2_654_435_761) % 1_000;
        wrong.record(Span(&key, &0), 1, now);
        right.record(Span(&key, &(key + 1)), 1, now);
        now += SECOND / 5_000;
    }
    assert_eq!(
        wrong.decide(now),
        right.decide(now),
        "a span that ends before it begins is not its first key"
    );
    assert!(matches!(right.decide(now), Decision::Split(380..=620)), "{:?}", right.decide(now));

    // In the end the range is cold, and stays so when the clock goes back. At the end of time nothing
    // overflows.
    assert_eq!(right.decide(now + SECOND * 400), Decision::Merge, "an idle range is not cold");
    assert_eq!(right.decide(SECOND), Decision::Merge, "a clock that goes back makes it warm");

    right.record(Key(&1), u64::MAX, Duration::MAX);
    right.record(Key(&1), u64::MAX, Duration::MAX);
    assert_eq!(right.decide(Duration::MAX), Decision::Merge, "the end of time is warm");

    for (limits, expected) in [
        (LoadLimits { split_rate: 0, merge_rate: 0, ..LoadLimits::default() }, LoadLimitsError::SplitAlways),
        (
            LoadLimits { merge_rate: 1_251, ..LoadLimits::default() },
            LoadLimitsError::Flaps { merge_rate: 1_251, split_rate: 2_500 },
        ),
        (LoadLimits { window: Duration::ZERO, ..LoadLimits::default() }, LoadLimitsError::NoWindow),
        (LoadLimits { samples: 0, ..LoadLimits::default() }, LoadLimitsError::Samples { samples: 0 }),
        (LoadLimits { samples: 1_025, ..LoadLimits::default() }, LoadLimitsError::Samples { samples: 1_025 }),
        (
            LoadLimits { imbalance_max: 1_001, ..LoadLimits::default() },
            LoadLimitsError::Thousandths { thousandths: 1_001 },
        ),
        (
            LoadLimits { spanning_max: 2_000, ..LoadLimits::default() },
            LoadLimitsError::Thousandths { thousandths: 2_000 },
        ),
    ] {
        let made = LoadSplit::<u64>::new(limits, 0).map(|_| ());
        assert_eq!(made, Err(expected));
    }
    let highest = LoadLimits { samples: 1_024, imbalance_max: 1_000, spanning_max: 1_000, ..low_limits() };
    assert!(LoadSplit::<u64>::new(highest, 0).is_ok());
}

/// Compared with exact counts: each estimate is within its stated error, no error exceeds `total / m`, and no
/// frequent key is missing.
#[test]
pub(crate) fn counts_are_within_their_errors() {
    for seed in 0..60 {
        let mut rng = Rng::new(seed);
        let capacity = 1 + usize::try_from(rng.below(20)).unwrap_or(0);
        let mut keys = HotKeys::new(capacity).unwrap();
        let mut exact: BTreeMap<u64, u64> = BTreeMap::new();
        for _ in 0..2_000 {
            // Few keys are frequent and many are rare. Later, other keys are frequent.
            let skew = (0..3).fold(100, |below, _| rng.below(1 + below));
            let key = skew + seed % 2 * (exact.len() as u64 / 50);
            let cost = rng.below(4);
            keys.record(&key, cost);
            *exact.entry(key).or_default() += cost;
        }

        let total: u64 = exact.values().sum();
        assert_eq!(keys.total(), total);
        assert!(
            u128::from(keys.error()) * capacity as u128 <= u128::from(total),
            "the error is {}",
            keys.error()
        );

        for (key, &times) in &exact {
            let estimate = keys.estimate(key);
            assert!(
                estimate.at_least <= times && times <= estimate.at_most,
                "{key} comes {times} times, not {estimate:?}, with {capacity} counters"
            );
            assert!(
                u128::from(estimate.at_most - estimate.at_least) * capacity as u128 <= u128::from(total),
                "{estimate:?} of {total} with {capacity} counters"
            );
            let is_counted = keys.top().any(|(top, _)| top == key);
            assert!(
                is_counted || u128::from(times) * capacity as u128 <= u128::from(total),
                "{key} is missed"
            );
        }
        assert_eq!(
            keys.top().count(),
            capacity.min(exact.values().filter(|&&times| times > 0).count()),
            "counters"
        );
        assert!(keys.top().is_sorted_by(|a, b| a.1.at_most >= b.1.at_most), "the top is not in order");
    }
    assert!(HotKeys::<u8>::new(0).is_err(), "no counters count");
    assert!(HotKeys::<u8>::new(usize::MAX).is_err(), "too many counters");
}

#[test]
fn hot_keys_are_served_by_several_replicas() {
    let slots = table(SlotSpec { copies: 3, ..SlotSpec::default() }, nodes(&[1, 1, 1, 1, 1], &[]));
    let mut keys = HotKeys::new(8).unwrap();
    for request in 0..100_u8 {
        keys.record(&if request % 2 == 0 { vec![7] } else { vec![request] }, 1);
    }

    let served = |key: &Vec<u8>, copies: u32| -> Vec<_> {
        (0..12).map(|turn| keys.route(&slots, key, turn, FanOut { parts: 4, copies })).collect()
    };
    let cold = vec![1];
    assert!(
        served(&cold, 3).iter().all(|&node| node == slots.locate(slots.hash(&cold))),
        "a cold key wanders"
    );

    for copies in [0, 1, 2, 3, 4, 100] {
        let prefers: Vec<_> = slots.preferences(&[7]).collect();
        let mut count = BTreeMap::new();
        for node in served(&vec![7], copies) {
            *count.entry(node).or_insert(0) += 1;
        }

        let nodes = prefers.len().min((copies as usize).max(1));
        assert_eq!(count.len(), nodes, "{copies} replicas are {count:?}");
        assert!(count.keys().all(|node| node.is_some_and(|node| prefers.contains(&node))), "{count:?}");
        let first = served(&vec![7], copies)[0];
        assert_eq!(first, prefers.first().copied());
    }

    let none = Slots::new(SlotSpec::default()).unwrap();
    assert!(keys.route(&none, &vec![7], 5, FanOut { parts: 4, copies: 3 }).is_none(), "nobody serves");
}

/// A range is split or merged only after its load was high or low for the configured time. A short
/// interruption restarts that time.
#[test]
fn splits_and_merges_wait_for_sustained_load() {
    let limits = low_limits();
    for (rate, other, least) in [(400, 0, limits.sustained), (10, 70, limits.calm)] {
        for interrupted in [None, Some(7)] {
            let mut load = LoadSplit::new(limits, 1).unwrap();
            let decided = (0..100_u32).find(|&second| {
                let requests: u32 = if interrupted == Some(second) { other } else { rate };
                for request in 0..requests {
                    let now = SECOND * second + SECOND / 1_000 * request;
                    load.record(Key(&(request.wrapping_mul(2_654_435_761) % 64)), 1, now);
                }
                load.decide(SECOND * (second + 1)) != Decision::Keep
            });
            let begins = interrupted.map_or(0, |second| second + 1);
            let after = decided.map(|second| SECOND * (second + 1 - begins));
            assert!(
                after.is_some_and(|after| after >= least && after <= least + SECOND * 2),
                "{rate} per second, {interrupted:?}: something is done after {after:?}, not {least:?}"
            );
        }
    }
}

/// Limits under which any load is high, and a decision needs no time.
fn eager() -> LoadLimits {
    LoadLimits { split_rate: 1, merge_rate: 0, sustained: Duration::ZERO, ..LoadLimits::default() }
}

/// Makes the range hot in the second from `start`, and decides about these requests with their costs.
fn decide(load: &mut LoadSplit<u64>, start: Duration, requests: &[(Touched<'_, u64>, u64)]) -> Decision<u64> {
    load.record(Key(&0), 1, start);
    for &(touched, cost) in requests {
        load.record(touched, cost, start + SECOND);
    }
    load.decide(start + SECOND)
}

fn decision(requests: &[(Touched<'_, u64>, u64)]) -> Decision<u64> {
    decide(&mut LoadSplit::new(eager(), 0).unwrap(), Duration::ZERO, requests)
}

/// These are the default limits.
#[test]
fn a_split_key_is_accepted_up_to_each_limit() {
    for (case, left, right, spanning, expected) in [
        ("the key has seen a load of 100", 30, 30, 40, Decision::Split(50)),
        ("it has seen less", 30, 30, 39, Decision::Keep),
        ("the sides differ by a quarter of the load", 500, 300, 0, Decision::Split(50)),
        ("they differ by more", 501, 300, 0, Decision::Keep),
        ("half of the load spans the key", 100, 100, 200, Decision::Split(50)),
        ("more spans it", 100, 100, 201, Decision::Keep),
    ] {
        let requests =
            [(Key(&50), 1), (Span(&10, &50), left), (Span(&50, &50), right), (Span(&40, &60), spanning)];
        assert_eq!(decision(&requests), expected, "{case}");
    }
}

#[test]
fn the_split_key_is_the_most_even_one_that_has_load() {
    for (cost, at) in [(1, 60), (0, 50)] {
        let requests = [(Key(&50), 1), (Key(&60), cost), (Key(&10), 450), (Key(&55), 50), (Key(&70), 500)];
        assert_eq!(decision(&requests), Decision::Split(at), "key 60 has a load of {cost}");
    }
}

#[test]
fn a_range_is_split_only_if_no_key_can_have_more_than_half_of_the_load() {
    assert_eq!(decision(&[(Key(&50), 1), (Key(&10), 100), (Key(&50), 99)]), Decision::Split(50), "half");
    assert_eq!(decision(&[(Key(&50), 1), (Key(&10), 101), (Key(&50), 99)]), Decision::HotKey(10), "more");

    // Key 10 has 105 of 202, but loses its counter to the many other keys in between.
    let others: Vec<u64> = (60..108).collect();
    let mut requests = vec![(Key(&50), 1), (Key(&10), 5)];
    requests.extend(others.iter().map(|key| (Key(key), 2)));
    requests.push((Key(&10), 100));
    assert_eq!(decision(&requests), Decision::Keep);
}

#[test]
fn a_range_that_cools_down_forgets_its_sample() {
    let mut load = LoadSplit::new(eager(), 0).unwrap();
    assert_eq!(decide(&mut load, Duration::ZERO, &[(Key(&10), 1_000)]), Decision::HotKey(10));
    assert_eq!(decide(&mut load, SECOND * 5, &[(Key(&20), 100)]), Decision::HotKey(20));
}

/// There is one candidate, which any request after it makes acceptable.
#[test]
fn keys_are_sampled_in_proportion_to_their_cost() {
    let limits = LoadLimits { samples: 1, seen_min: 0, imbalance_max: 1_000, ..eager() };
    let requests = [(Key(&1), 10_000), (Key(&2), 20_000), (Key(&3), 30_000), (Key(&4), 40_000), (Key(&5), 1)];
    let decisions: Vec<_> = (0..1_000)
        .map(|seed| decide(&mut LoadSplit::new(limits, seed).unwrap(), Duration::ZERO, &requests))
        .collect();

    for key in 1..=4 {
        let times = decisions.iter().filter(|&&decision| decision == Decision::Split(key)).count() as u64;
        assert!(times.abs_diff(100 * key) < 60, "key {key} is chosen {times} times");
    }
}

#[test]
fn a_call_within_a_window_does_not_shift_its_end() {
    let mut load = LoadSplit::new(LoadLimits { calm: SECOND, ..low_limits() }, 0).unwrap();
    load.record(Key(&0), 70, Duration::ZERO);
    assert_eq!(load.decide(SECOND * 3 / 2), Decision::Keep);
    assert_eq!(load.decide(SECOND * 2), Decision::Merge);
}

#[test]
fn counts_are_exact_while_a_counter_is_free() {
    let mut keys = HotKeys::new(3).unwrap();
    keys.record(&'a', 3);
    keys.record(&'b', 1);
    assert_eq!(keys.error(), 0);
    assert!(!keys.is_hot(&'b', 4), "a quarter is not more than a quarter");
    assert!(keys.is_hot(&'b', 5));
}
