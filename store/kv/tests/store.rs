//! Compares the store with a simple model, and checks its properties.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quickcheck::{Arbitrary, Gen, QuickCheck};
use quorate_kv::{
    Batch, Condition, End, ExpireWhen, Expiry, Operation, Query, Reply, Scan, Set, SetAnswer, Store,
    Transaction, TtlShape,
};
use quorate_sim::depth::scaled;

/// The number of distinct keys that `key` returns.
const KEYS: u8 = 6;
const NO_MEMORY_LIMIT: u64 = u64::MAX;
const TTL_OF_MISSING_KEY: i64 = -2;
const TTL_WITHOUT_EXPIRY: i64 = -1;
/// The memory that the store counts for each key, and for each expiry.
const ITEM_BYTES: u64 = 160;
const EXPIRY_BYTES: u64 = 64;
const SNAPSHOT_HEADER_BYTES: u64 = 17;
const VERSION_BYTES: u64 = 8;

/// A store that counts changes, or one that does not yet.
fn new_store(counts_changes: bool) -> Store {
    let mut store = Store::new();
    if counts_changes {
        store.transact(0, NO_MEMORY_LIMIT, Transaction::default());
    }
    assert_eq!(store.counts_changes(), counts_changes);
    store
}

fn apply(store: &mut Store, at_ms: u64, memory_bytes_max: u64, operation: Operation) -> Reply {
    let operations = vec![operation];
    store.apply(Batch { origin: 0, sequence: 0, at_ms, memory_bytes_max, operations }).remove(0)
}

fn key(number: u8) -> Bytes {
    format!("k{}", number % KEYS).into()
}

/// A `SET` without a condition or an expiry.
fn plain(key: Bytes, value: Bytes) -> Set {
    Set { key, value, condition: Condition::Always, expiry: Expiry::Never, answer: SetAnswer::Status }
}

fn get(store: &Store, key: &Bytes) -> Reply {
    store.answer(&Query::Get { key: key.clone() }, 0)
}

/// Random operations. There are few keys and short times, so that all combinations occur.
#[derive(Clone, Debug)]
struct TimedOperation {
    wait_ms: u64,
    operation: Operation,
}

impl Arbitrary for TimedOperation {
    fn arbitrary(g: &mut Gen) -> Self {
        let any_key = key(u8::arbitrary(g));
        let value = match u8::arbitrary(g) % 13 {
            12 => i64::MAX.to_string(), // a counter that is full
            small => small.to_string(),
        };

        let value = Bytes::from(value);
        let ttl = i64::from(u8::arbitrary(g) % 20) - 2;
        let operation = match u8::arbitrary(g) % 10 {
            0..=2 => Operation::Set(Set {
                condition: *g.choose(&[Condition::Always, Condition::Absent, Condition::Present]).unwrap(),
                expiry: *g.choose(&[Expiry::Never, Expiry::Keep, Expiry::Ends(End::AfterMs(ttl))]).unwrap(),
                answer: *g.choose(&[SetAnswer::Status, SetAnswer::Previous, SetAnswer::Flag]).unwrap(),
                ..plain(any_key, value)
            }),
            3 => Operation::Del { keys: vec![any_key.clone(), any_key, key(u8::arbitrary(g))] },
            4 => Operation::Increment { key: any_key, by: ttl },
            5 => Operation::Append { key: any_key, tail: value },
            6 => Operation::GetDel { key: any_key },
            7 => Operation::Expire { key: any_key, end: End::AfterMs(ttl), when: ExpireWhen::default() },
            8 => Operation::Persist { key: any_key },
            _ => Operation::SetAll {
                pairs: vec![(any_key, value.clone()), (key(u8::arbitrary(g)), value)],
                if_none_exists: bool::arbitrary(g),
            },
        };
        Self { wait_ms: u64::from(u8::arbitrary(g) % 6), operation }
    }
}

/// The model: a map, from which expired keys are removed before every operation.
#[derive(Default)]
struct Model {
    now_ms: u64,
    /// The value and the expiry time of each key.
    keys: BTreeMap<Bytes, (Bytes, Option<u64>)>,
}

impl Model {
    fn apply(&mut self, at_ms: u64, operation: Operation) -> Reply {
        self.now_ms = self.now_ms.max(at_ms);
        self.remove_expired();
        let reply = self.execute(operation);
        self.remove_expired();
        reply
    }

    fn remove_expired(&mut self) {
        let now_ms = self.now_ms;
        self.keys.retain(|_, (_, end)| end.is_none_or(|end| end > now_ms));
    }

    fn end(&self, end: End) -> u64 {
        match end {
            End::AfterMs(ttl) => u64::try_from(i64::try_from(self.now_ms).unwrap() + ttl).unwrap_or(0),
            End::AtMs(at) => u64::try_from(at).unwrap_or(0),
        }
    }

    fn execute(&mut self, operation: Operation) -> Reply {
        match operation {
            Operation::Set(set) => self.set(set),
            Operation::Del { keys } => {
                Reply::count(keys.iter().filter(|key| self.keys.remove(*key).is_some()).count())
            }
            Operation::Increment { key, by } => {
                let (value, end) = self.keys.get(&key).cloned().unwrap_or(("0".into(), None));
                let Some(number) = canonical_integer(&value) else {
                    return Reply::error("ERR value is not an integer or out of range");
                };
                let Some(sum) = number.checked_add(by) else {
                    return Reply::error("ERR increment or decrement would overflow");
                };
                self.keys.insert(key, (sum.to_string().into(), end));
                Reply::Integer(sum)
            }
            Operation::Append { key, tail } => {
                let (value, end) = self.keys.get(&key).cloned().unwrap_or_default();
                let value = Bytes::from([value, tail].concat());
                let length = value.len();
                self.keys.insert(key, (value, end));
                Reply::count(length)
            }
            Operation::GetDel { key } => Reply::optional(self.keys.remove(&key).map(|(value, _)| value)),
            Operation::SetAll { pairs, if_none_exists } => {
                if if_none_exists && pairs.iter().any(|(key, _)| self.keys.contains_key(key)) {
                    return Reply::Integer(0);
                }
                self.keys.extend(pairs.into_iter().map(|(key, value)| (key, (value, None))));
                if if_none_exists { Reply::Integer(1) } else { Reply::OK }
            }
            Operation::Expire { key, end, when: _ } => {
                let end = self.end(end);
                let Some((_, expiry)) = self.keys.get_mut(&key) else { return Reply::flag(false) };
                *expiry = Some(end);
                Reply::flag(true)
            }
            Operation::Persist { key } => {
                let Some((_, expiry)) = self.keys.get_mut(&key) else { return Reply::flag(false) };
                let had_expiry = expiry.take().is_some();
                Reply::flag(had_expiry)
            }
            Operation::FlushAll => {
                self.keys.clear();
                Reply::OK
            }
            Operation::Tick => Reply::OK,
        }
    }

    fn set(&mut self, set: Set) -> Reply {
        let before = self.keys.get(&set.key).cloned();
        let holds = match set.condition {
            Condition::Always => true,
            Condition::Absent => before.is_none(),
            Condition::Present => before.is_some(),
        };

        let end = match set.expiry {
            Expiry::Never => None,
            Expiry::Keep => before.as_ref().and_then(|(_, end)| *end),
            Expiry::Ends(end) => Some(self.end(end)),
        };

        if holds {
            self.keys.insert(set.key, (set.value, end));
        }

        match set.answer {
            SetAnswer::Previous => Reply::optional(before.map(|(value, _)| value)),
            SetAnswer::Flag => Reply::flag(holds),
            SetAnswer::Status => {
                if holds {
                    Reply::OK
                } else {
                    Reply::Nil
                }
            }
        }
    }
}

/// Parses an integer that has no `+` and no leading zeros.
fn canonical_integer(text: &[u8]) -> Option<i64> {
    let number: i64 = std::str::from_utf8(text).unwrap().parse().ok()?;
    if number.to_string().as_bytes() == text { Some(number) } else { None }
}

/// Compares everything that a client can see, and the counts of memory and of a snapshot's bytes.
fn assert_agreement(store: &Store, model: &Model) {
    let shape = TtlShape { absolute: true, milliseconds: true };
    for key in (0..KEYS).map(key) {
        let expected = model.keys.get(&key);
        let expiry = match expected {
            None => TTL_OF_MISSING_KEY,
            Some((_, None)) => TTL_WITHOUT_EXPIRY,
            Some((_, Some(end))) => i64::try_from(*end).unwrap(),
        };
        assert_eq!(get(store, &key), Reply::optional(expected.map(|(value, _)| value.clone())));
        assert_eq!(store.answer(&Query::Ttl { key, shape }, 0), Reply::Integer(expiry));
    }

    let usage = store.usage();
    let expiring_keys = model.keys.values().filter(|(_, end)| end.is_some()).count() as u64;
    let data_bytes: usize = model.keys.iter().map(|(key, (value, _))| key.len() + value.len()).sum();
    assert_eq!(usage.keys, model.keys.len() as u64);
    assert_eq!(usage.keys_with_end, expiring_keys);
    assert_eq!(usage.bytes, data_bytes as u64 + usage.keys * ITEM_BYTES + expiring_keys * EXPIRY_BYTES);

    // The estimate omits the snapshot's header, and includes a version that an item may not have.
    let written: u64 = store.parts(usize::MAX).iter().map(|part| part.len() as u64).sum();
    assert!(usage.snapshot_bytes().abs_diff(written) <= SNAPSHOT_HEADER_BYTES + VERSION_BYTES * usage.keys);
}

#[test]
pub(crate) fn the_store_agrees_with_the_model() {
    fn agrees(steps: Vec<TimedOperation>) {
        let mut store = Store::new();
        let mut model = Model::default();
        let mut now_ms = 1_000;
        for step in steps {
            now_ms += step.wait_ms;
            let reply = apply(&mut store, now_ms, NO_MEMORY_LIMIT, step.operation.clone());
            assert_eq!(reply, model.apply(now_ms, step.operation));
            assert_agreement(&store, &model);
        }
    }
    QuickCheck::new()
        .rng(Gen::from_size_and_seed(60, 7))
        .tests(scaled(2_000))
        .quickcheck(agrees as fn(Vec<TimedOperation>));
}

#[test]
pub(crate) fn a_snapshot_restores_the_whole_store_for_any_chunk_size() {
    fn round_trips(steps: Vec<TimedOperation>, part_bytes: u8, counts_changes: bool) {
        let mut store = new_store(counts_changes);
        let mut now_ms = 1_000;
        for step in steps {
            now_ms += step.wait_ms;
            apply(&mut store, now_ms, NO_MEMORY_LIMIT, step.operation);
        }

        let part_bytes = usize::from(part_bytes).max(1);
        let parts = store.parts(part_bytes);
        let truncated = Store::restore(&parts[..parts.len() - 1]);
        assert!(parts.iter().all(|part| part.len() <= part_bytes));
        assert_eq!(Store::restore(&parts).as_ref(), Ok(&store));
        assert!(truncated.is_err());
    }
    QuickCheck::new()
        .rng(Gen::from_size_and_seed(60, 8))
        .tests(scaled(1_000))
        .quickcheck(round_trips as fn(Vec<TimedOperation>, u8, bool));
}

#[test]
fn an_incremental_snapshot_shows_the_store_as_it_was_at_the_start() {
    fn shows_the_start(before: Vec<TimedOperation>, during: Vec<(TimedOperation, u8)>, counts_changes: bool) {
        let mut store = new_store(counts_changes);
        let mut now_ms = 1_000;
        let mut run = |store: &mut Store, step: TimedOperation| {
            now_ms += step.wait_ms;
            apply(store, now_ms, NO_MEMORY_LIMIT, step.operation);
        };

        for step in before {
            run(&mut store, step);
        }

        let expected = store.clone();
        store.begin_image(7);
        let mut parts = None;
        // The random number decides whether to flush the store, and whether and how far to continue the
        // snapshot.
        for (step, roll) in during {
            if roll % 16 == 0 {
                apply(&mut store, 0, NO_MEMORY_LIMIT, Operation::FlushAll);
            }
            run(&mut store, step);
            if roll % 2 == 0 && parts.is_none() {
                parts = store.continue_image(usize::from(roll));
            }
        }

        let parts = parts.or_else(|| store.continue_image(usize::MAX)).unwrap();
        assert_eq!(Store::restore(&parts).as_ref(), Ok(&expected));
        assert!(store.continue_image(usize::MAX).is_none());
    }
    QuickCheck::new()
        .rng(Gen::from_size_and_seed(40, 9))
        .tests(scaled(3_000))
        .quickcheck(shows_the_start as fn(Vec<TimedOperation>, Vec<(TimedOperation, u8)>, bool));
}

#[test]
fn a_flushed_store_frees_its_memory_in_steps() {
    let mut store = Store::new();
    for number in 0..6 {
        apply(&mut store, 1, NO_MEMORY_LIMIT, Operation::Set(plain(key(number), Bytes::from_static(b"v"))));
    }

    apply(&mut store, 1, NO_MEMORY_LIMIT, Operation::FlushAll);
    assert_eq!(store, Store::restore(&store.parts(1024)).unwrap());
    assert_eq!(store.usage().keys, 0);
    assert!(store.has_discarded());

    store.give_back(6);
    assert!(store.has_discarded());

    store.give_back(1);
    assert!(!store.has_discarded());
}

#[test]
fn a_malformed_snapshot_is_rejected() {
    let mut parts = Store::new().parts(1024);
    assert!(Store::restore(&[]).is_err());
    parts.push(Bytes::from_static(b"x"));
    assert!(Store::restore(&parts).is_err(), "trailing bytes");
    assert!(Store::restore(&[Bytes::from_static(&[3; 64])]).is_err(), "another version");
    let mut wrong_count = Store::new().parts(1024).remove(0).to_vec();
    wrong_count[9..17].copy_from_slice(&u64::MAX.to_le_bytes());
    assert!(Store::restore(&[wrong_count.into()]).is_err(), "more items than bytes");
}

/// The next cursor and the keys in the reply to one SCAN.
fn scan_step(store: &Store, scan: Scan) -> (u64, Vec<Bytes>) {
    let reply = store.answer(&Query::Scan(scan), 0);
    let Reply::Array(fields) = &reply else { panic!("{reply:?}") };
    let [Reply::Bulk(cursor), Reply::Array(keys)] = &fields[..] else { panic!("{reply:?}") };

    let keys = keys.iter().map(|key| match key {
        Reply::Bulk(key) => key.clone(),
        _ => panic!("{reply:?}"),
    });
    (std::str::from_utf8(cursor).unwrap().parse().unwrap(), keys.collect())
}

/// A scan with SCAN returns every key that exists from its start to its end, whatever else changes.
#[test]
fn a_scan_misses_no_key_that_stays() {
    fn misses_none(stable_keys: Vec<u16>, churn: Vec<(u16, bool)>, count: u8) {
        let name = |number: &u16| Bytes::from(number.to_string());
        let set = |store: &mut Store, key| {
            apply(store, 1, NO_MEMORY_LIMIT, Operation::Set(plain(key, Bytes::new())));
        };
        let mut store = Store::new();
        let stable_keys: BTreeSet<Bytes> = stable_keys.iter().map(name).collect();
        for key in &stable_keys {
            set(&mut store, key.clone());
        }

        let mut changes = churn.iter();
        let mut cursor = 0;
        let mut found = Vec::new();
        loop {
            let scan = Scan { cursor, pattern: None, count: usize::from(count % 7) + 1, type_name: None };
            let (next, keys) = scan_step(&store, scan);
            found.extend(keys);
            cursor = next;
            assert!(cursor <= 1 << 53, "JavaScript's doubles would round the cursor {cursor}");
            if cursor == 0 {
                break;
            }

            for (number, is_added) in changes.by_ref().take(3) {
                let key = name(number);
                if *is_added {
                    set(&mut store, key);
                } else if !stable_keys.contains(&key) {
                    apply(&mut store, 1, NO_MEMORY_LIMIT, Operation::Del { keys: vec![key] });
                }
            }
        }

        for key in &stable_keys {
            assert_eq!(found.iter().filter(|other| *other == key).count(), 1, "{key:?}");
        }
    }
    QuickCheck::new()
        .rng(Gen::from_size_and_seed(100, 9))
        .tests(500)
        .quickcheck(misses_none as fn(Vec<u16>, Vec<(u16, bool)>, u8));
}

#[test]
fn the_memory_limit_of_a_batch_rejects_only_growth() {
    let mut store = Store::new();
    let set = |value: &'static [u8]| Operation::Set(plain(key(1), Bytes::from_static(value)));
    let full = Reply::error("OOM command not allowed when used memory > 'maxmemory'.");
    assert_eq!(apply(&mut store, 1, 166, set(b"12345")), full, "2 + 5 + 160 bytes are over 166");
    assert_eq!(store.usage().bytes, 0);
    assert_eq!(apply(&mut store, 1, 167, set(b"12345")), Reply::OK);

    let append = || Operation::Append { key: key(1), tail: Bytes::from_static(b"6") };
    assert_eq!(apply(&mut store, 1, 167, append()), full);
    assert_eq!(get(&store, &key(1)), Reply::bulk("12345"), "a rejected append changes nothing");
    assert_eq!(
        apply(&mut store, 1, 10, set(b"123")),
        Reply::OK,
        "a write that frees memory is never rejected"
    );

    let ended = Set { expiry: Expiry::Ends(End::AtMs(0)), ..plain(key(2), Bytes::new()) };
    assert_eq!(
        apply(&mut store, 1, 0, Operation::Set(ended)),
        Reply::OK,
        "a key that has expired needs no memory"
    );
    assert_eq!(apply(&mut store, 1, 0, Operation::FlushAll), Reply::OK);
    assert_eq!(store.usage().bytes, 0);
}

#[test]
pub(crate) fn keys_expire_by_log_time_which_never_goes_back() {
    let mut store = Store::new();
    let ends = Set { expiry: Expiry::Ends(End::AfterMs(10)), ..plain(key(1), Bytes::from_static(b"v")) };
    apply(&mut store, 1_000, NO_MEMORY_LIMIT, Operation::Set(ends));
    let pttl = Query::Ttl { key: key(1), shape: TtlShape { absolute: false, milliseconds: true } };
    assert_eq!(store.answer(&pttl, 1_004), Reply::Integer(6), "the caller's clock determines the TTL");
    assert_eq!(store.answer(&pttl, 9_999), Reply::Integer(0), "the caller's clock does not remove the key");
    assert_eq!(get(&store, &key(1)), Reply::bulk("v"));

    apply(&mut store, 1_009, NO_MEMORY_LIMIT, Operation::Tick);
    assert_eq!(get(&store, &key(1)), Reply::bulk("v"));

    apply(&mut store, 1_010, NO_MEMORY_LIMIT, Operation::Tick);
    assert_eq!(get(&store, &key(1)), Reply::Nil);

    apply(&mut store, 5, NO_MEMORY_LIMIT, Operation::Tick);
    assert_eq!(store.log_time_ms(), 1_010);
    assert_eq!(store.usage().keys, 0, "its memory is freed");
}

/// The memory of expired keys is freed in steps, which clients must not notice.
#[test]
pub(crate) fn many_keys_expire_in_the_same_instant() {
    let mut store = Store::new();
    let keys: Vec<Bytes> = (0..3_000).map(|number: u32| number.to_string().into()).collect();
    for key in &keys {
        let ends = Set { expiry: Expiry::Ends(End::AtMs(10)), ..plain(key.clone(), Bytes::new()) };
        apply(&mut store, 1, NO_MEMORY_LIMIT, Operation::Set(ends));
    }

    apply(&mut store, 10, NO_MEMORY_LIMIT, Operation::Tick);
    assert!(store.usage().keys > 0, "too few keys for several steps");
    assert_eq!(store.answer(&Query::Exists { keys }, 10), Reply::Integer(0));
}
